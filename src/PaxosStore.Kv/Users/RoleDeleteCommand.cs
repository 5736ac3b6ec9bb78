using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Deletes a role and revokes it from all users.</summary>
public sealed record RoleDeleteCommand(string Name) : AuthCommand
{
    internal const byte Tag = 18;

    internal static RoleDeleteCommand Read(ref ByteReader reader) => new(reader.Text());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Text(Name);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (auth.Enabled && Name == AuthState.Root)
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!auth.Roles.ContainsKey(Name))
        {
            return KvErrorCode.RoleNotFound;
        }

        var affected = auth
            .Users.Values.Where(user => user.Roles.Contains(Name))
            .Select(user => user with { Roles = user.Roles.Remove(Name) });
        var users = auth.Users.SetItems(affected.Select(user => KeyValuePair.Create(user.Name, user)));
        auth = auth.Changed(users, auth.Roles.Remove(Name));
        return KvErrorCode.None;
    }
}
