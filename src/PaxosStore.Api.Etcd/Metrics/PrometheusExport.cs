using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry.Metrics;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Configures OpenTelemetry's Prometheus exporter with the metric names of Go's servers.</summary>
internal static class PrometheusExport
{
    // The exporter reserves memory for all series in advance. A gauge has at most one series for each member, and a
    // request metric one for each method and status.
    private const int MaxGaugeSeries = 64;
    private const int MaxRequestSeries = 1_000;

    private static readonly Dictionary<string, string> ProcessNames = new()
    {
        ["process.memory.usage"] = "process_resident_memory_bytes",
        ["process.memory.virtual"] = "process_virtual_memory_bytes",
        ["process.unix.file_descriptor.count"] = "process_open_fds",
    };

    public static void AddPrometheusExport(this IServiceCollection services)
    {
        services
            .AddOpenTelemetry()
            .WithMetrics(metrics =>
                metrics
                    .AddMeter("PaxosStore.*")
                    .AddProcessInstrumentation()
                    .AddPrometheusExporter(exporter =>
                    {
                        exporter.ScopeInfoEnabled = false;
                        exporter.TargetInfoEnabled = false;
                        exporter.ScrapeResponseCacheDurationMilliseconds = 0;
                    })
            );
        services.ConfigureOpenTelemetryMeterProvider(
            (provider, metrics) =>
            {
                var meters = provider.GetRequiredService<IMeterFactory>();
                Meter[] added = [.. provider.GetServices<Meter>()];
                metrics.AddView(instrument => View(instrument, meters, added));
                AddMissingProcessMetrics(meters.CreateApiMeter());
            }
        );
    }

    /// <summary>
    /// Removes the empty braces that the exporter writes after a name without labels. Prometheus accepts them, but
    /// scripts and <c>etcdctl check datascale</c> expect a name and a number.
    /// </summary>
    public static async Task RemoveEmptyLabelsAsync(HttpContext http, RequestDelegate next)
    {
        var body = http.Response.Body;
        using var page = new MemoryStream();
        http.Request.Headers.AcceptEncoding = default;
        http.Response.Body = page;
        try
        {
            await next(http);
        }
        finally
        {
            http.Response.Body = body;
        }

        http.Response.ContentLength = null;
        await http.Response.WriteAsync(
            Encoding.UTF8.GetString(page.ToArray()).Replace("{} ", " ", StringComparison.Ordinal)
        );
    }

    private static MetricStreamConfiguration? View(Instrument instrument, IMeterFactory meters, Meter[] added)
    {
        if (ProcessNames.TryGetValue(instrument.Name, out var name))
        {
            return new MetricStreamConfiguration { Name = name, CardinalityLimit = 1 };
        }

        // Several hosts may share a process, and each exports only its own meters and those among its services.
        if (instrument.Meter.Scope != meters && !added.Contains(instrument.Meter))
        {
            return MetricStreamConfiguration.Drop;
        }

        return new MetricStreamConfiguration
        {
            CardinalityLimit = instrument.IsObservable ? MaxGaugeSeries : MaxRequestSeries,
        };
    }

    /// <summary>Adds three process metrics that dashboards expect and OpenTelemetry does not provide.</summary>
    private static void AddMissingProcessMetrics(Meter meter)
    {
        meter.CreateObservableCounter(
            "process_cpu_seconds_total",
            () => Environment.CpuUsage.TotalTime.TotalSeconds,
            description: "Processor time used."
        );
        meter.Gauge("process_start_time_seconds", "Start of the process, in Unix time.", () =>
        {
            using var process = Process.GetCurrentProcess();
            return new DateTimeOffset(process.StartTime).ToUnixTimeMilliseconds() / 1e3;
        });
        if (OperatingSystem.IsLinux())
        {
            meter.Gauge("process_max_fds", "Limit of open files and sockets.", () => ConnectionLimit.MaxOpenFiles);
        }
    }
}
