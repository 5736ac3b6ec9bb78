using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using OpenTelemetry.Metrics;
using PaxosStore.Kv.Space;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Makes OpenTelemetry collect the metrics of one member and of its process.</summary>
internal static class MetricsSetup
{
    // OpenTelemetry reserves memory for all series in advance. A gauge has at most one series for each member, and a
    // request metric one for each method and status.
    private const int MaxGaugeSeries = 64;
    private const int MaxRequestSeries = 1_000;

    // Each quota has two series. Those of a removed quota keep their place until a restart, so allow as many again.
    private const int MaxPrefixSeries = 4 * PrefixQuota.MaxCount;

    public static void AddMemberMetrics(this IServiceCollection services)
    {
        services.TryAddSingleton<TextMetricsPage>();
        services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter("PaxosStore.*"));
        services.ConfigureOpenTelemetryMeterProvider(
            (provider, metrics) =>
            {
                var meters = provider.GetRequiredService<IMeterFactory>();
                Meter[] added = [.. provider.GetServices<Meter>()];
                metrics.AddView(instrument => View(instrument, meters, added));
                AddProcessMetrics(meters.CreateApiMeter());
                metrics.AddReader(new BaseExportingMetricReader(provider.GetRequiredService<TextMetricsPage>()));
            }
        );
    }

    private static MetricStreamConfiguration? View(Instrument instrument, IMeterFactory meters, Meter[] added)
    {
        // Several hosts may share a process, and each exports only its own meters and those among its services.
        if (instrument.Meter.Scope != meters && !added.Contains(instrument.Meter))
        {
            return MetricStreamConfiguration.Drop;
        }

        return new MetricStreamConfiguration
        {
            CardinalityLimit =
                instrument.Name.Contains("_prefix_", StringComparison.Ordinal) ? MaxPrefixSeries
                : instrument.IsObservable ? MaxGaugeSeries
                : MaxRequestSeries,
        };
    }

    /// <summary>Adds the process metrics of Go's servers, which dashboards expect.</summary>
    /// <remarks>
    /// A scrape must not use <see cref="Process"/>, which allocates for each thread and descriptor of the process.
    /// </remarks>
    private static void AddProcessMetrics(Meter meter)
    {
        using var process = Process.GetCurrentProcess();
        var startSeconds = new DateTimeOffset(process.StartTime).ToUnixTimeMilliseconds() / 1e3;
        meter.CreateObservableCounter(
            "process_cpu_seconds_total",
            () => Environment.CpuUsage.TotalTime.TotalSeconds,
            description: "Processor time used."
        );
        meter.Gauge("process_start_time_seconds", "Start of the process, in Unix time.", () => startSeconds);
        meter.CreateObservableUpDownCounter(
            "process_resident_memory_bytes",
            () => Environment.WorkingSet,
            "By",
            "The amount of physical memory in use."
        );
        if (OperatingSystem.IsLinux())
        {
            meter.CreateObservableUpDownCounter(
                "process_virtual_memory_bytes",
                ReadVirtualMemoryBytes,
                "By",
                "The amount of committed virtual memory."
            );
            meter.CreateObservableUpDownCounter(
                "process_open_fds",
                () => (long)OpenFiles.Count(),
                "{file_descriptor}",
                "Number of unix file descriptors in use by the process."
            );
            meter.Gauge("process_max_fds", "Limit of open files and sockets.", () => ConnectionLimit.MaxOpenFiles);
        }
    }

    private static long ReadVirtualMemoryBytes()
    {
        var pages = File.ReadAllText("/proc/self/statm").Split(' ')[0];
        return long.Parse(pages, CultureInfo.InvariantCulture) * Environment.SystemPageSize;
    }
}
