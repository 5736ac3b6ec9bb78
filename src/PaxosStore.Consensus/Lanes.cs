namespace PaxosStore.Consensus;

/// <summary>
/// Assigns each message to one of the two lanes of a link. Ordered messages carry data or refer to data sent before
/// them, and should not overtake any earlier message. All others are small, and should overtake data. A link that
/// breaks these rules causes needless resends and elections, but never affects safety.
/// </summary>
public static class Lanes
{
    /// <summary>Returns whether a message travels in the ordered lane.</summary>
    public static bool IsOrdered(Message message) => GetOrderedReceiver(message) is not null;

    /// <summary>
    /// Returns the role that receives an ordered message from a peer, or null for any other message. A link's data
    /// queue carries no address, so a message can be ordered only if it always goes to the same role.
    /// </summary>
    public static Role? GetOrderedReceiver(Message message) =>
        message switch
        {
            Accept or Ping { IsOrdered: true } => Role.Acceptor,
            Promise or Propose or ProposeQuery or Pong { IsOrdered: true, ReplyTo: Role.Proposer } => Role.Proposer,
            ChosenUpTo or Entries or SnapshotPiece or Pong { IsOrdered: true } => Role.Learner,
            DataMessage => Role.Facade,
            _ => null,
        };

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
