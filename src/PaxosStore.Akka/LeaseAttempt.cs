using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Coordination;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>
/// One attempt to hold a <see cref="PaxosLease"/>. Each has its own store lease, so a delayed request of an earlier
/// attempt cannot affect a later one.
/// </summary>
internal sealed class LeaseAttempt(string name, StoreLease lease)
{
    private readonly object _gate = new();
    private readonly ConcurrentDictionary<IActorRef, Task> _users = new();
    private CancellationTokenRegistration _callback;
    private volatile bool _isGranted;

    public StoreLease Lease => lease;

    public bool IsHeld => _isGranted && lease.IsHeld;

    /// <summary>Whether the attempt succeeded, and was lost before its holder released it.</summary>
    public bool IsLost => _isGranted && !lease.IsHeld;

    public void Grant() => _isGranted = true;

    /// <summary>Gives up the attempt and stops renewing its lease, without calling the lease-lost callback.</summary>
    public void Withdraw()
    {
        _isGranted = false;
        lease.Abandon();
    }

    /// <summary>Replaces the lease-lost callback. The callback runs immediately if the lease is already lost.</summary>
    public void OnLost(Action<Exception> callback)
    {
        lock (_gate)
        {
            _callback.Unregister();
            _callback = lease.Lost.Register(() => ReportLoss(callback));
        }
    }

    /// <summary>Records an actor that relies on the lease until it stops.</summary>
    public void AddUser(IActorRef actor)
    {
        if (!_users.ContainsKey(actor))
        {
            var stopped = _users.GetOrAdd(actor, user => user.WatchAsync());
            stopped.ContinueWith(_ => _users.TryRemove(actor, out var _), TaskScheduler.Default);
        }
    }

    /// <summary>Waits until all users have stopped, or the lease is lost.</summary>
    public async Task WaitForUsersAsync()
    {
        while (IsHeld && _users.Values.FirstOrDefault(stopped => !stopped.IsCompleted) is { } next)
        {
            await next.WaitAsync(lease.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void ReportLoss(Action<Exception> callback)
    {
        if (_isGranted)
        {
            callback(
                new LeaseException($"The lease '{name}' was deleted, revoked or not renewed in time.", lease.Failure)
            );
        }
    }
}
