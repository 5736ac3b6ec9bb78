using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace PaxosStore.Api.Common;

/// <summary>Collects the node's own measurements from the instruments of its meter.</summary>
internal sealed class StoreInstruments : IDisposable
{
    private const string MeterName = "PaxosStore.Node";

    private readonly MeterListener _listener = new();
    private readonly ConcurrentDictionary<ulong, PeerFigures> _peers = new();

    public StoreInstruments()
    {
        // The member id is 0 for instruments without a tag.
        var takers = new Dictionary<string, Action<ulong, double>>(StringComparer.Ordinal)
        {
            ["paxosstore.journal.write.duration"] = (_, seconds) => JournalWrites.Add(seconds),
            ["paxosstore.leader.changes"] = (_, more) => LeaderChanges.Add(more),
            ["paxosstore.proposals.pending"] = (_, more) => ProposalsPending.Add(more),
            ["paxosstore.proposals.failed"] = (_, more) => ProposalsFailed.Add(more),
            ["paxosstore.peers.sent"] = (_, more) => PeersSent.Add(more),
            ["paxosstore.peers.received"] = (_, more) => PeersReceived.Add(more),
            ["paxosstore.peer.round_trip.duration"] = (member, seconds) => Peer(member).Answered(seconds),
            ["paxosstore.peer.silences"] = (member, _) => Peer(member).Silent(),
        };
        _listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter.Name == MeterName && takers.TryGetValue(instrument.Name, out var taker)) self.EnableMeasurementEvents(instrument, taker);
        };
        _listener.SetMeasurementEventCallback<long>(static (_, value, tags, taker) => ((Action<ulong, double>)taker!)(Member(tags), value));
        _listener.SetMeasurementEventCallback<double>(static (_, value, tags, taker) => ((Action<ulong, double>)taker!)(Member(tags), value));
        _listener.Start();
    }

    internal Histogram JournalWrites { get; } = new(Histogram.Disk);

    internal Sum LeaderChanges { get; } = new();

    internal Sum ProposalsPending { get; } = new();

    internal Sum ProposalsFailed { get; } = new();

    internal Sum PeersSent { get; } = new();

    internal Sum PeersReceived { get; } = new();

    /// <summary>Returns the measurements of the link to another member.</summary>
    internal PeerFigures Peer(ulong member) => _peers.GetOrAdd(member, static _ => new PeerFigures());

    /// <inheritdoc/>
    public void Dispose() => _listener.Dispose();

    private static ulong Member(ReadOnlySpan<KeyValuePair<string, object?>> tags) => tags.Length == 0 ? 0 : (ulong)tags[0].Value!;

    /// <summary>Results of the pings to one member.</summary>
    internal sealed class PeerFigures
    {
        private readonly Sum _silences = new();
        private volatile bool _answers;

        internal Histogram RoundTrips { get; } = new(Histogram.Peers);

        /// <summary>Pings that the member did not answer.</summary>
        internal long Silences => _silences.Value;

        /// <summary>Whether the member answered the last ping.</summary>
        internal bool Answers => _answers;

        internal void Answered(double seconds)
        {
            RoundTrips.Add(seconds);
            _answers = true;
        }

        internal void Silent()
        {
            _silences.Add(1);
            _answers = false;
        }
    }
}

/// <summary>A sum to which any thread may add.</summary>
internal sealed class Sum
{
    private long _value;

    internal long Value => Interlocked.Read(ref _value);

    internal void Add(double more) => Interlocked.Add(ref _value, (long)more);
}
