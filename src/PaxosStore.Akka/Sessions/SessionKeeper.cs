using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>One lease of the store, with the key that names its node and the keys of that node's leases.</summary>
internal sealed record Session(StoreLease Lease, Bytes Key, LeaseTable Keys)
{
    /// <summary>Completes when the downing provider lets singletons and shards take leases with this session.</summary>
    public TaskCompletionSource Admitted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
}

/// <summary>Opens a session when one is needed, and another after it is lost. All callers share one request.</summary>
/// <param name="context">The node.</param>
/// <param name="timeToLive">The time to live of the sessions.</param>
/// <param name="suffix">Follows the node's name in the key of the session.</param>
internal sealed class SessionKeeper(SessionContext context, TimeSpan timeToLive, string suffix)
{
    // A session is lost before the store ends it, so that its actors can stop. An immediate revocation would take that
    // time from them.
    private static readonly TimeSpan StopTime = TimeSpan.FromSeconds(1);

    private readonly object _gate = new();
    private Task<Session>? _opening;
    private volatile Session? _latest;
    private bool _isClosed;

    /// <summary>The session, while the node holds one.</summary>
    public Session? Held => _latest is { Lease.IsHeld: true } session ? session : null;

    /// <summary>Why the node has no session although it needs one; otherwise null.</summary>
    public string? Problem
    {
        get
        {
            lock (_gate)
            {
                var failure = _opening?.Exception?.InnerException ?? _latest?.Lease.Failure;
                return _opening is null || Held is not null ? null : failure?.Message ?? "The store has not answered.";
            }
        }
    }

    /// <summary>Returns the session. If there is none, it makes one attempt to open one.</summary>
    public Task<Session> OpenAsync()
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                return Task.FromException<Session>(new InvalidOperationException("This node is shutting down."));
            }

            var isUsable = _opening is { IsCompleted: false } || (_opening is { IsFaulted: false } && Held is not null);
            return isUsable ? _opening! : _opening = Task.Run(ReplaceAsync);
        }
    }

    /// <summary>Opens a session in the background if there is none. <see cref="Problem"/> reports a failure.</summary>
    public void KeepOpen() => OpenAsync().ContinueWith(opening => opening.Exception, TaskScheduler.Default);

    /// <summary>
    /// Tells the other nodes that this one stops, so that they need not wait for its session to end. Its leases stay
    /// until their actors have stopped.
    /// </summary>
    public void Retire()
    {
        if (Close() is { } session)
        {
            // If this fails, the others wait for the end of the session.
            _ = context
                .Client.DeleteAsync(session.Key, session.Lease.Ended)
                .ContinueWith(deletion => deletion.Exception, TaskScheduler.Default);
        }
    }

    /// <summary>Ends the session and all its leases for good.</summary>
    /// <exception cref="PaxosStoreException">The store did not confirm it. The session will expire.</exception>
    public Task RevokeAsync(CancellationToken cancellationToken) =>
        Close()?.Lease.RevokeAsync(cancellationToken) ?? Task.CompletedTask;

    private Session? Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            return _latest;
        }
    }

    private async Task<Session> ReplaceAsync()
    {
        var lost = _latest;
        lost?.Lease.Abandon();
        var stopped = Task.Delay(lost is null ? TimeSpan.Zero : StopTime);
        var options = new LeaseOptions { TimeToLive = timeToLive };
        var lease = await context.Client.CreateLeaseAsync(options).ConfigureAwait(false);
        try
        {
            // The key moves to the new session before the lost one ends. If it were missing for a moment, the other
            // nodes would take this one for dead.
            var announcement = context.Keys.Announce(suffix, lease.Id);
            await context.Client.PutAsync(announcement).ConfigureAwait(false);

            // The store's clock stands still in an outage, so it still has the lost session and its leases afterwards.
            await stopped.ConfigureAwait(false);
            await (lost?.Lease.RevokeAsync() ?? Task.CompletedTask).ConfigureAwait(false);
            return Adopt(new Session(lease, announcement.Key, new LeaseTable(context, lease)));
        }
        catch
        {
            await lease.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private Session Adopt(Session session)
    {
        lock (_gate)
        {
            _latest = _isClosed ? throw new InvalidOperationException("This node is shutting down.") : session;
        }

        session.Lease.Ended.Register(() => session.Keys.LoseAll(session.Lease.Failure));
        session.Lease.Lost.Register(context.Status.CountLostSession);
        return session;
    }
}
