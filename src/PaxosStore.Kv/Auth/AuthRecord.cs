using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>Serializes users, roles and tokens for snapshots and digests.</summary>
internal static class AuthRecord
{
    public static void WriteSwitch(ByteWriter writer, AuthState auth)
    {
        writer.Flag(auth.Enabled);
        writer.Signed(auth.Revision);
        writer.Unsigned((ulong)auth.Users.Count);
        writer.Unsigned((ulong)auth.Roles.Count);
        writer.Unsigned((ulong)auth.Tokens.Count);
        auth.Apis.Write(writer);
    }

    public static void Write(ByteWriter writer, AuthUser user)
    {
        writer.Text(user.Name);
        writer.Flag(user.PasswordHash is not null);
        if (user.PasswordHash is { } hash)
        {
            writer.Text(hash);
        }

        writer.Texts(user.Roles).Signed(user.AddedAt).Signed(user.ValidFrom).Unsigned(user.SecretHash);
    }

    public static AuthUser ReadUser(ref ByteReader reader)
    {
        var name = reader.Text();
        var hash = reader.Flag() ? reader.Text() : null;
        var roles = reader.Texts();
        for (var i = 1; i < roles.Length; i++)
        {
            if (string.CompareOrdinal(roles[i - 1], roles[i]) >= 0)
            {
                throw new FormatException("roles of a user are not in order");
            }
        }

        return new AuthUser(name, hash, roles)
        {
            AddedAt = reader.Signed(),
            ValidFrom = reader.Signed(),
            SecretHash = reader.Unsigned(),
        };
    }

    public static void Write(ByteWriter writer, AuthRole role)
    {
        writer.Text(role.Name);
        writer.Unsigned((uint)role.Permissions.Length);
        foreach (var permission in role.Permissions)
        {
            permission.Write(writer);
        }
    }

    public static AuthRole ReadRole(ref ByteReader reader)
    {
        var name = reader.Text();
        var count = reader.Count();
        var permissions = ImmutableArray.CreateBuilder<Permission>();
        for (var i = 0; i < count; i++)
        {
            // Copy the keys, because the record buffer is reused.
            var read = Permission.Read(ref reader);
            var end = read.Range.End is { } bytes ? bytes.ToArray() : (ReadOnlyMemory<byte>?)null;
            permissions.Add(read with { Range = read.Range with { Start = read.Range.Start.ToArray(), End = end } });
            if (i > 0 && AuthState.Compare(permissions[i - 1].Range, permissions[i].Range) >= 0)
            {
                throw new FormatException("permissions are not in order");
            }
        }

        return new AuthRole(name, permissions.ToImmutable());
    }

    public static void Write(ByteWriter writer, string id, AuthToken token)
    {
        writer.Text(id);
        writer.Text(token.User);
        writer.Signed(token.TtlSeconds);
        writer.Signed(token.Deadline.Ticks);
    }

    public static (string Id, AuthToken Token) ReadToken(ref ByteReader reader) =>
        (reader.Text(), new AuthToken(reader.Text(), reader.Signed(), new TimeSpan(reader.Signed())));
}
