namespace PaxosStore.Consensus;

/// <summary>
/// Assigns each message to one of the two lanes of a link. Ordered messages carry data or refer to data sent before
/// them, and should not overtake any earlier message. All others are small, and should overtake data. A link that
/// breaks these rules causes needless resends and elections, but never affects safety.
/// </summary>
public static class Lanes
{
    /// <summary>Returns whether a message travels in the ordered lane.</summary>
    public static bool IsOrdered(Message message) =>
        message
            is Accept
                or ChosenUpTo
                or Promise
                or Entries
                or SnapshotPiece
                or DataMessage
                or Propose
                or ProposeQuery
                or Ping { IsOrdered: true }
                or Pong { IsOrdered: true };

    /// <summary>Returns the approximate size in bytes of the values, commands or snapshot data in a message.</summary>
    public static int GetDataBytes(Message message) =>
        message switch
        {
            Accept m => m.Values.Aggregate(0, static (sum, value) => sum + value.Size),
            Promise m => m.Entries.Aggregate(0, static (sum, entry) => sum + entry.Value.Size),
            Entries m => m.Values.Aggregate(0, static (sum, value) => sum + value.Size),
            SnapshotPiece m => m.Data.Length,
            DataMessage m => m.Data.Length,
            Propose m => m.Commands.Aggregate(0, static (sum, command) => sum + command.Length),
            _ => 0,
        };
}

/// <summary>A message of the host that carries data, and so travels in the ordered lane.</summary>
/// <param name="Data">The data.</param>
public abstract record DataMessage(ReadOnlyMemory<byte> Data) : Message;
