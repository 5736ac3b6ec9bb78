using Akka;
using Akka.Actor;
using Akka.Coordination;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>
/// A lease for singletons and shards. A holder that cannot renew the lease gives it up before the store expires it.
/// <see cref="Acquire()"/> and <see cref="Release"/> take effect in call order.
/// </summary>
public sealed class PaxosLease : Lease
{
    /// <summary>The value for <c>use-lease</c>.</summary>
    public const string ConfigPath = "akka.coordination.lease.paxos-store";

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly ActorSystem _system;

    // Lazy, because an exception in the constructor would crash Akka's cluster daemon.
    private readonly Lazy<PaxosStoreExtension> _store;
    private Task _lastOperation = Task.CompletedTask;

    // The attempt that owns the key in the store, or may own it.
    private volatile LeaseAttempt? _attempt;
    private volatile LeaseClaim? _claim;
    private bool _isNextReleaseStale;

    /// <summary>Akka's <see cref="LeaseProvider"/> calls this constructor.</summary>
    public PaxosLease(LeaseSettings settings, ExtendedActorSystem system)
        : base(settings)
    {
        _system = system;
        _store = new Lazy<PaxosStoreExtension>(Connect);
    }

    /// <summary>The latest acquisition, which may have ended; null before the first.</summary>
    public LeaseClaim? Claim => _claim;

    private bool IsSingleton => Settings.LeaseName.StartsWith($"{_system.Name}-singleton-", StringComparison.Ordinal);

    private string Key => _store.Value.LeaseKey(Settings.LeaseName);

    /// <summary>
    /// Returns the claim of the singleton or shard in which an actor runs. The lease is not released until that actor
    /// has stopped.
    /// </summary>
    /// <exception cref="InvalidOperationException">No such lease protects the actor.</exception>
    public static LeaseClaim Of(IActorContext context)
    {
        var claims = PaxosStoreExtension.Get(context.System).Claims;
        var system = context.System.Name;

        // Akka names these leases after the singleton manager's path, and after the shard's region and ID.
        for (var path = context.Self.Path; path.Depth > 1; path = path.Parent)
        {
            if (claims.TryGetValue($"{system}-singleton-{path}", out var claim))
            {
                // Akka's singleton manager releases the lease before it stops the singleton, so a successor could start
                // while this actor still runs. Make the release wait for this actor. A shard needs no such wait,
                // because it stops its entities first.
                claim.Attempt.AddUser(context.Self);
                return claim;
            }

            var shard = Uri.UnescapeDataString($"{path.Parent.Name}-{path.Name}");
            if (claims.TryGetValue($"{system}-shard-{shard}", out claim))
            {
                return claim;
            }
        }

        throw new InvalidOperationException(
            $"No lease protects {context.Self.Path}. Set use-lease of its singleton or shard region to {ConfigPath}."
        );
    }

    /// <inheritdoc/>
    public override bool CheckLease() => _attempt?.IsHeld ?? false;

    /// <inheritdoc/>
    public override Task<bool> Acquire() => Acquire(leaseLostCallback: null);

    /// <summary>Tries to acquire the lease. Returns false if another holder has it.</summary>
    /// <param name="leaseLostCallback">Runs once if the lease is lost. It replaces an earlier callback.</param>
    /// <exception cref="LeaseException">The store refused, or did not answer in time.</exception>
    public override Task<bool> Acquire(Action<Exception>? leaseLostCallback) =>
        Enqueue(AcquireAsync, leaseLostCallback);

    /// <summary>Releases the lease. Returns true when this instance is guaranteed not to hold it.</summary>
    /// <exception cref="LeaseException">The store did not confirm the release. The lease will expire.</exception>
    public override Task<bool> Release() => Enqueue(ReleaseAsync, onLost: null);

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

