using System.Diagnostics;
using Akka.Actor;
using Akka.Coordination;
using Akka.Event;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>Runs the acquires and releases of one holder of a <see cref="PaxosLease"/>, in call order.</summary>
internal sealed class LeaseContender(LeaseSettings settings, ActorSystem system)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LongRefusal = TimeSpan.FromSeconds(10);

    // A shard's release ends in the background, so its successor may ask just before that. Akka's next try would come
    // only after lease-retry-interval.
    private static readonly TimeSpan[] HandoverPauses = [TimeSpan.FromSeconds(0.1), TimeSpan.FromSeconds(0.5)];

    private readonly Stopwatch _refused = new();
    private Task _lastOperation = Task.CompletedTask;

    // Ends when the latest attempt is released, or when it is lost and its actors have stopped.
    private Task _supervision = Task.CompletedTask;

    // The attempt that has succeeded, until its release.
    private volatile LeaseAttempt? _attempt;
    private volatile LeaseClaim? _claim;
    private volatile LeaseHolder? _holder;
    private bool _isNextReleaseStale;
    private bool _isRefusalLogged;

    /// <summary>The singleton manager or shard that called last; null for an application's own lease.</summary>
    public LeaseHolder? Holder
    {
        get => _holder;
        set => _holder = value;
    }

    public LeaseClaim? Claim => _claim;

    public bool IsHeld => _attempt?.IsHeld ?? false;

    // Not in the constructor, where an exception would crash Akka's cluster daemon.
    private PaxosStoreExtension Store => PaxosStoreExtension.Get(system);

    private bool IsSingleton => Holder is { IsSingletonManager: true };

    private bool IsShard => settings.LeaseName.StartsWith(LeaseKey.ShardPrefix(system.Name), StringComparison.Ordinal);

    public Task<bool> Acquire(Action<Exception>? onLost) => Enqueue(AcquireAsync, onLost);

    public Task<bool> Release()
    {
        var release = Enqueue(ReleaseAsync, onLost: null);

        // A shard that stops blocks its thread until this task ends. In an outage of the store, hundreds of them would
        // take the whole thread pool, and the node would miss its heartbeats.
        return IsShard ? Task.FromResult(true) : release;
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
        using var timeout = new CancellationTokenSource(settings.TimeoutSettings.OperationTimeout);
        await previous.ConfigureAwait(false);

        // If the singleton has already stopped when Akka's singleton manager learns that the lease is lost, the manager
        // calls Acquire first, and then Release for the lost lease. That Release would revoke the new lease under the
        // new singleton, so it must be ignored.
        _isNextReleaseStale = IsSingleton && _attempt is { IsLost: true };
        try
        {
            foreach (var pause in IsShard ? HandoverPauses : [])
            {
                if (await TryAcquireAsync(timeout.Token).ConfigureAwait(false))
                {
                    return true;
                }

                await Task.Delay(pause, CancellationToken.None).ConfigureAwait(false);
            }

            return await TryAcquireAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            throw timeout.IsCancellationRequested
                ? TimedOut("acquire", e)
                : new LeaseException($"Could not acquire the lease '{settings.LeaseName}': {e.Message}", e);
        }
    }

    private async Task<bool> ReleaseAsync(Task previous)
    {
        await previous.ConfigureAwait(false);
        _refused.Reset();
        if (_isNextReleaseStale || _attempt is not { } attempt)
        {
            _isNextReleaseStale = false;
            return true;
        }

        // The manager releases the lease when a hand-over begins, and then queues its stop message behind the
        // singleton's mailbox. Without a margin, the successor of a downed node would start while the singleton works
        // on.
        if (Holder is { IsSingletonManager: true } manager)
        {
            var stopped = Task.WhenAll(manager.FindWorkers().Select(singleton => singleton.WatchAsync()));
            await attempt.WaitWhileHeldAsync(stopped).ConfigureAwait(false);
        }

        _attempt = null;
        var deletion = attempt.WithdrawAsync();
        try
        {
            await (IsShard ? Task.CompletedTask : deletion)
                .WaitAsync(settings.TimeoutSettings.OperationTimeout)
                .ConfigureAwait(false);
            return true;
        }
        catch (TimeoutException e)
        {
            throw TimedOut("release", e);
        }
    }

    private LeaseTimeoutException TimedOut(string verb, Exception cause) =>
        new(
            $"Could not {verb} the lease '{settings.LeaseName}' within lease-operation-timeout. Check that the store "
                + "is reachable and has a quorum, and that no second cluster with this name holds leases.",
            cause
        );

    private async Task<bool> TryAcquireAsync(CancellationToken timeout)
    {
        var sessions = Store.Sessions.With(settings.TimeoutSettings.HeartbeatTimeout);
        while (!IsHeld)
        {
            // The supervision of the lost attempt must end first, or it could stop the actors of the new one.
            if (Holder is not null)
            {
                _ = _attempt?.WithdrawAsync();
                await _supervision.WaitAsync(timeout).ConfigureAwait(false);
            }

            _attempt = null;
            try
            {
                var session = await sessions.OpenAsync().WaitAsync(timeout).ConfigureAwait(false);
                if (Holder is not null && !await Store.Sessions.WaitForAdmissionAsync(timeout).ConfigureAwait(false))
                {
                    continue;
                }

                var (claim, owner) = await session
                    .Keys.TryClaimAsync(settings, Holder?.Scope, timeout)
                    .ConfigureAwait(false);
                if (claim is null)
                {
                    NoteRefusal(owner);
                    return false;
                }

                Adopt(claim);
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Unavailable or StoreError.LeaseNotFound)
            {
                await Task.Delay(RetryDelay, timeout).ConfigureAwait(false);
            }
        }

        return true;
    }

    private void Adopt(LeaseClaim claim)
    {
        _refused.Reset();
        _attempt = claim.Attempt;
        _claim = claim;
        if (Holder is { } holder)
        {
            Store.Work.Add(holder, claim);
            _supervision = SuperviseAsync(Store.Work, claim.Attempt);
        }
    }

    // Akka retries for ever, and never says who has the lease.
    private void NoteRefusal(string owner)
    {
        _isRefusalLogged &= _refused.IsRunning;
        _refused.Start();
        if (Holder is { } holder && !_isRefusalLogged && _refused.Elapsed >= LongRefusal)
        {
            _isRefusalLogged = true;
            Store.Work.Log.Warning(
                "{0} has waited {1:F0} s for the lease '{2}', which {3} holds. If that node belongs to another "
                    + "application, give each application its own akka.paxos-store.key-prefix.",
                holder.Path,
                _refused.Elapsed.TotalSeconds,
                settings.LeaseName,
                owner
            );
        }
    }

    /// <summary>
    /// Stops the holder's actors when the attempt is lost. For a singleton, one look is not enough:
    /// <list type="number">
    /// <item>The process pauses just after the acquire, and the lease is lost before the manager has the result.</item>
    /// <item>The manager ignores the loss, because it does not hold the lease yet.</item>
    /// <item>Then it gets the result, and starts the singleton.</item>
    /// </list>
    /// So this goes on until the manager has given the attempt up, and reminds a manager that has not.
    /// </summary>
    private async Task SuperviseAsync(LeasedWork work, LeaseAttempt attempt)
    {
        await attempt.Ended.ConfigureAwait(false);
        if (!attempt.Lost.IsCancellationRequested)
        {
            return;
        }

        while (true)
        {
            var holder = Holder!;
            var isLastLook = !attempt.IsLost || !holder.IsSingletonManager || holder.IsTerminated;
            var hadWorkers = await work.StopAsync(holder, attempt.TimeLeft).ConfigureAwait(false);
            if (isLastLook)
            {
                return;
            }

            await Task.Delay(RetryDelay).ConfigureAwait(false);
            if (hadWorkers)
            {
                attempt.ReportLoss();
            }
        }
    }
}
