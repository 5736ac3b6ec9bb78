using System.Text;
using PaxosStore.Testing.Differential;

namespace PaxosStore.Tools.Differential;

/// <summary>Aggregates the reports of a campaign.</summary>
internal sealed class Tally
{
    private readonly SortedDictionary<(string Service, string Transport), int> _services = [];
    private readonly SortedDictionary<string, int> _exceptions = [];
    private readonly List<string> _crashes = [];
    private long _events;

    public int Operations { get; private set; }

    public int Differences { get; private set; }

    public void Add(string kind, Report report)
    {
        Operations += report.Operations;
        Differences += report.Differences.Count;
        _events += report.Events;
        var transport = kind is "grpc" or "auth" ? "gRPC" : "JSON";
        foreach (var (service, count) in report.Services)
        {
            _services[(service, transport)] = _services.GetValueOrDefault((service, transport)) + count;
        }

        foreach (var (exception, count) in report.Exceptions)
        {
            _exceptions[exception] = _exceptions.GetValueOrDefault(exception) + count;
        }

        if (report.ReferenceLost is { } lost)
        {
            _crashes.Add(lost);
        }
    }

    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(
            $"{Operations} operations, {_events} event comparisons, {Differences} differences, etcd lost "
                + $"{_crashes.Count} times"
        );
        text.AppendLine($"  {"operations", -14}{"gRPC", 8}{"JSON", 8}");
        foreach (var service in _services.Keys.Select(k => k.Service).Distinct())
        {
            text.AppendLine(
                "  "
                    + $"{service, -14}{_services.GetValueOrDefault((service, "gRPC")), 8}"
                    + $"{_services.GetValueOrDefault((service, "JSON")), 8}"
            );
        }

        text.AppendLine("  known differences, and how often each was applied");
        foreach (var (name, count) in _exceptions)
        {
            text.AppendLine($"  {count, 8}  {name}");
        }

        foreach (var crash in _crashes)
        {
            text.AppendLine($"  etcd was lost at {crash}");
        }

        return text.ToString();
    }
}
