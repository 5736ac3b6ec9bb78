using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Grants a role to a user, or revokes it.</summary>
public sealed record UserRoleCommand(string User, string Role, bool Grant) : AuthCommand
{
    internal const byte Tag = 16;

    internal static UserRoleCommand Read(ref ByteReader reader) => new(reader.Text(), reader.Text(), reader.Flag());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Text(User).Text(Role).Flag(Grant);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (!Grant && auth.Enabled && this is { User: AuthState.Root, Role: AuthState.Root })
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!auth.Users.TryGetValue(User, out var user))
        {
            return KvErrorCode.UserNotFound;
        }

        if (Grant && Role != AuthState.Root && !auth.Roles.ContainsKey(Role))
        {
            return KvErrorCode.RoleNotFound;
        }

        if (user.Has(Role) == Grant)
        {
            return Grant ? KvErrorCode.None : KvErrorCode.RoleNotGranted;
        }

        auth = auth.With(user.With(Role, Grant)).Next();
        return KvErrorCode.None;
    }
}
