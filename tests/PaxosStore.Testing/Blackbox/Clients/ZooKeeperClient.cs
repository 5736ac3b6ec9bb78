using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Uses znodes as registers, and an ephemeral znode as a lock.</summary>
internal sealed class ZooKeeperClient(ClusterAccess access, Random random) : IRegisterClient, ISessionClient
{
    private static readonly TimeSpan DataTimeout = TimeSpan.FromSeconds(10);

    // Every request renews its session, so reads and writes do not use the session of the lock.
    private ZooKeeperSession _data = new(access, random, DataTimeout);
    private ZooKeeperSession _owner = new(access, random, DataTimeout);

    public ClientKind Kind => ClientKind.ZooKeeper;

    public string Member => _data.Member;

    public string SessionId => $"{_owner.Granted?.Id:x}";

    public async Task<Reading> GetAsync(string key)
    {
        var reply = await AskAsync(ZkRequest.GetData(key), ZkError.NoNode);
        return new Reading(reply.Data, reply.Stat?.Version ?? 0, reply.Zxid);
    }

    public async Task<long> PutAsync(string key, string value) =>
        await AskAsync(ZkRequest.SetData(key, value), ZkError.NoNode) is { Error: ZkError.Ok } reply
            ? reply.Zxid
            : throw new NotAppliedException("the znode does not exist");

    public async Task<long?> CompareAndSetAsync(string key, Reading expected, string value)
    {
        var reply = expected.Value is null
            ? await AskAsync(ZkRequest.Create(key, value), ZkError.NodeExists)
            : await AskAsync(ZkRequest.SetData(key, value, (int)expected.Version), ZkError.BadVersion);
        return reply.Error == ZkError.Ok ? reply.Zxid : null;
    }

    public Task<SessionReply> OpenAsync(string name, TimeSpan timeout)
    {
        _owner.Dispose();
        _owner = new ZooKeeperSession(access, random, timeout);
        return RenewAsync();
    }

    public async Task<SessionReply> RenewAsync() =>
        await _owner.AskAsync(ZkRequest.Ping()) is null
            ? new SessionReply(Succeeded: false)
            : new SessionReply(Timeout: TimeSpan.FromMilliseconds(_owner.Granted!.TimeoutMs));

    public async Task<SessionReply> CloseAsync()
    {
        await _owner.AskAsync(ZkRequest.CloseSession());
        _owner.Disconnect();
        return new SessionReply();
    }

    public async Task<SessionReply> AcquireAsync(string name) =>
        await _owner.AskAsync(ZkRequest.Create(name, mode: ZkMode.Ephemeral), ZkError.NodeExists)
            is { Error: ZkError.Ok } reply
            ? new SessionReply(Token: reply.Zxid)
            : new SessionReply(Succeeded: false);

    public async Task<SessionReply> ReleaseAsync(string name) =>
        new(await _owner.AskAsync(ZkRequest.Delete(name)) is not null);

    public async Task<SessionReply> InspectAsync(string name)
    {
        var reply = await AskAsync(ZkRequest.Exists(name), ZkError.NoNode);
        return new SessionReply(Holder: reply.Stat is { } stat ? $"{stat.EphemeralOwner:x}" : null);
    }

    public void Abandon() => _owner.Disconnect();

    public void Dispose()
    {
        _data.Dispose();
        _owner.Dispose();
    }

    private async Task<ZkReply> AskAsync(ZkRequest request, ZkError expected)
    {
        if (await _data.AskAsync(request, expected) is { } reply)
        {
            return reply;
        }

        _data.Dispose();
        _data = new ZooKeeperSession(access, random, DataTimeout);
        throw new NotAppliedException("the session has expired");
    }
}
