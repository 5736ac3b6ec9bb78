using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Deletes a user and its tokens.</summary>
public sealed record UserDeleteCommand(string Name) : AuthCommand
{
    internal const byte Tag = 14;

    internal static UserDeleteCommand Read(ref ByteReader reader) => new(reader.Text());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Text(Name);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        if (auth.Enabled && Name == AuthState.Root)
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!auth.Users.ContainsKey(Name))
        {
            return KvErrorCode.UserNotFound;
        }

        auth = auth.WithoutUser(Name).Next();
        return KvErrorCode.None;
    }
}
