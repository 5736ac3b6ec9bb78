using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Revokes a role's permission for exactly this range.</summary>
public sealed record RoleRevokeCommand(string Role, KeyRange Range) : AuthCommand
{
    internal const byte Tag = 20;

    internal static RoleRevokeCommand Read(ref ByteReader reader) => new(reader.Text(), reader.Range());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Text(Role).Range(Range);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (!auth.Roles.TryGetValue(Role, out var role))
        {
            return KvErrorCode.RoleNotFound;
        }

        var others = role.Permissions.RemoveAll(p => AuthState.Compare(p.Range, Range) == 0);
        if (others.Length == role.Permissions.Length)
        {
            return KvErrorCode.PermissionNotGranted;
        }

        auth = auth.With(new AuthRole(role.Name, others)).Next();
        return KvErrorCode.None;
    }
}
