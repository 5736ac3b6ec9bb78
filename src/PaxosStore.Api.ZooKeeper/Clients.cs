using System.Net;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>A connection that holds a session.</summary>
/// <param name="ConnectedAt">The time when the client connected.</param>
/// <param name="Abort">Ends the connection.</param>
internal sealed record Client(
    IPEndPoint Address,
    bool IsTls,
    DateTimeOffset ConnectedAt,
    ClientIdentity Identity,
    SessionLease Lease,
    Traffic Traffic,
    Action Abort
);

/// <summary>The connections of this member, one for each session.</summary>
internal sealed class Clients(TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<long, Client> _bySession = [];

    /// <summary>Gets the total traffic of all connections, including closed ones.</summary>
    public Traffic Total { get; } = new(time);

    public Client[] All()
    {
        lock (_gate)
        {
            return [.. _bySession.Values];
        }
    }

    /// <summary>
    /// Adds a connection. If two connections have the same session, closes the one with the older epoch.
    /// </summary>
    public void Add(Client client)
    {
        var (id, epoch) = client.Lease.Session;
        Client? older;
        lock (_gate)
        {
            if (_bySession.TryGetValue(id, out older) && older.Lease.Session.Epoch > epoch)
            {
                older = client;
            }
            else
            {
                _bySession[id] = client;
            }
        }

        older?.Abort();
    }

    public void Remove(Client client)
    {
        lock (_gate)
        {
            if (ReferenceEquals(_bySession.GetValueOrDefault(client.Lease.Session.Id), client))
            {
                _bySession.Remove(client.Lease.Session.Id);
            }
        }
    }
}

/// <summary>The frame counts and request latencies since the last reset.</summary>
internal record struct TrafficStats(long Received, long Sent, long Answered, long MinMs, long MaxMs, double SumMs)
{
    public readonly double AverageMs => Answered == 0 ? 0 : Math.Round(SumMs / Answered, 4);
}

/// <summary>Counts the frames of a connection, and adds them to a total. Safe to use from any thread.</summary>
internal sealed class Traffic(TimeProvider time, Traffic? total = null)
{
    private readonly Lock _gate = new();
    private TrafficStats _stats;

    public TrafficStats Stats
    {
        get
        {
            lock (_gate)
            {
                return _stats;
            }
        }
    }

    /// <summary>Gets the number of requests that await a reply.</summary>
    public int Outstanding { get; private set; }

    /// <summary>Counts a batch of requests, and returns the timestamp for <see cref="RecordAnswered"/>.</summary>
    public long RecordReceived(int requests)
    {
        Outstanding = requests;
        Count(requests, 0);
        return time.GetTimestamp();
    }

    public void RecordSent(int frames) => Count(0, frames);

    public void RecordAnswered(int requests, long received)
    {
        Outstanding = 0;
        if (requests > 0)
        {
            RecordLatency(requests, time.GetElapsedTime(received).TotalMilliseconds);
        }
    }

    public void Reset()
    {
        lock (_gate)
        {
            _stats = default;
        }
    }

    private void Count(int received, int sent)
    {
        lock (_gate)
        {
            _stats.Received += received;
            _stats.Sent += sent;
        }

        total?.Count(received, sent);
    }

    private void RecordLatency(int requests, double ms)
    {
        lock (_gate)
        {
            _stats.MinMs = _stats.Answered == 0 ? (long)ms : Math.Min(_stats.MinMs, (long)ms);
            _stats.MaxMs = Math.Max(_stats.MaxMs, (long)ms);
            _stats.SumMs += ms * requests;
            _stats.Answered += requests;
        }

        total?.RecordLatency(requests, ms);
    }
}
