using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Creates a token for a user whose password an API has checked.</summary>
/// <param name="User">The user.</param>
/// <param name="SeenRevision">
/// The auth revision at which the password was verified. The command is rejected if the password has changed since.
/// </param>
/// <param name="TokenId">The hash of the token. The token itself is not stored.</param>
/// <param name="TtlSeconds">The idle timeout, in seconds of log time.</param>
public sealed record AuthenticateCommand(string User, long SeenRevision, string TokenId, long TtlSeconds) : AuthCommand
{
    internal const byte Tag = 21;

    internal override bool RunsWhenRetired => true;

    internal static AuthenticateCommand Read(ref ByteReader reader) =>
        new(reader.Text(), reader.Signed(), reader.Text(), reader.Signed());

    internal override void Write(ByteWriter writer) =>
        writer.Byte(Tag).Text(User).Signed(SeenRevision).Text(TokenId).Signed(TtlSeconds);

    /// <summary>Requires no permission, because the API has verified the password.</summary>
    internal override KvErrorCode Check(in Authorizer caller) => KvErrorCode.None;

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (!auth.Enabled)
        {
            return KvErrorCode.AuthNotEnabled;
        }

        if (!auth.Users.TryGetValue(User, out var user) || user.PasswordHash is null)
        {
            return KvErrorCode.AuthFailed;
        }

        if (SeenRevision < user.ValidFrom)
        {
            return KvErrorCode.AuthOldRevision;
        }

        auth = auth.WithToken(TokenId, new AuthToken(user.Name, TtlSeconds, KeyLeases.After(now, TtlSeconds)));
        return KvErrorCode.None;
    }
}
