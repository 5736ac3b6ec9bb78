using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Adds a role without permissions.</summary>
public sealed record RoleAddCommand(string Name) : AuthCommand
{
    internal const byte Tag = 17;

    internal static RoleAddCommand Read(ref ByteReader reader) => new(reader.Text());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Text(Name);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (Name.Length == 0)
        {
            return KvErrorCode.RoleEmpty;
        }

        if (!AuthName.FitsLimit(Name))
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (auth.Roles.ContainsKey(Name))
        {
            return KvErrorCode.RoleExists;
        }

        auth = auth.With(new AuthRole(Name, [])).Next();
        return KvErrorCode.None;
    }
}
