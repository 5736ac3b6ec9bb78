using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>
/// Closes the Consul or ZooKeeper API to callers without credentials, or opens it. The command is rejected if it would
/// have no effect; see <see cref="AuthState.IsOpen"/>. The etcd API has <see cref="AuthSwitchCommand"/>.
/// </summary>
public sealed record ApiSwitchCommand(ClientApi Api, bool Close) : AuthCommand
{
    internal const byte Tag = 12;

    internal static ApiSwitchCommand Read(ref ByteReader reader) => new(reader.Enum<ClientApi>(), reader.Flag());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Byte((byte)Api).Flag(Close);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        var changed = Api switch
        {
            ClientApi.Consul => auth.With(auth.Apis with { ClosesConsul = Close }),
            ClientApi.ZooKeeper => auth.With(auth.Apis with { ClosesZooKeeper = Close }),
            _ => auth,
        };
        if (changed.IsOpen(Api) == Close)
        {
            return Close ? KvErrorCode.AuthNotEnabled : KvErrorCode.KeysAreShared;
        }

        auth = changed;
        return KvErrorCode.None;
    }

    internal override AuthState RecordOpenedApi(AuthState auth) =>
        Api switch
        {
            ClientApi.Consul => auth.With(auth.Apis with { NamesConsul = !Close }),
            ClientApi.ZooKeeper => auth.With(auth.Apis with { NamesZooKeeper = !Close }),
            _ => auth,
        };
}
