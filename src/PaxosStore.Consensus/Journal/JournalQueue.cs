using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Queues journal records and the messages that must wait until those records are durable. Only one write is in
/// progress at a time, and records added meanwhile share the next write (group commit).
/// </summary>
internal sealed class JournalQueue(SafetyRules rules)
{
    // The size at which a journal write takes no more records, because a SQL journal limits the size of a statement.
    private const int MaxWriteBytes = 2 << 20;

    private readonly Queue<JournalRecord> _records = new();
    private readonly Queue<(long After, Outgoing Message)> _messages = new();

    // Record counts since startup. Invariant: _durable ≤ _added.
    private long _added;
    private long _durable;
    private ImmutableArray<JournalRecord> _inProgress = [];

    /// <summary>
    /// Approximate size in bytes of the records that are not durable and of the messages that wait for them.
    /// </summary>
    public long Bytes { get; private set; }

    /// <summary>The part of <see cref="Bytes"/> that consists of values fetched from peers.</summary>
    public long FetchedBytes { get; private set; }

    /// <summary>The number of <see cref="BaseRecord"/>s that are not durable.</summary>
    public int Bases { get; private set; }

    /// <summary>Whether a write is in progress.</summary>
    public bool IsWriting => _inProgress.Length > 0;

    /// <summary>Queues the records of a step and the messages that wait for them.</summary>
    public void Add(List<JournalRecord> records, List<Outgoing> messages)
    {
        foreach (var record in records)
        {
            _records.Enqueue(record);
            Bytes += record.Size;
            FetchedBytes += record is LearnRecord ? record.Size : 0;
            Bases += record is BaseRecord ? 1 : 0;
        }

        _added += records.Count;
        foreach (var message in messages)
        {
            _messages.Enqueue((_added, message));
            Bytes += message.WaitingSize;
        }
    }

    /// <summary>Returns the records of the next write, or an empty array while a write is in progress.</summary>
    public ImmutableArray<JournalRecord> Next()
    {
        if (IsWriting || _records.Count == 0)
        {
            return [];
        }

        var write = ImmutableArray.CreateBuilder<JournalRecord>();
        for (var bytes = 0; bytes < MaxWriteBytes && _records.TryDequeue(out var record); bytes += record.Size)
        {
            write.Add(record);
        }

        return _inProgress = write.ToImmutable();
    }

    /// <summary>Marks the current write as durable and returns its records.</summary>
    public ImmutableArray<JournalRecord> OnWritten()
    {
        var written = _inProgress;
        _inProgress = [];
        _durable += written.Length;
        foreach (var record in written)
        {
            Bytes -= record.Size;
            FetchedBytes -= record is LearnRecord ? record.Size : 0;
            Bases -= record is BaseRecord ? 1 : 0;
        }

        return written;
    }

    /// <summary>Moves the messages whose records are durable to <paramref name="into"/>.</summary>
    public void Release(List<Outgoing> into)
    {
        while (_messages.TryPeek(out var next) && rules.IsDurable(next.After, _durable, _inProgress.Length))
        {
            Bytes -= next.Message.WaitingSize;
            into.Add(_messages.Dequeue().Message);
        }
    }
}