        // The client may outlive the ActorSystem, and must not go on renewing the lease.
        _system.WhenTerminated.ContinueWith(_ => _attempt?.Withdraw(), TaskScheduler.Default);
        return PaxosStoreExtension.Get(_system);
    }

    private Task<bool> Enqueue(Func<Task, Task<bool>> start, Action<Exception>? onLost)
    {
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var previous = Interlocked.Exchange(ref _lastOperation, finished.Task);
        var operation = start(previous);
        operation.ContinueWith(Finish, TaskScheduler.Default);
        return operation;

        // Register the lease-lost callback only now. It runs at once if the lease is already lost, and Akka's contract
        // forbids a callback before the task of Acquire has completed.
        void Finish(Task<bool> completed)
        {
            try
            {
                if (onLost is not null && completed is { IsCompletedSuccessfully: true, Result: true })
                {
                    _attempt?.OnLost(onLost);
                }
            }
            finally
            {
                finished.SetResult();
            }
        }
    }

    private async Task<bool> AcquireAsync(Task previous)
    {
        using var timeout = new CancellationTokenSource(Settings.TimeoutSettings.OperationTimeout);
        await previous.ConfigureAwait(false);

        // If the singleton has already stopped when Akka's singleton manager learns that the lease is lost, the manager
        // calls Acquire first, and then Release for the lost lease. That Release would revoke the new lease under the
        // new singleton, so it must be ignored.
        _isNextReleaseStale = IsSingleton && _attempt is { IsLost: true };
        return await RunWithRetriesAsync("acquire", TryAcquireAsync, timeout.Token).ConfigureAwait(false);
    }

    private async Task<bool> ReleaseAsync(Task previous)
    {
        await previous.ConfigureAwait(false);
        if (_isNextReleaseStale || _attempt is not { } attempt)
        {
            _isNextReleaseStale = false;
            return true;
        }

        await attempt.WaitForUsersAsync().ConfigureAwait(false);
        using var timeout = new CancellationTokenSource(Settings.TimeoutSettings.OperationTimeout);
        return await RunWithRetriesAsync("release", RevokeAsync, timeout.Token).ConfigureAwait(false);
    }

    private async Task<bool> RunWithRetriesAsync(
        string verb,
        Func<CancellationToken, Task<bool>> request,
        CancellationToken timeout
    )
    {
        var errorPrefix = $"Could not {verb} the lease '{Settings.LeaseName}'";
        while (true)
        {
            try
            {
                return await request(timeout).ConfigureAwait(false);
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
                await Task.Delay(RetryDelay, CancellationToken.None).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                throw new LeaseException($"{errorPrefix}: {e.Message}", e);
            }
        }
    }

    private async Task<bool> TryAcquireAsync(CancellationToken cancellationToken)
    {
        var client = _store.Value.Client;
        var options = new LeaseOptions { TimeToLive = Settings.TimeoutSettings.HeartbeatTimeout };
        while (!CheckLease())
        {
            await RevokeAsync(cancellationToken).ConfigureAwait(false);
            var lease = await client.CreateLeaseAsync(options, cancellationToken).ConfigureAwait(false);
            _attempt = new LeaseAttempt(Settings.LeaseName, lease);
            if (!await TryCreateKeyAsync(_attempt, cancellationToken).ConfigureAwait(false))
            {
                _attempt = null;
                return false;
            }
        }

        return true;
    }

    // An existing key is never reused, even if the owner name matches: it may belong to another process at this
    // address.
    private async Task<bool> TryCreateKeyAsync(LeaseAttempt attempt, CancellationToken cancellationToken)
    {
        try
        {
            ObjectDisposedException.ThrowIf(_system.WhenTerminated.IsCompleted, _system);
            var create = Transaction
                .If(Condition.Missing(Key))
                .Then(Operation.Put(Key, Settings.OwnerName, attempt.Lease.Id));
            var result = await _store.Value.Client.CommitAsync(create, cancellationToken).ConfigureAwait(false);
            if (result.Succeeded)
            {
                attempt.Grant();
                _claim = new LeaseClaim(attempt, Key, result.Revision);
                _store.Value.Claims[Settings.LeaseName] = _claim;
                _ = attempt.Lease.MonitorKeyAsync(Key, result.Revision);
            }

            return result.Succeeded;
        }
        finally
        {
            if (!attempt.IsHeld)
            {
                attempt.Withdraw();
            }
        }
    }

    private async Task<bool> RevokeAsync(CancellationToken cancellationToken)
    {
        if (_attempt is { } attempt)
        {
            attempt.Withdraw();
            await attempt.Lease.RevokeAsync(cancellationToken).ConfigureAwait(false);
            _attempt = null;
        }

        return true;
    }
}
