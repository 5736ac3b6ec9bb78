using System.Collections.Immutable;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>A node's report of which other nodes it can reach. The node repeats it until the roll call ends.</summary>
/// <param name="Node">The node that answers.</param>
/// <param name="Sequence">A number that changes with each repetition, and so shows that the node is alive.</param>
/// <param name="Reached">The nodes that it can reach.</param>
/// <param name="Suspected">The nodes that it can't reach, but still waits for.</param>
/// <param name="Lost">The nodes for which it has waited long enough.</param>
internal sealed record Answer(
    string Node,
    long Sequence,
    ImmutableArray<string> Reached,
    ImmutableArray<string> Suspected,
    ImmutableArray<string> Lost
)
{
    /// <summary>Whether the node embeds a voter of the store.</summary>
    public bool IsVoter { get; init; }

    /// <summary>All nodes that this answer names, including its sender.</summary>
    public IEnumerable<string> Nodes() => [Node, .. Reached, .. Suspected, .. Lost];
}
