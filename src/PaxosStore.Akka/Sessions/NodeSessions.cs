using System.Collections.Concurrent;
using Akka;
using Akka.Actor;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// The session of an ActorSystem, and its end. A lease whose own section sets another time to live gets a further one.
/// </summary>
internal sealed class NodeSessions
{
    private static readonly TimeSpan RequestLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    // Each wait ends just before its phase of Akka's coordinated shutdown would time out. One phase is not enough,
    // because a singleton whose successor stops too tries to hand over for ten seconds.
    private static readonly TimeSpan FirstLinger = TimeSpan.FromSeconds(4.5);
    private static readonly TimeSpan LastLinger = TimeSpan.FromSeconds(9);

    private readonly ConcurrentDictionary<TimeSpan, SessionKeeper> _keepers = new();
    private readonly SessionContext _context;
    private volatile bool _isStopAnnounced;
    private volatile bool _isFinished;

    /// <param name="system">The ActorSystem.</param>
    /// <param name="context">Its connection to the store.</param>
    /// <param name="ownClient">The client, if it ends with the ActorSystem.</param>
    public NodeSessions(ActorSystem system, SessionContext context, IDisposable? ownClient)
    {
        _context = context;
        var config = system.Settings.Config;
        var timeToLive = config.GetTimeSpan($"{PaxosLease.ConfigPath}.heartbeat-timeout");
        _keepers[timeToLive] = OfNode = new SessionKeeper(context, timeToLive, suffix: "");
        NodeStatus.Observe(context.Status, this);

        var ended = EndAsync(system, ownClient);
        var shutdown = CoordinatedShutdown.Get(system);
        if (ownClient is null)
        {
            shutdown.AddTask(CoordinatedShutdown.PhaseBeforeServiceUnbind, "paxos-stopping", AnnounceStopAsync);
            shutdown.AddTask(CoordinatedShutdown.PhaseBeforeActorSystemTerminate, "paxos-idle", FinishIfIdleAsync);
        }

        if (config.GetBoolean("akka.coordinated-shutdown.terminate-actor-system"))
        {
            shutdown.AddTask(CoordinatedShutdown.PhaseActorSystemTerminate, "paxos-session", () => ended);
        }
    }

    /// <summary>Keeps the session by which the other nodes judge this one.</summary>
    public SessionKeeper OfNode { get; }

    /// <summary>The record of the node's cluster, if the node runs our downing provider.</summary>
    public RosterStore? Roster { get; set; }

    public SessionKeys Keys => _context.Keys;

    public IEnumerable<SessionKeeper> All => _keepers.Values;

    public int LeaseCount => All.Sum(keeper => keeper.Held?.Keys.Count ?? 0);

    public SessionKeeper With(TimeSpan timeToLive) =>
        _keepers.GetOrAdd(timeToLive, time => new SessionKeeper(_context, time, $"/{time.TotalMilliseconds:F0}ms"));

    /// <summary>Waits until singletons and shards may take leases. Returns false if the session ends first.</summary>
    public async Task<bool> WaitForAdmissionAsync(CancellationToken cancellationToken)
    {
        if (Roster is null)
        {
            return true;
        }

        var session = await OfNode.OpenAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        await session
            .Admitted.Task.WaitAsync(session.Lease.Ended)
            .WaitAsync(cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return session.Lease.IsHeld;
    }

    /// <summary>Returns false if the store fails or is slow, which must not hold up a shutdown.</summary>
    private static async Task<bool> TryAsync(Func<CancellationToken, Task> request)
    {
        using var timeout = new CancellationTokenSource(RequestLimit);
        try
        {
            await request(timeout.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception e)
            when (e
                    is PaxosStoreException
                        or OperationCanceledException
                        or ObjectDisposedException
                        or InvalidDataException
            )
        {
            return false;
        }
    }

    private async Task<Done> AnnounceStopAsync()
    {
        if (OfNode.Held is { } session && !_context.Status.IsDown)
        {
            var put = Operation.Put(_context.Keys.Stopping, "", session.Lease.Id);
            _isStopAnnounced = await TryAsync(timeout => _context.Client.PutAsync(put, timeout)).ConfigureAwait(false);
        }

        return Done.Instance;
    }

    private async Task<Done> FinishIfIdleAsync()
    {
        if (_isStopAnnounced && LeaseCount == 0)
        {
            await FinishAsync(FirstLinger).ConfigureAwait(false);
        }

        return Done.Instance;
    }

    // No actor runs any more, so all leases can go, also those whose release is still on its way.
    private async Task<Done> EndAsync(ActorSystem system, IDisposable? ownClient)
    {
        using (ownClient)
        {
            await system.WhenTerminated.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            NodeStatus.Forget(this);
            await (_isFinished ? Task.CompletedTask : FinishAsync(LastLinger)).ConfigureAwait(false);
            return Done.Instance;
        }
    }

    /// <summary>
    /// Ends the sessions, and waits for the other nodes that are stopping. Suppose that all nodes embed a member, and
    /// get SIGTERM at once:
    /// <list type="number">
    /// <item>The younger nodes have nothing to hand over, so they finish first, and their members stop.</item>
    /// <item>The oldest node stops its singleton last, and finds no majority to release the lease.</item>
    /// <item>After the next start, the singleton waits for that lease to expire.</item>
    /// </list>
    /// </summary>
    private async Task FinishAsync(TimeSpan linger)
    {
        using var limit = new CancellationTokenSource(linger);
        var count = new RangeOperation(KeyRange.Prefix(_context.Keys.StoppingPrefix)) { CountOnly = true };
        var isAlone = !_isStopAnnounced;

        // A full store refuses this write, but must still get the revocation.
        await TryAsync(timeout => Roster?.LeaveAsync(_context.Keys.Node, timeout) ?? Task.CompletedTask)
            .ConfigureAwait(false);
        var hasStore = await TryAsync(RevokeAsync).ConfigureAwait(false);
        while (hasStore && !isAlone && !limit.IsCancellationRequested)
        {
            await Task.Delay(PollInterval, CancellationToken.None).ConfigureAwait(false);
            hasStore = await TryAsync(CountAsync).ConfigureAwait(false);
        }

        _isFinished = isAlone && hasStore;

        Task RevokeAsync(CancellationToken timeout) => Task.WhenAll(All.Select(keeper => keeper.RevokeAsync(timeout)));

        async Task CountAsync(CancellationToken timeout) =>
            isAlone = (await _context.Client.RangeAsync(count, timeout).ConfigureAwait(false)).Count == 0;
    }
}
