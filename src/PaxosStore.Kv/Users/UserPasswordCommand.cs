using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Changes a user's password and revokes the user's tokens.</summary>
public sealed record UserPasswordCommand(string Name, string PasswordHash) : AuthCommand
{
    internal const byte Tag = 15;

    internal static UserPasswordCommand Read(ref ByteReader reader) => new(reader.Text(), reader.Text());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Text(Name).Text(PasswordHash);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        // Refuse an empty hash. In a backup it means that the user has no password, so a restore would change the user.
        if (PasswordHash.Length == 0)
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!auth.Users.TryGetValue(Name, out var user))
        {
            return KvErrorCode.UserNotFound;
        }

        // As in etcd, a user that was added without a password never gets one.
        var changed = user.PasswordHash is null ? user : user with { PasswordHash = PasswordHash };
        auth = auth.SignOut(Name).With(changed with { ValidFrom = auth.Revision + 1 }).Next();
        return KvErrorCode.None;
    }
}
