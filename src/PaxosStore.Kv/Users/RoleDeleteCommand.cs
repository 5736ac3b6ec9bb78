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

        auth = auth.WithoutRole(Name).Next();
        return KvErrorCode.None;
    }
}
