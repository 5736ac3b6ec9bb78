using System.Collections.Immutable;
using PaxosStore.Client;
using PaxosStore.Testing.Processes;
using ClientKind = PaxosStore.Testing.History.ClientKind;
using SessionReply = PaxosStore.Testing.History.SessionReply;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>
/// Uses <see cref="PaxosStoreClient"/>. Its lock creates and renews a lease itself, so opening a session also waits for
/// the lock, and <see cref="StoreLock.IsHeld"/> counts as a renewal with a timeout of zero.
/// </summary>
internal sealed class DotNetClient(ClusterAccess access, Random random) : IRegisterClient, ISessionClient
{
    private readonly List<PaxosStoreClient> _stores = [];
    private ImmutableArray<MemberProcess> _members;
    private StoreLock? _lock;

    public ClientKind Kind => ClientKind.DotNet;

    public string Member => "";

    public string SessionId => $"{_lock?.Lease.Id:x}";

    /// <summary>Gets a client of the current members. Earlier clients stay open, because a lock may use one.</summary>
    private PaxosStoreClient Store
    {
        get
        {
            if (_members != access.Cluster.Members)
            {
                _members = access.Cluster.Members;
                _stores.Add(Connect());
            }

            return _stores[^1];
        }
    }

    public async Task<Reading> GetAsync(string key)
    {
        var result = await Store.RangeAsync(Operation.Get(key));
        var entry = result.Entries.SingleOrDefault();
        return new Reading(entry?.Value.ToString(), entry?.ModRevision ?? 0, result.Revision);
    }

    public async Task<long> PutAsync(string key, string value) =>
        (await Store.PutAsync(Operation.Put(key, value))).Revision;

    public async Task<long?> CompareAndSetAsync(string key, Reading expected, string value)
    {
        var transaction = Transaction.If(Condition.ModRevision(key, expected.Version)).Then(Operation.Put(key, value));
        var result = await Store.CommitAsync(transaction);
        return result.Succeeded ? result.Revision : null;
    }

    public async Task<SessionReply> OpenAsync(string name, TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(ClusterAccess.Timeout);
        _lock = await Store.LockAsync(name, new LeaseOptions { TimeToLive = timeout }, limit.Token);
        return new SessionReply();
    }

    public async Task<SessionReply> RenewAsync() =>
        _lock!.IsHeld
            ? new SessionReply()
            : new SessionReply(await Store.RenewLeaseAsync(_lock.Lease.Id), _lock.Lease.TimeToLive);

    public async Task<SessionReply> CloseAsync()
    {
        // Disposal alone does not report whether the store has revoked the lease.
        await _lock!.Lease.RevokeAsync();
        await _lock.DisposeAsync();
        return new SessionReply();
    }

    public Task<SessionReply> AcquireAsync(string name) =>
        _lock!.IsHeld
            ? Task.FromResult(new SessionReply(Token: _lock.FencingToken))
            : throw new NotAppliedException("the lock is lost");

    public async Task<SessionReply> ReleaseAsync(string name) =>
        new((await Store.DeleteAsync(Operation.Delete(_lock!.Key))).Deleted > 0);

    public async Task<SessionReply> InspectAsync(string name) =>
        new(Holder: await Store.GetLeaderAsync(name) is { } entry ? $"{entry.LeaseId:x}" : null);

    public void Abandon() => _lock?.Lease.Abandon();

    public void Dispose()
    {
        Abandon();
        _stores.ForEach(store => store.Dispose());
    }

    private PaxosStoreClient Connect()
    {
        var endpoints = _members.Select(n => n.ClientUrl).ToArray();
        random.Shuffle(endpoints);
        return new PaxosStoreClient(
            new PaxosStoreClientOptions
            {
                Endpoints = endpoints,
                User = access.Password is null ? null : "root",
                Password = access.Password,
                RequestTimeout = ClusterAccess.Timeout * 2,
                AttemptTimeout = ClusterAccess.Timeout / 3,
            }
        );
    }
}
