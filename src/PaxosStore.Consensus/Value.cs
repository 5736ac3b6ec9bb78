using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The content of one slot: a batch of opaque commands or a new configuration, with the timestamps of its first
/// proposer. A leader that adopts a value in phase 1 proposes it unchanged, so all members see the same timestamps.
/// </summary>
/// <param name="Ballot">
/// The ballot in which the value was first proposed, or <see cref="Ballot.None"/> for a no-op that fills a gap.
/// </param>
/// <param name="Stopwatch">The reading of that ballot's stopwatch; see <see cref="LogClock"/>.</param>
/// <param name="WallClock">The leader's Unix time in milliseconds. The protocol does not use it.</param>
/// <param name="Commands">The batch, in order.</param>
/// <param name="Next">The configuration that takes effect α slots later, or null if there is no change.</param>
public sealed record Value(
    Ballot Ballot,
    TimeSpan Stopwatch,
    long WallClock,
    ImmutableArray<ReadOnlyMemory<byte>> Commands,
    Configuration? Next = null
)
{
    /// <summary>Whether the value is empty. A leader proposes no-ops to fill gaps and as its first value.</summary>
    public bool IsNoOp => Commands.IsEmpty && Next is null;

    /// <summary>Gets the approximate size in bytes, which counts toward the window and batch limits.</summary>
    public int Size { get; } =
        64 + Commands.Sum(c => c.Length + 8) + (Next?.Members.Sum(m => 32 + m.Address.Length) ?? 0);

    /// <inheritdoc/>
    public bool Equals(Value? other)
    {
        if (ReferenceEquals(this, other))
        {
            return true;
        }

        if (other is null)
        {
            return false;
        }

        var sameStamps = Ballot == other.Ballot && Stopwatch == other.Stopwatch && WallClock == other.WallClock;
        if (!sameStamps || Commands.Length != other.Commands.Length || !Equals(Next, other.Next))
        {
            return false;
        }

        for (var i = 0; i < Commands.Length; i++)
        {
            if (!Commands[i].Span.SequenceEqual(other.Commands[i].Span))
            {
                return false;
            }
        }

        return true;
    }

    /// <inheritdoc/>
    public override int GetHashCode() => unchecked((int)(Ballot.Round * 397) ^ (int)Stopwatch.Ticks ^ Commands.Length);

    /// <inheritdoc/>
    public override string ToString() =>
        Next switch
        {
            null when IsNoOp => $"NoOp@{Ballot.Round}",
            null => $"Commands({Commands.Length})@{Ballot.Round}",
            _ => $"{Next}@{Ballot.Round}",
        };
}
