using System.Globalization;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The command-line options of the benchmark. Null selects the default of the comparison.</summary>
internal sealed record Options
{
    public required string Against { get; init; }

    public required string Profile { get; init; }

    public required int Rounds { get; init; }

    /// <summary>Gets the certificates; or null for plaintext without users.</summary>
    public Security? Security { get; init; }

    public TimeSpan? Duration { get; init; }

    public TimeSpan? WarmUp { get; init; }

    public string? Loads { get; init; }

    public int? Keys { get; init; }

    public int? Objects { get; init; }

    public string? Before { get; init; }

    /// <summary>Gets whether the run compares the journals of the managed build, instead of two systems.</summary>
    public bool ComparesJournals { get; init; }

    public string? Charts { get; init; }

    /// <summary>Parses a positive integer.</summary>
    public static int ParseCount(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
            ? count
            : throw new FormatException($"{text} is not a positive integer");
}
