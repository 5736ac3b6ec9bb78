namespace PaxosStore.Kv.Primitives;

/// <summary>
/// Counts the work of one command. A unit is one live record visited, so all members count the same. A command checks
/// the budget between its operations and before it writes, so a single operation always completes.
/// </summary>
/// <remarks>
/// These constants affect command results, so changing them requires a new <c>FeatureLevel</c>.
/// </remarks>
internal sealed class WorkBudget
{
    public const long MaxUnits = 1 << 20;

    /// <summary>The records that the reads of one command may return. Every member builds that result.</summary>
    public const int MaxResultRecords = 100_000;

    private const int BytesPerUnit = 64;
    private const int UnitsPerChange = 32;

    private long _limit = MaxUnits;

    public long Spent { get; private set; }

    public bool IsExhausted => Spent > _limit;

    /// <summary>The work of all commands since this node loaded the state. Only differences are replicated.</summary>
    public long Total { get; private set; }

    public void Charge(long units)
    {
        Spent += units;
        Total += units;
    }

    public void ChargeBytes(long bytes) => Charge(bytes / BytesPerUnit);

    /// <summary>Counts work that cannot reject its command. It still delays the commands after it.</summary>
    public void Record(long units) => Total += units;

    /// <inheritdoc cref="Record"/>
    public void RecordBytes(long bytes) => Record(bytes / BytesPerUnit);

    /// <summary>Raises the limit for a stored record that the command changes, so that large deletes fit.</summary>
    public void AllowChange(long bytes) => _limit += UnitsPerChange + (bytes / BytesPerUnit);

    public void Reset()
    {
        Spent = 0;
        _limit = MaxUnits;
    }
}
