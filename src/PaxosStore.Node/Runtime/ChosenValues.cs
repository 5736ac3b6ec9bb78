using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Runtime;

/// <summary>Connects the log to the state machine.</summary>
internal static class ChosenValues
{
    /// <summary>Converts a chosen value to the input of the state machine.</summary>
    public static LogBatch ToBatch(this ChosenValue chosen)
    {
        var value = chosen.Value;
        return new LogBatch(
            chosen.Slot.Number,
            (ulong)value.Ballot.Round,
            chosen.LogTime,
            value.WallClock,
            value.Commands
        );
    }
}
