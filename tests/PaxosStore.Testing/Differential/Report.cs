using System.Text;
using Google.Protobuf;

namespace PaxosStore.Testing.Differential;

/// <summary>The result of a comparison.</summary>
public sealed class Report
{
    private readonly List<string> _differences = [];
    private readonly SortedDictionary<string, int> _services = [];
    private readonly SortedDictionary<string, int> _exceptions = [];
    private readonly SortedDictionary<string, int> _counts = [];

    internal Report(int seed) => Seed = seed;

    /// <summary>Gets the seed that reproduces the requests.</summary>
    public int Seed { get; }

    /// <summary>Gets the number of requests to both servers.</summary>
    public int Operations { get; private set; }

    /// <summary>Gets the number of compared watch events.</summary>
    public long Events { get; internal set; }

    /// <summary>Gets the unintended differences.</summary>
    public IReadOnlyList<string> Differences => _differences;

    /// <summary>Gets the number of requests by service.</summary>
    public IReadOnlyDictionary<string, int> Services => _services;

    /// <summary>Gets the number of times that each intended difference was ignored or avoided, by name.</summary>
    public IReadOnlyDictionary<string, int> Exceptions => _exceptions;

    /// <summary>
    /// Gets the request at which the reference stopped answering, which ended the comparison, or null if it did not.
    /// </summary>
    public string? ReferenceLost { get; private set; }

    private int Step { get; set; }

    internal void Begin(string service, string? what = null)
    {
        Step++;
        Operations++;
        _services[service] = _services.GetValueOrDefault(service) + 1;
        if (what is not null)
        {
            Count(what);
        }
    }

    internal void Count(string what) => _counts[what] = _counts.GetValueOrDefault(what) + 1;

    internal void CountKnownDifference(string exception) =>
        _exceptions[exception] = _exceptions.GetValueOrDefault(exception) + 1;

    internal void SetReferenceLost(string name, object? request, string why) =>
        ReferenceLost = $"seed {Seed}, step {Step}, {name} {Truncate(request?.ToString() ?? "")}: {why}";

    internal void Compare(string name, IMessage? request, IMessage reference, IMessage tested)
    {
        if (!reference.Equals(tested))
        {
            AddDifference(name, request, reference.ToString()!, tested.ToString()!);
        }
    }

    internal void AddDifference(string name, object? request, string reference, string tested) =>
        _differences.Add(
            $"seed {Seed}, step {Step}, {name} {Truncate(request?.ToString() ?? "")}\n    reference: "
                + $"{Truncate(reference)}\n    tested:    {Truncate(tested)}"
        );

    /// <summary>Adds a difference with the requests that led to it.</summary>
    internal void AddDifference(string transcript) => _differences.Add(transcript);

    /// <summary>Formats all counts and differences as readable text.</summary>
    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(
            $"seed {Seed}: {Operations} operations, {Events} event comparisons, {_differences.Count} differences"
        );
        foreach (var (name, count) in _counts)
        {
            text.AppendLine($"  {count, 6} {name}");
        }

        foreach (var (name, count) in _exceptions)
        {
            text.AppendLine($"  {count, 6} known difference: {name}");
        }

        if (ReferenceLost is { } lost)
        {
            text.AppendLine($"the reference stopped answering at {lost}");
        }

        foreach (var difference in _differences)
        {
            text.AppendLine(difference);
        }

        return text.ToString();
    }

    private static string Truncate(string text) => text.Length <= 1500 ? text : text[..1500] + "…";
}
