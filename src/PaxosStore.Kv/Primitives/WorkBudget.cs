using System.Diagnostics.CodeAnalysis;

namespace PaxosStore.Kv.Primitives;

/// <summary>
/// Counts the work of one command. A unit is one live record visited, so all members count the same. A command checks
/// the budget between its operations and before it writes, so a single operation always completes.
/// </summary>
internal sealed class WorkBudget
{
    private long _limit = Costs.MaxCommandUnits;
    private long _maxWrittenBytes = long.MaxValue;
    private long _stagedBytes;

    public long Spent { get; private set; }

    public bool IsExhausted => Spent > _limit;

    /// <summary>
    /// The work of all commands since this member loaded the state. Members load at different times, so only the
    /// difference between two readings is equal on all of them.
    /// </summary>
    public long Total { get; private set; }

    public void Charge(long units)
    {
        Spent += units;
        Total += units;
    }

    public void ChargeBytes(long bytes) => Charge(bytes / Costs.BytesPerUnit);

    /// <summary>Counts work that cannot reject its command. It still delays the commands after it.</summary>
    public void Record(long units) => Total += units;

    /// <inheritdoc cref="Record"/>
    public void RecordBytes(long bytes) => Record(bytes / Costs.BytesPerUnit);

    /// <summary>Raises the limit for a stored record that the command changes, so that large deletes fit.</summary>
    public void AllowChange(long bytes) => _limit += Costs.AllowedUnitsPerChange + (bytes / Costs.BytesPerUnit);

    /// <summary>Counts a record that an edit keeps in memory until it commits.</summary>
    /// <exception cref="WriteLimitException">The command has staged more than it may write.</exception>
    public void Stage(long bytes)
    {
        _stagedBytes += bytes;
        if (_stagedBytes > _maxWrittenBytes)
        {
            throw new WriteLimitException();
        }
    }

    /// <summary>Starts a command that may write so many bytes.</summary>
    public void Reset(long maxWrittenBytes)
    {
        Spent = 0;
        _limit = Costs.MaxCommandUnits;
        _stagedBytes = 0;
        _maxWrittenBytes = maxWrittenBytes;
    }

    /// <summary>Ends a command. Lease expiry, which follows, has no limit.</summary>
    public void EndCommand() => _maxWrittenBytes = long.MaxValue;
}

/// <summary>Unwinds a command that writes more than one command may. The state machine then rolls it back.</summary>
[SuppressMessage("Design", "CA1064", Justification = "It never leaves the state machine.")]
internal sealed class WriteLimitException : Exception;
