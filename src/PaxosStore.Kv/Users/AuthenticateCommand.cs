using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Creates a token for a user whose password an API has checked.</summary>
/// <param name="User">The user.</param>
/// <param name="SeenRevision">
/// Revision of users and roles at which the API checked the password. The command is refused if they have changed
/// since.
/// </param>
/// <param name="TokenId">Digest of the token. Only its owner knows the token itself.</param>
/// <param name="TtlSeconds">How long the token lasts unused, in seconds of log time.</param>
public sealed record AuthenticateCommand(string User, long SeenRevision, string TokenId, long TtlSeconds) : AuthCommand
{
    internal const byte Tag = 19;

    internal static AuthenticateCommand Read(ref ByteReader reader) =>
        new(reader.Text(), reader.Signed(), reader.Text(), reader.Signed());

    internal override void Write(ByteWriter writer) =>
        writer.Byte(Tag).Text(User).Signed(SeenRevision).Text(TokenId).Signed(TtlSeconds);

    /// <summary>Anybody may sign in: the API has checked the password.</summary>
    internal override KvErrorCode Check(in Authorisation caller) => KvErrorCode.None;

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (!auth.Enabled)
        {
            return KvErrorCode.AuthNotEnabled;
        }

        // The users that the API looked at may have changed, so it must look again.
        if (SeenRevision != auth.Revision)
        {
            return KvErrorCode.AuthOldRevision;
        }

        if (!auth.Users.TryGetValue(User, out var user) || user.PasswordHash is null)
        {
            return KvErrorCode.AuthFailed;
        }

        var others = auth.Tokens.Count >= AuthState.MaxTokens ? auth.Tokens.RemoveFirst() : auth.Tokens;
        auth = auth.With(others.Set(TokenId, new AuthToken(user.Name, TtlSeconds, KeyLeases.After(now, TtlSeconds))));
        return KvErrorCode.None;
    }
}
