using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Gives a permission to a role. It replaces the role's permission for the same range.</summary>
public sealed record RoleGrantCommand(string Role, Permission Permission) : AuthCommand
{
    internal const byte Tag = 17;

    internal static RoleGrantCommand Read(ref ByteReader reader) => new(reader.Text(), Permission.Read(ref reader));

    internal override void Write(ByteWriter writer) => Permission.Write(writer.Byte(Tag).Text(Role));

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        // In a backup, an end of one zero byte means no end, and every permission allows something.
        if (Permission.Range.End is { Span: [0] })
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!auth.Roles.TryGetValue(Role, out var role))
        {
            return KvErrorCode.RoleNotFound;
        }

        var others = role.Permissions.RemoveAll(p => AuthState.Compare(p.Range, Permission.Range) == 0);
        var place = others.Count(p => AuthState.Compare(p.Range, Permission.Range) < 0);
        var permissions = Permission.Access == Access.None ? others : others.Insert(place, Permission);
        auth = auth.With(role with { Permissions = permissions });
        return KvErrorCode.None;
    }
}
