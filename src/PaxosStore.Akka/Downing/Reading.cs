namespace PaxosStore.AkkaNet.Downing;

/// <summary>The contents of the store at one revision.</summary>
/// <param name="SentAt">The reader's clock before it sent the read. The contents are no older than that.</param>
/// <param name="Roster">The roster.</param>
/// <param name="Answers">The answers to its roll call, if the reader has asked for them.</param>
/// <param name="Sessions">The nodes that have a session, by their names.</param>
internal sealed record Reading(
    TimeSpan SentAt,
    Roster Roster,
    IReadOnlyList<Answer> Answers,
    IReadOnlyDictionary<string, SessionEntry> Sessions
)
{
    /// <summary>Whether the reader embeds a voter of the store. Only a roll call asks.</summary>
    public bool IsVoter { get; init; }
}

/// <summary>What the store says about the session of one node.</summary>
/// <param name="Id">The session's lease.</param>
/// <param name="Label">The node's <see cref="Work.Label"/>; empty until the node is admitted.</param>
internal readonly record struct SessionEntry(long Id, string Label)
{
    /// <summary>Whether the node may take the leases of singletons and shards with this session.</summary>
    public bool IsAdmitted => Label.Length > 0;
}
