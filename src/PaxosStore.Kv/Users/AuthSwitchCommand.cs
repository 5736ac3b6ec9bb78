using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>
/// Enables or disables authentication. Enabling requires a <c>root</c> user with the <c>root</c> role. Disabling
/// revokes all tokens.
/// </summary>
public sealed record AuthSwitchCommand(bool Enable) : AuthCommand
{
    internal const byte Tag = 11;

    /// <summary>
    /// A member sends this command for <c>paxosctl offline auth-off</c>. Without it, an operator who has lost root's
    /// password could never end the retirement.
    /// </summary>
    internal override bool RunsWhenRetired => Caller is { IsMember: true } && !Enable;

    internal static AuthSwitchCommand Read(ref ByteReader reader) => new(reader.Flag());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Flag(Enable);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (auth.Enabled == Enable)
        {
            return KvErrorCode.None;
        }

        if (Enable && !auth.Users.ContainsKey(AuthState.Root))
        {
            return KvErrorCode.RootUserNotExist;
        }

        if (Enable && !auth.Users[AuthState.Root].IsRoot)
        {
            return KvErrorCode.RootRoleNotExist;
        }

        auth = auth.Switch(Enable);
        return KvErrorCode.None;
    }
}
