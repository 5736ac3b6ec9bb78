namespace PaxosStore.Testing.Judges;

/// <summary>A judge's verdict: the violations in words, or none.</summary>
public sealed record Verdict(IReadOnlyList<string> Violations)
{
    /// <summary>A verdict without violations.</summary>
    public static Verdict Clean { get; } = new([]);

    /// <summary>Whether the judge found no violation.</summary>
    public bool IsClean => Violations.Count == 0;

    /// <summary>The first violations, one per line.</summary>
    public override string ToString() =>
        IsClean ? "clean" : $"{Violations.Count} violation(s):\n" + string.Join('\n', Violations.Take(20));
}
