using System.Diagnostics.Metrics;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Gauges of the member's <see cref="MemberStatus"/>, and of its <see cref="Diagnosis"/>.</summary>
internal sealed class StatusMetrics(Meter meter, IStatusSource source, HealthMonitor monitor)
{
    public void Register()
    {
        meter.CreateObservableGauge("paxosstore_problems", CountProblems, description: "Problems that doctor shows.");
        meter.Gauge("paxosstore_fault_tolerance", "Voting members that may still fail.", () => Diagnose().Tolerance);
        Add("paxosstore_disk_free_bytes", "Free space on the disk of the data directory.", status =>
            status.Storage.FreeBytes
        );
        Add(
            "paxosstore_backup_age_seconds",
            "Age of the newest verified backup; without one, the time since the member started.",
            status => status.Backups is { } backups ? (backups.Age ?? status.Process.Uptime).TotalSeconds : null
        );
        Add("paxosstore_has_backup", "Whether this member has a verified backup.", status =>
            status.Backups is { } backups ? (backups.Age is null ? 0 : 1) : null
        );
        Add("paxosstore_backup_interval_seconds", "Time between two scheduled backups.", status =>
            status.Backups?.Interval.TotalSeconds
        );
        AddExpiry(
            "paxosstore_client_certificate_expiry_timestamp_seconds",
            "certificate of the client port",
            CertificateKind.ClientPort
        );
        AddExpiry(
            "paxosstore_client_ca_expiry_timestamp_seconds",
            "trusted CA of the client port",
            CertificateKind.ClientCa
        );
        AddExpiry(
            "paxosstore_peer_certificate_expiry_timestamp_seconds",
            "certificate of the peer port",
            CertificateKind.PeerPort
        );
        AddExpiry("paxosstore_peer_ca_expiry_timestamp_seconds", "trusted CA of the peer port", CertificateKind.PeerCa);
    }

    private Diagnosis Diagnose() => monitor.Diagnose(withNames: false);

    private IEnumerable<Measurement<int>> CountProblems()
    {
        var problems = Diagnose().Problems.ToLookup(finding => finding.Check);
        return Diagnosis.CheckNames.Select(check => new Measurement<int>(
            problems[check].Count(),
            new KeyValuePair<string, object?>("check", check)
        ));
    }

    private void Add(string name, string description, Func<MemberStatus, double?> observe) =>
        meter.Gauge(name, description, () => observe(source.Observe().Own));

    private void AddExpiry(string name, string certificate, CertificateKind kind) =>
        Add(name, $"The time at which the {certificate} expires.", status =>
            status.Certificates.Where(file => file.Kind == kind).Min(file => (long?)file.Time.ToUnixTimeSeconds())
        );
}
