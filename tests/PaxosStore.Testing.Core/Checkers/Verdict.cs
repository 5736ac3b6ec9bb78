namespace PaxosStore.Testing.Checkers;

/// <summary>The result of a checker: a description of each violation.</summary>
public sealed record Verdict(IReadOnlyList<string> Violations)
{
    /// <summary>Gets a verdict without violations.</summary>
    public static Verdict Clean { get; } = new([]);

    /// <summary>Gets a value indicating whether the checker found no violation.</summary>
    public bool IsClean => Violations.Count == 0;

    /// <summary>Returns the first violations, one per line.</summary>
    public override string ToString() =>
        IsClean ? "clean" : $"{Violations.Count} violation(s):\n" + string.Join('\n', Violations.Take(20));
}
