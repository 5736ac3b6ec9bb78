using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Batches the commands that a leader has not proposed yet. Every slot costs each member an fsync, and a client that
/// has just received a reply often sends its next request immediately. The queue therefore waits briefly for as many
/// commands as have just completed. A single client is never delayed.
/// </summary>
internal sealed class CommandQueue(PaxosOptions options)
{
    // The leader remembers this many batches of each member, so that it can answer whether a batch has arrived
    // (HasReceived). A member has fewer in flight. If one is forgotten anyway, the member only sends it again.
    private const int RememberedBatches = 16;

    private readonly Dictionary<MemberId, Queue<long>> _recentBatches = [];

    // Invariant: bounded by QueueCommands and QueueBytes.
    private readonly Queue<ReadOnlyMemory<byte>> _waiting = new();
    private int _bytes;

    // The next batch is ready when the queue reaches this count or this deadline passes.
    private int _targetCount;
    private TimeSpan _deadline;

    public int Count => _waiting.Count;

    /// <summary>Whether the batch is large enough to propose without waiting for the slots in flight.</summary>
    public bool HasFullBatch => _bytes >= options.BatchBytes;

    /// <summary>Returns the deadline of the current batch, or null if it is not waiting for more commands.</summary>
    public TimeSpan? GetBatchDeadline(TimeSpan now) =>
        _waiting.Count > 0 && _waiting.Count < _targetCount && now < _deadline ? _deadline : null;

    /// <summary>Adds all of the commands, or adds none and returns false if they do not fit.</summary>
    public bool TryAdd(MemberId from, Propose batch)
    {
        var commands = batch.Commands;
        var bytes = commands.Sum(c => c.Length);
        if (
            _waiting.Count + commands.Length > options.QueueCommands
            || (_bytes + bytes > options.QueueBytes && _waiting.Count > 0)
        )
        {
            return false;
        }

        foreach (var command in commands)
        {
            _waiting.Enqueue(command);
        }

        _bytes += bytes;
        Remember(from, batch.Batch);
        return true;
    }

    /// <summary>Returns whether one of a member's recent batches was added.</summary>
    public bool HasReceived(MemberId from, long batch) =>
        _recentBatches.TryGetValue(from, out var batches) && batches.Contains(batch);

    /// <summary>Sets the next batch's target size and deadline after the last slots in flight were chosen.</summary>
    public void OnAnswered(int commands, TimeSpan latency, TimeSpan now)
    {
        _targetCount = _waiting.Count + commands;
        _deadline = now + TimeSpan.FromTicks(Math.Min(latency.Ticks / 2, options.MaxBatchDelay.Ticks));
    }

    /// <summary>Removes and returns the next batch, which may be empty.</summary>
    public ImmutableArray<ReadOnlyMemory<byte>> Take()
    {
        var commands = ImmutableArray.CreateBuilder<ReadOnlyMemory<byte>>();
        var bytes = 0;
        while (_waiting.TryPeek(out var command) && (bytes == 0 || bytes + command.Length <= options.MaxBatchBytes))
        {
            commands.Add(_waiting.Dequeue());
            bytes += command.Length;
        }

        _bytes -= bytes;
        _targetCount = 0;
        return commands.ToImmutable();
    }

    private void Remember(MemberId from, long batch)
    {
        if (!_recentBatches.TryGetValue(from, out var batches))
        {
            _recentBatches[from] = batches = new Queue<long>();
        }

        if (batches.Count == RememberedBatches)
        {
            batches.Dequeue();
        }

        batches.Enqueue(batch);
    }
}
