using Akka;
using Akka.Actor;
using Akka.Coordination;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>
/// A lease for the split-brain resolver, singletons and shards. A holder that cannot renew the lease gives it up before
/// the store expires it. <see cref="Acquire()"/> and <see cref="Release"/> take effect in call order.
/// </summary>
public sealed class PaxosLease : Lease
{
    /// <summary>The value for <c>use-lease</c> and <c>lease-implementation</c>.</summary>
    public const string ConfigPath = "akka.coordination.lease.paxos-store";

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly ActorSystem _system;

    // Lazy, because an exception in the constructor would crash Akka's cluster daemon.
    private readonly Lazy<PaxosStoreExtension> _store;
    private Task _lastOperation = Task.CompletedTask;

    // The attempt that owns the key in the store, or may own it.
    private volatile LeaseClaim? _claim;
    private long _fencingToken;

    /// <summary>Akka's <see cref="LeaseProvider"/> calls this constructor.</summary>
    public PaxosLease(LeaseSettings settings, ExtendedActorSystem system)
        : base(settings)
    {
        _system = system;
        _store = new Lazy<PaxosStoreExtension>(Connect);
    }

    /// <summary>
    /// The revision of the latest acquisition; 0 before the first. Every later holder has a greater token. Read it when
    /// the work starts, and let the protected resource reject tokens below the greatest that it has seen.
    /// </summary>
    public long FencingToken => Volatile.Read(ref _fencingToken);

    /// <summary>A transaction condition that is true until the latest acquisition is released or expires.</summary>
    /// <exception cref="InvalidOperationException">The lease was never acquired.</exception>
    public Condition Guard =>
        FencingToken > 0
            ? Condition.CreateRevision(Key, FencingToken)
            : throw new InvalidOperationException("Acquire the lease before using its guard.");

    private string Key => _store.Value.LeaseKey(Settings.LeaseName);

    /// <summary>Finds the lease of the singleton or shard in which an actor runs.</summary>
    /// <exception cref="InvalidOperationException">No such lease protects the actor.</exception>
    public static PaxosLease Of(IActorContext context)
    {
        var leases = PaxosStoreExtension.Get(context.System).Leases;
        var system = context.System.Name;

        // Akka names these leases after the singleton manager's path, and after the shard's region and ID.
        for (var path = context.Self.Path; path.Depth > 1; path = path.Parent)
        {
            var shard = Uri.UnescapeDataString($"{path.Parent.Name}-{path.Name}");
            if (
                leases.TryGetValue($"{system}-singleton-{path}", out var lease)
                || leases.TryGetValue($"{system}-shard-{shard}", out lease)
            )
            {
                return lease;
            }
        }

        throw new InvalidOperationException(
            $"No lease protects {context.Self.Path}. Set use-lease of its singleton or shard region to {ConfigPath}."
        );
    }

    /// <inheritdoc/>
    public override bool CheckLease() => _claim?.IsHeld ?? false;

    /// <inheritdoc/>
    public override Task<bool> Acquire() => Acquire(leaseLostCallback: null);

    /// <summary>Tries to acquire the lease. Returns false if another holder has it.</summary>
    /// <param name="leaseLostCallback">Runs once if the lease is lost. It replaces an earlier callback.</param>
    /// <exception cref="LeaseException">The store refused, or did not answer in time.</exception>
    public override Task<bool> Acquire(Action<Exception>? leaseLostCallback) =>
        Enqueue("acquire", AcquireAsync, leaseLostCallback);

    /// <summary>Releases the lease. Returns true when this instance is guaranteed not to hold it.</summary>
    /// <exception cref="LeaseException">The store did not confirm the release. The lease will expire.</exception>
    public override Task<bool> Release() => Enqueue("release", ReleaseAsync, onLost: null);

    private PaxosStoreExtension Connect()
    {
        // Shards and singletons do not await Release, so delay shutdown until the last operation has finished.
        CoordinatedShutdown
            .Get(_system)
            .AddTask(CoordinatedShutdown.PhaseBeforeActorSystemTerminate, "paxos-lease", async () =>
            {
                await Volatile.Read(ref _lastOperation).ConfigureAwait(false);
                return Done.Instance;
            });

        // Let the lease expire. If it were released, the losing side of a partition could acquire it and survive too.
        _system.WhenTerminated.ContinueWith(_ => _claim?.Withdraw(), TaskScheduler.Default);
        return PaxosStoreExtension.Get(_system);
    }

