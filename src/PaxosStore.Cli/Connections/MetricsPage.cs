using System.Globalization;
using System.Text.RegularExpressions;
using PaxosStore.Client;

namespace PaxosStore.Cli.Connections;

/// <summary>The samples of one member's <c>/metrics</c> page.</summary>
internal sealed partial class MetricsPage
{
    private readonly ILookup<string, (string Labels, double Value)> _samples;

    /// <param name="text">Prometheus's text format.</param>
    internal MetricsPage(string text) =>
        _samples = SampleRegex()
            .Matches(text)
            .ToLookup(
                match => match.Groups["name"].Value,
                match => (match.Groups["labels"].Value, ParseNumber(match.Groups["value"].Value))
            );

    /// <summary>Gets PaxosStore's version, or etcd's with the prefix <c>etcd-</c>; null if it is unknown.</summary>
    internal string? Version
    {
        get
        {
            var isPaxosStore = _samples.Contains("paxosstore_disk_full");
            var version = isPaxosStore
                ? GetLabel("paxosstore_build_info", "version")
                : GetLabel("etcd_server_version", "server_version");
            return isPaxosStore || version is null ? version : $"etcd-{version}";
        }
    }

    /// <summary>Gets the last slot that the member has applied, also before it has met a quorum.</summary>
    internal long? AppliedSlot => (long?)this["paxosstore_applied_slot"];

    /// <summary>Gets the value of a metric that has one sample; null if the page lacks the metric.</summary>
    internal double? this[string name] => _samples[name].Select(sample => (double?)sample.Value).FirstOrDefault();

    internal static async Task<MetricsPage> ReadAsync(PaxosStoreClient member, CancellationToken cancellation) =>
        new(await member.Maintenance.GetMetricsAsync(cancellation));

    /// <summary>Returns the samples of a metric, each with the value of one label.</summary>
    internal IEnumerable<(string Label, double Value)> GetSeries(string name, string label) =>
        from sample in _samples[name]
        from match in LabelRegex().Matches(sample.Labels)
        where match.Groups["name"].Value == label
        select (match.Groups["value"].Value, sample.Value);

    internal string? GetLabel(string name, string label) => GetSeries(name, label).FirstOrDefault().Label;

    /// <summary>Returns whether another member answers this member's pings; null if the page does not say.</summary>
    internal bool? Reaches(ulong memberId) =>
        GetSeries("etcd_network_active_peers", "Remote")
            .Where(sample => sample.Label == $"{memberId:x}")
            .Select(sample => (bool?)(sample.Value > 0))
            .FirstOrDefault();

    internal static double ParseNumber(string text)
    {
        if (text == "+Inf")
        {
            return double.PositiveInfinity;
        }

        return double.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : double.NaN;
    }

    [GeneratedRegex(@"^(?<name>[\w:]+)(\{(?<labels>.*)\})? (?<value>\S+)", RegexOptions.Multiline)]
    private static partial Regex SampleRegex();

    [GeneratedRegex("""(?<name>\w+)="(?<value>(\\.|[^"\\])*)["]""")]
    private static partial Regex LabelRegex();
}
