using System.Diagnostics.Metrics;
using PaxosStore.Formats.Health;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>Reads the expiry of this member's certificates from its metrics.</summary>
/// <param name="serverMeters">The server's factory, which tells its meters from those of other hosts.</param>
internal sealed class CertificateMonitor(IMeterFactory serverMeters, TimeProvider time)
{
    public CertificateCondition[] Read()
    {
        var values = new Dictionary<string, double?>();
        using var listener = new MeterListener { InstrumentPublished = Subscribe };
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => values[instrument.Name] = value);
        listener.Start();
        listener.RecordObservableInstruments();
        return [.. CertificateCondition.FromMetrics("this member", values.GetValueOrDefault, time.GetUtcNow())];
    }

    private void Subscribe(Instrument instrument, MeterListener listener)
    {
        var isExpiry = instrument.Name.EndsWith("_expiry_timestamp_seconds", StringComparison.Ordinal);
        if (isExpiry && instrument.Meter.Scope == serverMeters)
        {
            listener.EnableMeasurementEvents(instrument);
        }
    }
}