    private Task<bool> Enqueue(string verb, Func<CancellationToken, Task<bool>> attempt, Action<Exception>? onLost)
    {
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var previous = Interlocked.Exchange(ref _lastOperation, finished.Task);
        var operation = RunWithRetriesAsync(previous, verb, attempt);
        operation.ContinueWith(Finish, TaskScheduler.Default);
        return operation;

        // Akka's contract forbids a callback before the caller's task has completed.
        void Finish(Task<bool> completed)
        {
            try
            {
                if (onLost is not null && completed is { IsCompletedSuccessfully: true, Result: true })
                {
                    _claim?.OnLost(onLost);
                }
            }
            finally
            {
                finished.SetResult();
            }
        }
    }

    // The split-brain resolver downs its own side on any exception, so transient errors are retried here.
    private async Task<bool> RunWithRetriesAsync(
        Task previous,
        string verb,
        Func<CancellationToken, Task<bool>> attempt
    )
    {
        using var timeout = new CancellationTokenSource(Settings.TimeoutSettings.OperationTimeout);
        await previous.ConfigureAwait(false);
        var errorPrefix = $"Could not {verb} the lease '{Settings.LeaseName}'";
        while (true)
        {
            try
            {
                return await attempt(timeout.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (timeout.IsCancellationRequested)
            {
                throw new LeaseTimeoutException(
                    $"{errorPrefix} within lease-operation-timeout. Check that the store is reachable and has "
                        + "a quorum.",
                    e
                );
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Unavailable or StoreError.LeaseNotFound)
            {
                await Task.Delay(RetryDelay).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                throw new LeaseException($"{errorPrefix}: {e.Message}", e);
            }
        }
    }

    private async Task<bool> AcquireAsync(CancellationToken cancellationToken)
    {
        var client = _store.Value.Client;
        var options = new LeaseOptions { TimeToLive = Settings.TimeoutSettings.HeartbeatTimeout };
        while (!CheckLease())
        {
            await RevokeAsync(cancellationToken).ConfigureAwait(false);
            var lease = await client.CreateLeaseAsync(options, cancellationToken).ConfigureAwait(false);
            _claim = new LeaseClaim(Settings.LeaseName, lease);
            if (!await TryCreateKeyAsync(_claim, cancellationToken).ConfigureAwait(false))
            {
                _claim = null;
                return false;
            }
        }

        return true;
    }

    // An existing key is never reused, even if the owner name matches: it may belong to another process at this
    // address.
    private async Task<bool> TryCreateKeyAsync(LeaseClaim claim, CancellationToken cancellationToken)
    {
        try
        {
            ObjectDisposedException.ThrowIf(_system.WhenTerminated.IsCompleted, _system);
            var create = Transaction
                .If(Condition.Missing(Key))
                .Then(Operation.Put(Key, Settings.OwnerName, claim.Lease.Id));
            var result = await _store.Value.Client.CommitAsync(create, cancellationToken).ConfigureAwait(false);
            if (result.Succeeded)
            {
                Volatile.Write(ref _fencingToken, result.Revision);
                _store.Value.Leases[Settings.LeaseName] = this;
                claim.Grant();
                _ = claim.Lease.MonitorKeyAsync(Key, result.Revision);
            }

            return result.Succeeded;
        }
        finally
        {
            if (!claim.IsHeld)
            {
                claim.Withdraw();
            }
        }
    }

    private async Task<bool> ReleaseAsync(CancellationToken cancellationToken)
    {
        _claim?.Withdraw();
        await RevokeAsync(cancellationToken).ConfigureAwait(false);
        return true;
    }

    private async Task RevokeAsync(CancellationToken cancellationToken)
    {
        if (_claim is { } claim)
        {
            await claim.Lease.RevokeAsync(cancellationToken).ConfigureAwait(false);
            _claim = null;
        }
    }
}
