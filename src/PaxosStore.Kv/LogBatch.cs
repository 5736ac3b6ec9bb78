using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv;

/// <summary>The commands of one log entry, as the learner delivers them in slot order.</summary>
/// <param name="Slot">Position in the log. The first is 1, and none is left out.</param>
/// <param name="Term">Round of the ballot under which the entry was first proposed.</param>
/// <param name="LogTime">Elapsed time as the leaders counted it. A step back counts as standing still.</param>
/// <param name="WallClockUnixMs">
/// The leader's wall clock, only shown to people. A step back counts as standing still.
/// </param>
/// <param name="Commands">
/// The commands, encoded by <see cref="CommandCodec.Encode(ulong, long, long, KvCommand)"/>; none in a no-op.
/// </param>
public readonly record struct LogBatch(
    long Slot,
    ulong Term,
    TimeSpan LogTime,
    long WallClockUnixMs,
    IReadOnlyList<ReadOnlyMemory<byte>> Commands
)
{
    /// <summary>Counts the commands by kind, for operators. Shows no keys or values.</summary>
    public string Describe() =>
        Commands.Count == 0
            ? "no command"
            : string.Join(", ", Commands.CountBy(KindOf).Select(kind => $"{kind.Value} {kind.Key}"));

    private static string KindOf(ReadOnlyMemory<byte> command)
    {
        try
        {
            return CommandCodec.Decode(command).Command.GetType().Name;
        }
        catch (FormatException)
        {
            return "undecodable";
        }
    }
}

/// <summary>The result of one command of a batch.</summary>
/// <param name="ClientId">Client session it came from.</param>
/// <param name="RequestNumber">Its number in that session.</param>
/// <param name="Result">Its reply.</param>
/// <param name="Repeat">
/// True when the command had been applied before, and the reply comes from the memory of the client session.
/// </param>
public readonly record struct AppliedCommand(ulong ClientId, long RequestNumber, KvResult Result, bool Repeat);

/// <summary>A command with the numbers that make it happen exactly once.</summary>
/// <param name="ClientId">Client session.</param>
/// <param name="RequestNumber">Number in the session, never used for another command.</param>
/// <param name="AcknowledgedBelow">The client will not ask again for requests below this number.</param>
/// <param name="Command">The command.</param>
public sealed record CommandEnvelope(ulong ClientId, long RequestNumber, long AcknowledgedBelow, KvCommand Command);
