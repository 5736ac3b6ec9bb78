using System.Net.Security;
using Etcdserverpb;

namespace PaxosStore.Client.Transport;

/// <summary>Renews a client's leases on a thread of its own while the thread pool is too busy for that.</summary>
/// <remarks>
/// An ordinary renewal needs the pool for its timer, and for each step of its connection:
/// <list type="number">
/// <item>The holder of a lock runs blocking work with <c>Parallel.ForEach</c>, which takes each new thread.</item>
/// <item>Each step of the renewal waits for seconds, so the renewal times out.</item>
/// <item>The holder loses its lock, although it is alive and the store is healthy.</item>
/// </list>
/// The thread runs only while the client has leases.
/// </remarks>
/// <param name="connection">The client's connection.</param>
/// <param name="tls">The TLS options of that connection.</param>
internal sealed class LeaseRescue(Connection connection, SslClientAuthenticationOptions tls)
{
    // The requests and the replies of this many renewals fit the limits of a BlockingCall.
    private const int MaxLeasesPerCall = 500;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    private readonly HashSet<StoreLease> _leases = [];
    private bool _isRunning;

    // The rescue fails over by itself. Ordinary requests that time out in a busy pool leave healthy members, and the
    // rescue must not push them off one either.
    private Endpoint? _member;

    // A token of its own, for the time after the client's token has expired.
    private string? _token;

    internal void Add(StoreLease lease)
    {
        lock (_leases)
        {
            _leases.Add(lease);
            if (!_isRunning)
            {
                _isRunning = true;
                new Thread(Run) { IsBackground = true, Name = "PaxosStore leases" }.UnsafeStart();
            }
        }
    }

    internal void Remove(StoreLease lease)
    {
        lock (_leases)
        {
            _leases.Remove(lease);
        }
    }

    private void Run()
    {
        while (WaitForNextRound() is { } leases)
        {
            // The lease's own timer needs the pool too, and the holder must learn of a loss in time.
            Array.ForEach(leases, lease => lease.ExpireIfDue());

            // With an idle pool the store is the cause, and the ordinary renewal is already trying all members.
            if (ThreadPool.PendingWorkItemCount == 0 || connection.IsDisposed)
            {
                continue;
            }

            // A refusal ends a call, so a lease that is always refused must not always come first.
            var overdue = Array.FindAll(leases, lease => lease.IsRenewalOverdue);
            Random.Shared.Shuffle(overdue);
            foreach (var batch in overdue.Chunk(MaxLeasesPerCall))
            {
                // A member that hangs must not delay the end of any lease.
                var limit = leases.Where(lease => lease.IsHeld).Select(lease => lease.TimeLeft);
                TryRenew(batch, limit.Append(connection.AttemptTimeout).Min());
            }
        }
    }

    private StoreLease[]? WaitForNextRound()
    {
        Thread.Sleep(Interval);
        lock (_leases)
        {
            _isRunning = _leases.Count > 0;
            return _isRunning ? [.. _leases] : null;
        }
    }

    private void TryRenew(StoreLease[] leases, TimeSpan timeout)
    {
        var member = _member ??= connection.Current;
        try
        {
            if (Renew(member, leases, timeout))
            {
                return;
            }

            // The member has refused, which it does for an expired token and when it has no leader.
            _member = connection.After(member);
            if (connection.Identity.LastLogin is { } login && leases.Min(lease => lease.TimeLeft) > timeout)
            {
                var replies = BlockingCall.Run(
                    member.Address,
                    tls,
                    "/etcdserverpb.Auth/Authenticate",
                    null,
                    [login],
                    timeout
                );
                _token = replies.Select(AuthenticateResponse.Parser.ParseFrom).FirstOrDefault()?.Token;
            }
        }
        catch (Exception e)
        {
            // The application's certificate callbacks can throw anything, and an exception would end the process.
            _member = connection.After(member);
            connection.Logger.RescueFailed(member.Address.Authority, e.Message);
        }
    }

    /// <summary>Returns whether the member has answered for all leases.</summary>
    private bool Renew(Endpoint member, StoreLease[] leases, TimeSpan timeout)
    {
        var sentAt = TimeProvider.System.GetTimestamp();
        var waiting = leases.DistinctBy(lease => lease.Id).ToDictionary(lease => lease.Id);
        LeaseKeepAliveRequest[] requests = [.. waiting.Keys.Select(id => new LeaseKeepAliveRequest { ID = id })];
        var token = _token ?? connection.Identity.LastToken;
        var replies = BlockingCall.Run(
            member.Address,
            tls,
            "/etcdserverpb.Lease/LeaseKeepAlive",
            token,
            requests,
            timeout
        );
        foreach (var reply in replies.Select(LeaseKeepAliveResponse.Parser.ParseFrom))
        {
            if (waiting.Remove(reply.ID, out var lease))
            {
                lease.OnRenewal(sentAt, exists: reply.TTL > 0);
            }
        }

        return waiting.Count == 0;
    }
}
