using System.Diagnostics.Metrics;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Runtime;

/// <summary>The instruments of one member. They have the names and buckets that etcd's alert rules expect.</summary>
internal sealed class MemberMetrics
{
    private const string MeterName = "PaxosStore.Node";

    // _slowShare is an exponential moving average of how often an fsync is slow. The newest fsync has this weight.
    private const double RecentWeight = 0.25;

    private readonly Lock _gate = new();
    private readonly LatencyHistogram _flushTimes = new();
    private readonly Meter _meter;
    private readonly Histogram<double> _walFsync;
    private readonly Histogram<double> _backendCommit;
    private readonly Histogram<double> _roundTrips;
    private readonly Counter<long> _failedPings;
    private FlushStatus _flushes;
    private double _slowShare;

    /// <param name="meters">The host's factory; null for a member without a host.</param>
    public MemberMetrics(IMeterFactory? meters)
    {
        _meter = meters?.Create(new MeterOptions(MeterName)) ?? new Meter(MeterName);

        // etcd has separate metrics for its WAL and its database. Journal writes are reported as both.
        const string JournalWrites = "Time until a write to the journal was durable.";
        _walFsync = Histogram("etcd_disk_wal_fsync_duration_seconds", JournalWrites, firstBucket: 0.001, buckets: 14);
        _backendCommit = Histogram(
            "etcd_disk_backend_commit_duration_seconds",
            JournalWrites,
            firstBucket: 0.001,
            buckets: 14
        );
        _roundTrips = Histogram(
            "etcd_network_peer_round_trip_time_seconds",
            "Round-trip time of pings to a member.",
            firstBucket: 0.0001,
            buckets: 16
        );
        _failedPings = _meter.CreateCounter<long>(
            "etcd_network_peer_sent_failures_total",
            description: "Requests to a member that has not answered for five seconds."
        );
        LeaderChanges = Counter("etcd_server_leader_changes_seen_total", "Leader changes that this member has seen.");
        ProposalsFailed = Counter("etcd_server_proposals_failed_total", "Writes that ended without a decision.");
        PeerBytesSent = Counter("etcd_network_peer_sent_bytes_total", "Bytes sent to other members.");
        PeerBytesReceived = Counter("etcd_network_peer_received_bytes_total", "Bytes received from other members.");
        DamagedFrames = Counter(
            "paxosstore_peer_damaged_frames_total",
            "Frames from other members that failed their checksum."
        );
        ProposalsPending = _meter.CreateUpDownCounter<long>(
            "etcd_server_proposals_pending",
            description: "Writes that wait on this member."
        );
        ProposalsPending.Add(0);
    }

    public Meter Meter => _meter;

    public Counter<long> LeaderChanges { get; }

    public UpDownCounter<long> ProposalsPending { get; }

    public Counter<long> ProposalsFailed { get; }

    public Counter<long> PeerBytesSent { get; }

    public Counter<long> PeerBytesReceived { get; }

    public Counter<long> DamagedFrames { get; }

    public void RecordJournalWrite(TimeSpan duration)
    {
        _walFsync.Record(duration.TotalSeconds);
        _backendCommit.Record(duration.TotalSeconds);
        _flushTimes.Record(duration);
        var slow = duration > FlushStatus.SlowTime ? 1 : 0;
        lock (_gate)
        {
            _slowShare += RecentWeight * (slow - _slowShare);
            _flushes = new(
                _flushes.Count + 1,
                _flushes.Slow + slow,
                _flushes.Total + duration,
                _slowShare >= 0.5,
                null
            );
        }
    }

    public FlushStatus ReadFlushes(TimeSpan now)
    {
        var recent = _flushTimes.Read(now);
        lock (_gate)
        {
            return _flushes with { Recent = recent };
        }
    }

    public void RecordPingReply(MemberId member, TimeSpan roundTrip)
    {
        _roundTrips.Record(roundTrip.TotalSeconds, To(member));
        _failedPings.Add(0, To(member));
    }

    public void RecordPingFailure(MemberId member) => _failedPings.Add(1, To(member));

    /// <summary>Creates a counter whose series exists from the start, so that a rate sees its first increase.</summary>
    private Counter<long> Counter(string name, string description)
    {
        var counter = _meter.CreateCounter<long>(name, description: description);
        counter.Add(0);
        return counter;
    }

    private static KeyValuePair<string, object?> To(MemberId member) => new("To", $"{member.Value:x}");

    private Histogram<double> Histogram(string name, string description, double firstBucket, int buckets)
    {
        double[] bounds = [.. Enumerable.Range(0, buckets).Select(i => firstBucket * (1 << i))];
        return _meter.CreateHistogram<double>(
            name,
            "s",
            description,
            advice: new() { HistogramBucketBoundaries = bounds }
        );
    }
}
