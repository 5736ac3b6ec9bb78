using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv;

/// <summary>The commands of one log entry, as the learner delivers them in slot order.</summary>
/// <param name="Slot">The log position. Slots are consecutive and start at 1.</param>
/// <param name="Term">Round of the ballot under which the entry was first proposed.</param>
/// <param name="LogTime">The elapsed time measured by successive leaders. A decrease is ignored.</param>
/// <param name="WallClockUnixMs">The leader's wall clock, the time of this batch's revisions.</param>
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
            : string.Join(", ", Commands.CountBy(GetKind).Select(kind => $"{kind.Value} {kind.Key}"));

    private static string GetKind(ReadOnlyMemory<byte> command)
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
/// <param name="ClientId">The ID of the client session.</param>
/// <param name="RequestNumber">The request number within the session.</param>
/// <param name="Result">The reply.</param>
/// <param name="Repeat">Whether the command is a duplicate, whose result comes from the session's cache.</param>
public readonly record struct AppliedCommand(ulong ClientId, long RequestNumber, KvResult Result, bool Repeat)
{
    /// <summary>
    /// Whether the command did not run, because the batch had no budget left for its caller. The session does not
    /// remember it, so its sender may send it again under the same number.
    /// </summary>
    public bool IsDeferred { get; init; }

    /// <summary>The time that the command took on this member, or null if it did not run.</summary>
    public CommandTime? Time { get; init; }
}

/// <summary>The measured time of one command. It differs between members, and no state depends on it.</summary>
/// <param name="Caller">The <see cref="KvCommand.GetCallerName"/>.</param>
/// <param name="Kind">The class of the command.</param>
/// <param name="Time">The time by <see cref="KvStateMachine.Clock"/>.</param>
public readonly record struct CommandTime(string Caller, Type Kind, TimeSpan Time);

/// <summary>A command with the metadata for exactly-once execution.</summary>
/// <param name="ClientId">Client session.</param>
/// <param name="RequestNumber">The unique request number within the session.</param>
/// <param name="AcknowledgedBelow">The lowest request number that the client may still retry.</param>
/// <param name="Command">The command.</param>
public sealed record CommandEnvelope(ulong ClientId, long RequestNumber, long AcknowledgedBelow, KvCommand Command);
