using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Adds a user.</summary>
/// <param name="Name">The name; not empty.</param>
/// <param name="PasswordHash">The password hash, or null for a user who authenticates only with a certificate.</param>
public sealed record UserAddCommand(string Name, string? PasswordHash) : AuthCommand
{
    internal const byte Tag = 13;

    internal static UserAddCommand Read(ref ByteReader reader) =>
        new(reader.Text(), reader.Flag() ? reader.Text() : null);

    internal override void Write(ByteWriter writer)
    {
        writer.Byte(Tag).Text(Name).Flag(PasswordHash is not null);
        if (PasswordHash is not null)
        {
            writer.Text(PasswordHash);
        }
    }

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (Name.Length == 0)
        {
            return KvErrorCode.UserEmpty;
        }

        if (!AuthName.FitsLimit(Name) || PasswordHash is "")
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (auth.Users.ContainsKey(Name))
        {
            return KvErrorCode.UserExists;
        }

        auth = auth.With(auth.CreateUser(Name, PasswordHash)).Next();
        return KvErrorCode.None;
    }
}
