using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The content of one slot: a batch of opaque commands or a new configuration, with the timestamps of its first
/// proposer. A leader that adopts a value in phase 1 proposes it unchanged, so all nodes see the same timestamps.
/// </summary>
/// <param name="Round">The round in which the value was first proposed.</param>
/// <param name="LogTime">
/// The first proposer's log time. Values adopted from different leaders may be out of order, so the state machine uses
/// the highest time so far.
/// </param>
/// <param name="WallClock">The leader's Unix time in milliseconds. The protocol does not use it.</param>
/// <param name="Commands">The batch, in order.</param>
/// <param name="Next">The configuration that takes effect α slots later, or null if there is no change.</param>
public sealed record Value(
    long Round,
    TimeSpan LogTime,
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

        var sameStamps = Round == other.Round && LogTime == other.LogTime && WallClock == other.WallClock;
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
    public override int GetHashCode() => unchecked((int)(Round * 397) ^ (int)LogTime.Ticks ^ Commands.Length);

    /// <inheritdoc/>
    public override string ToString() =>
        Next switch
        {
            null when IsNoOp => $"NoOp@{Round}",
            null => $"Commands({Commands.Length})@{Round}",
            _ => $"{Next}@{Round}",
        };
}
