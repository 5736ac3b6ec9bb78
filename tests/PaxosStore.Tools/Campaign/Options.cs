using PaxosStore.Testing;

namespace PaxosStore.Tools.Campaign;

/// <summary>The options of black-box runs. Null selects the default of the command.</summary>
internal sealed record Options
{
    public int? Seed { get; init; }

    public int? Runs { get; init; }

    public TimeSpan? Time { get; init; }

    public string? Plan { get; init; }

    public JournalChoice? Journal { get; init; }

    public bool IsAkka { get; init; }

    public string? Name { get; init; }

    public bool Keep { get; init; }
}
