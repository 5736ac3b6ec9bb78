using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>Computes the <see cref="StateHash"/> of users, roles and tokens.</summary>
internal static class AuthHash
{
    /// <summary>Hashes a token.</summary>
    public static UInt128 Compute(string id, AuthToken token)
    {
        var hash = new StateHash(4);
        hash.Add((ulong)id.Length, (ulong)token.User.Length);
        hash.Add((ulong)token.TtlSeconds, (ulong)token.Deadline.Ticks);
        hash.Add(ByteWriter.StrictUtf8.GetBytes(id));
        hash.Add(ByteWriter.StrictUtf8.GetBytes(token.User));
        return hash.End();
    }

    public static UInt128 Compute(AuthUser user) => Compute(5, writer => AuthRecord.Write(writer, user));

    public static UInt128 Compute(AuthRole role) => Compute(6, writer => AuthRecord.Write(writer, role));

    /// <summary>Hashes what belongs to no user, role or token.</summary>
    public static UInt128 ComputeSwitches(AuthState auth) =>
        Compute(7, writer => auth.Apis.Write(writer.Flag(auth.Enabled).Signed(auth.Revision)));

    /// <summary>Returns the <see cref="AuthUser.SecretHash"/> for the digest of a secret.</summary>
    public static ulong ComputeSecret(string digest) => (ulong)Compute(8, writer => writer.Text(digest)) | 1;

    private static UInt128 Compute(ulong kind, Action<ByteWriter> write)
    {
        var writer = new ByteWriter(128);
        write(writer);
        var hash = new StateHash(kind);
        hash.Add(writer.Written);
        return hash.End();
    }
}
