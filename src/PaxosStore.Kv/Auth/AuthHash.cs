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

    /// <summary>Hashes the serialized users and roles.</summary>
    public static UInt128 Compute(ReadOnlySpan<byte> records)
    {
        var hash = new StateHash(5);
        hash.Add((ulong)records.Length, 0);
        hash.Add(records);
        return hash.End();
    }
}
