using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>
/// Writes the metrics in Prometheus's text format. OpenTelemetry's own exporter exists only as a prerelease, and an
/// embedded member must not force one on its application.
/// </summary>
[ExportModes(ExportModes.Pull)]
internal sealed class TextMetricsPage : BaseExporter<Metric>, IPullMetricExporter
{
    private readonly Lock _gate = new();
    private readonly StringBuilder _page = new();

    /// <inheritdoc/>
    public Func<int, bool>? Collect { get; set; }

    /// <summary>Ends the pipeline of the page's GET requests.</summary>
    public void Serve(IApplicationBuilder pipeline)
    {
        // Nothing is recorded until the provider exists.
        pipeline.ApplicationServices.GetRequiredService<MeterProvider>();
        pipeline.Run(http =>
        {
            http.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
            return http.Response.WriteAsync(Render());
        });
    }

    /// <inheritdoc/>
    public override ExportResult Export(in Batch<Metric> batch)
    {
        List<Metric> metrics = [.. batch];
        foreach (var metric in metrics.OrderBy(metric => metric.Name, StringComparer.Ordinal))
        {
            Write(metric);
        }

        return ExportResult.Success;
    }

    private static string Format(object? value) =>
        value is double.PositiveInfinity ? "+Inf" : Convert.ToString(value, CultureInfo.InvariantCulture)!;

    private static string Label(string name, object? value)
    {
        var text = new StringBuilder(Format(value)).Replace(@"\", @"\\").Replace("\"", "\\\"").Replace("\n", @"\n");
        return $"{name}=\"{text}\"";
    }

    /// <summary>Returns the page.</summary>
    public string Render()
    {
        lock (_gate)
        {
            _page.Clear();
            return Collect!(Timeout.Infinite)
                ? _page.ToString()
                : throw new InvalidOperationException("The metrics could not be collected.");
        }
    }

    private void Write(Metric metric)
    {
        var type = metric.MetricType switch
        {
            MetricType.Histogram => "histogram",
            MetricType.LongSum or MetricType.DoubleSum => "counter",
            _ => "gauge",
        };
        _page.Append(CultureInfo.InvariantCulture, $"# TYPE {metric.Name} {type}\n");
        _page.Append(CultureInfo.InvariantCulture, $"# HELP {metric.Name} {metric.Description}\n");
        foreach (ref readonly var point in metric.GetMetricPoints())
        {
            List<string> labels = [];
            foreach (var (name, value) in point.Tags)
            {
                labels.Add(Label(name, value));
            }

            if (metric.MetricType == MetricType.Histogram)
            {
                WriteHistogram(metric.Name, labels, point);
                continue;
            }

            var sample = metric.MetricType switch
            {
                MetricType.LongGauge => point.GetGaugeLastValueLong(),
                MetricType.DoubleGauge => point.GetGaugeLastValueDouble(),
                MetricType.LongSum or MetricType.LongSumNonMonotonic => point.GetSumLong(),
                _ => point.GetSumDouble(),
            };
            WriteSample(metric.Name, labels, sample);
        }
    }

    private void WriteHistogram(string name, List<string> labels, in MetricPoint point)
    {
        var count = 0L;
        foreach (var bucket in point.GetHistogramBuckets())
        {
            count += bucket.BucketCount;
            WriteSample($"{name}_bucket", [.. labels, Label("le", bucket.ExplicitBound)], count);
        }

        WriteSample($"{name}_sum", labels, point.GetHistogramSum());
        WriteSample($"{name}_count", labels, count);
    }

    private void WriteSample(string name, List<string> labels, double value)
    {
        var series = labels.Count == 0 ? name : $"{name}{{{string.Join(',', labels)}}}";
        _page.Append(CultureInfo.InvariantCulture, $"{series} {Format(value)}\n");
    }
}
