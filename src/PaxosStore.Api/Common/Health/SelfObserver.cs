using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Reflection;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using Paxosstorepb;
using Use = Paxosstorepb.CertificateExpiry.Types.Use;

namespace PaxosStore.Api.Common;

/// <summary>
/// Describes this member. It listens to the instruments of the journal, the disk and the certificates, because the
/// APIs do not know these components.
/// </summary>
internal sealed class SelfObserver : IDisposable
{
    /// <summary>The limit of the alert etcdHighFsyncDurations.</summary>
    public const double SlowFlushSeconds = 0.5;

    private const string FlushDuration = "etcd_disk_wal_fsync_duration_seconds";
    private const string FreeBytes = "paxosstore_disk_free_bytes";
    private const string BackupAge = "paxosstore_backup_age_seconds";
    private const string BackupFailures = "paxosstore_backup_failures_total";

    // The weight of the newest flush in the share of slow ones.
    private const double RecentWeight = 0.25;

    private static readonly Dictionary<string, Use> Expiries = new()
    {
        ["paxosstore_client_certificate_expiry_timestamp_seconds"] = Use.ClientPort,
        ["paxosstore_peer_certificate_expiry_timestamp_seconds"] = Use.PeerPort,
        ["paxosstore_client_ca_expiry_timestamp_seconds"] = Use.ClientCa,
        ["paxosstore_peer_ca_expiry_timestamp_seconds"] = Use.PeerCa,
    };

    private readonly CommonOptions _options;
    private readonly CallerCertificates _callers;
    private readonly BlockedPorts _blocked;
    private readonly MeterListener _listener = new();
    private readonly ConcurrentDictionary<string, double> _values = new();
    private readonly Lock _gate = new();
    private (long Count, long Slow, double Seconds, double RecentShare) _flushes;

    public SelfObserver(
        IOptions<CommonOptions> options,
        CallerCertificates callers,
        BlockedPorts blocked,
        IMeterFactory meters
    )
    {
        _options = options.Value;
        _callers = callers;
        _blocked = blocked;
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            var name = instrument.Name;
            var isWanted =
                name is FlushDuration or FreeBytes or BackupAge or BackupFailures || Expiries.ContainsKey(name);
            if (isWanted && instrument.Meter.Scope == meters)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => Record(instrument.Name, value));
        _listener.SetMeasurementEventCallback<double>((instrument, value, _, _) => Record(instrument.Name, value));
        _listener.Start();
    }

    /// <summary>Gets the version of PaxosStore.</summary>
    public static string Version { get; } =
        typeof(SelfObserver)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    /// <summary>Gets the number and the total duration of all flushes.</summary>
    public (long Count, double Seconds) FlushTotals
    {
        get
        {
            lock (_gate)
            {
                return (_flushes.Count, _flushes.Seconds);
            }
        }
    }

    public SelfReport Describe(StoreStatus status, bool hasState)
    {
        ReadGauges();
        var backups = status.Members.FirstOrDefault(member => member.Id == status.MemberId)?.Backups;
        var report = new SelfReport
        {
            Version = Version,
            HasState = hasState,
            HasLeader = status.LeaderId != 0,
            LacksVote = status.LacksVote,
            IsDatabaseDown = status.IsDatabaseDown,
            SnapshotError = status.SnapshotError ?? "",
            MissingDiskBytes = status.MissingDiskBytes,
            IsCopyingHistory = status.IsCopyingHistory,
            ValueError = status.ValueError ?? "",
            HistoryError = status.HistoryError ?? "",
            RefusesData = status.RefusesData,
            Flushes = DescribeFlushes(),
            AwaitsFirstBackup =
                backups is { Age: null, Interval: var interval }
                && _values.GetValueOrDefault(BackupFailures) == 0
                && _values.GetValueOrDefault(BackupAge) <= StorageChecks.MissedBackups * interval.TotalSeconds,
            Certificates =
            {
                Expiries
                    .Where(file => _values.ContainsKey(file.Key))
                    .Select(file => new CertificateExpiry { Use = file.Value, UnixSeconds = (long)_values[file.Key] }),
                _callers.Read(),
            },
            ServedApis = { _options.ServedApis.Select(api => (ApiName)api) },
            TakeOverUrls = { _options.TakeOverUrls.Select(url => url.OriginalString) },
            BlockedPorts = { _blocked.All },
            FounderUrls = { status.FounderUrls },
        };
        if (status.StuckSlot is { } slot)
        {
            report.StuckSlot = slot;
        }

        if (_values.TryGetValue(FreeBytes, out var free))
        {
            report.FreeBytes = (long)free;
        }

        return report;
    }

    public void Dispose() => _listener.Dispose();

    private void ReadGauges()
    {
        _values.TryRemove(FreeBytes, out _);
        try
        {
            _listener.RecordObservableInstruments();
        }
        catch (AggregateException e)
            when (e.InnerExceptions.All(inner => inner is IOException or UnauthorizedAccessException))
        {
            // The disk can't be examined. The other gauges were read, and the check of the space says that it lacks
            // data.
        }
    }

    private Flushes? DescribeFlushes()
    {
        lock (_gate)
        {
            var (count, slow, seconds, recentShare) = _flushes;
            return count == 0 && !_values.ContainsKey(FreeBytes)
                ? null
                : new Flushes
                {
                    Count = count,
                    Slow = slow,
                    MeanSeconds = seconds / Math.Max(1, count),
                    IsSlowNow = recentShare >= 0.5,
                };
        }
    }

    private void Record(string instrument, double value)
    {
        if (instrument != FlushDuration)
        {
            _values[instrument] = value;
            return;
        }

        var slow = value > SlowFlushSeconds ? 1 : 0;
        lock (_gate)
        {
            var share = _flushes.RecentShare + (RecentWeight * (slow - _flushes.RecentShare));
            _flushes = (_flushes.Count + 1, _flushes.Slow + slow, _flushes.Seconds + value, share);
        }
    }
}
