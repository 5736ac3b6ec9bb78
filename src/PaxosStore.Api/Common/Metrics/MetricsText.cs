using System.Globalization;
using System.Text;

namespace PaxosStore.Api.Common;

/// <summary>The metrics that an API adds to the node's metrics page.</summary>
internal interface IApiMetrics
{
    void Write(MetricsText text);
}

/// <summary>Writes Prometheus' text format.</summary>
internal sealed class MetricsText
{
    /// <summary>Media type of the format.</summary>
    internal const string ContentType = "text/plain; version=0.0.4; charset=utf-8";

    private readonly StringBuilder _text = new();

    internal void Gauge(string name, string help, double value, string labels = "")
    {
        Head(name, help, "gauge");
        Sample(name, labels, value);
    }

    internal void Counter(string name, string help, double value)
    {
        Head(name, help, "counter");
        Sample(name, "", value);
    }

    /// <summary>Writes the name, help text and type of the samples that follow.</summary>
    internal void Head(string name, string help, string type) => _text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {help}\n# TYPE {name} {type}\n");

    /// <summary>Writes one value. <paramref name="labels"/> go between the braces as they are.</summary>
    internal void Sample(string name, string labels, double value) =>
        _text.Append(CultureInfo.InvariantCulture, $"{name}{(labels.Length == 0 ? "" : $"{{{labels}}}")} {Text(value)}\n");

    /// <summary>Writes the samples of a histogram.</summary>
    internal void Samples(string name, string labels, Histogram histogram)
    {
        var (prefix, counts) = (labels.Length == 0 ? "" : labels + ",", histogram.Cumulative());
        for (var i = 0; i < counts.Length; i++)
        {
            Sample(name + "_bucket", $"{prefix}le=\"{Text(i < histogram.Bounds.Count ? histogram.Bounds[i] : double.PositiveInfinity)}\"", counts[i]);
        }

        Sample(name + "_sum", labels, histogram.Sum);
        Sample(name + "_count", labels, counts[^1]);
    }

    public override string ToString() => _text.ToString();

    private static string Text(double value) => double.IsPositiveInfinity(value) ? "+Inf" : value.ToString("R", CultureInfo.InvariantCulture);
}
