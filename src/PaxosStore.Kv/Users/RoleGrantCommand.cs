using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Grants a permission to a role, replacing any permission for the same range.</summary>
public sealed record RoleGrantCommand(string Role, Permission Permission) : AuthCommand
{
    internal const byte Tag = 19;

    internal static RoleGrantCommand Read(ref ByteReader reader) => new(reader.Text(), Permission.Read(ref reader));

    internal override void Write(ByteWriter writer) => Permission.Write(writer.Byte(Tag).Text(Role));

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        // A range that ends at the key "\0" grants next to nothing. But backups use etcd's format, in which that end
        // means "no upper bound", so after a restore the range would grant all keys from its start on. That format
        // can't express Access.None either, so such a grant is not stored below, and only removes the old permission.
        if (Permission.Range.End is { Span: [0] })
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!auth.Roles.TryGetValue(Role, out var role))
        {
            return KvErrorCode.RoleNotFound;
        }

        var others = role.Permissions.RemoveAll(p => AuthState.Compare(p.Range, Permission.Range) == 0);
        var index = others.Count(p => AuthState.Compare(p.Range, Permission.Range) < 0);
        var permissions = Permission.Access == Access.None ? others : others.Insert(index, Permission);
        auth = auth.With(new AuthRole(role.Name, permissions)).Next();
        return KvErrorCode.None;
    }
}
