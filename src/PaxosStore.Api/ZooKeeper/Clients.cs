using System.Net;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>A connection that holds a session.</summary>
/// <param name="Since">The time when the client connected.</param>
/// <param name="Abort">Ends the connection.</param>
internal sealed record Client(
    IPEndPoint Address,
    bool IsTls,
    DateTimeOffset Since,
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
internal record struct TrafficFigures(long Received, long Sent, long Answered, long MinMs, long MaxMs, double SumMs)
{
    public readonly double AverageMs => Answered == 0 ? 0 : Math.Round(SumMs / Answered, 4);
}

/// <summary>Counts the frames of a connection, and adds them to a total. Safe to use from any thread.</summary>
internal sealed class Traffic(TimeProvider time, Traffic? total = null)
{
    private readonly Lock _gate = new();
    private TrafficFigures _figures;

    public TrafficFigures Figures
    {
        get
        {
            lock (_gate)
            {
                return _figures;
            }
        }
    }

    /// <summary>Gets the number of requests that await a reply.</summary>
    public int Outstanding { get; private set; }

    /// <summary>Counts a batch of requests, and returns the timestamp for <see cref="Answer"/>.</summary>
    public long Receive(int requests)
    {
        Outstanding = requests;
        Count(requests, 0);
        return time.GetTimestamp();
    }

    public void Send(int frames) => Count(0, frames);

    public void Answer(int requests, long received)
    {
        Outstanding = 0;
        if (requests > 0)
        {
            Time(requests, time.GetElapsedTime(received).TotalMilliseconds);
        }
    }

    public void Reset()
    {
        lock (_gate)
        {
            _figures = default;
        }
    }

    private void Count(int received, int sent)
    {
        lock (_gate)
        {
            (_figures.Received, _figures.Sent) = (_figures.Received + received, _figures.Sent + sent);
        }

        total?.Count(received, sent);
    }

    private void Time(int requests, double ms)
    {
        lock (_gate)
        {
            _figures.MinMs = _figures.Answered == 0 ? (long)ms : Math.Min(_figures.MinMs, (long)ms);
            _figures.MaxMs = Math.Max(_figures.MaxMs, (long)ms);
            _figures.SumMs += ms * requests;
            _figures.Answered += requests;
        }

        total?.Time(requests, ms);
    }
}
