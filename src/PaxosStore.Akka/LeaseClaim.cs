using Akka.Coordination;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>
/// One attempt to hold a <see cref="PaxosLease"/>. Each has its own store lease, so a delayed request of an earlier
/// attempt cannot affect a later one.
/// </summary>
internal sealed class LeaseClaim(string name, StoreLease lease)
{
    private readonly object _gate = new();
    private CancellationTokenRegistration _callback;
    private volatile bool _isGranted;

    public StoreLease Lease => lease;

    public bool IsHeld => _isGranted && lease.IsHeld;

    public void Grant() => _isGranted = true;

    /// <summary>Gives up the claim and stops renewing its lease, without calling the lease-lost callback.</summary>
    public void Withdraw()
    {
        _isGranted = false;
        lease.Abandon();
    }

    /// <summary>Replaces the lease-lost callback. The callback runs immediately if the claim is already lost.</summary>
    public void OnLost(Action<Exception> callback)
    {
        lock (_gate)
        {
            _callback.Unregister();
            _callback = lease.Lost.Register(() => ReportLoss(callback));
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
