using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The commands of a leader that wait for their slot. A client that was just answered is likely to ask again at once,
/// and a slot costs every node a flush whatever it carries. So the next slot waits a moment for as many commands as
/// were just answered. A lone client never waits.
/// </summary>
internal sealed class CommandQueue(PaxosOptions options)
{
    // Invariant: bounded by QueueCommands and QueueBytes.
    private readonly Queue<ReadOnlyMemory<byte>> _waiting = new();
    private int _bytes;

    // The next batch is complete once so many commands wait, or at that time.
    private int _complete;
    private TimeSpan _completeAt;

    public int Count => _waiting.Count;

    /// <summary>Whether enough commands wait to be proposed whatever is in flight.</summary>
    public bool HasFullBatch => _bytes >= options.BatchBytes;

    /// <summary>
    /// When the waiting commands stop waiting for others; null when none wait or no others are expected.
    /// </summary>
    public TimeSpan? GathersUntil(TimeSpan now) =>
        _waiting.Count > 0 && _waiting.Count < _complete && now < _completeAt ? _completeAt : null;

    /// <summary>Takes all commands or none; returns false when the queue has no room for them.</summary>
    public bool TryAdd(ImmutableArray<ReadOnlyMemory<byte>> commands)
    {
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
        return true;
    }

    /// <summary>Nothing is in flight any more. The last slots answered that many commands and took that long.</summary>
    public void Answered(int commands, TimeSpan took, TimeSpan now)
    {
        _complete = _waiting.Count + commands;
        _completeAt = now + TimeSpan.FromTicks(Math.Min(took.Ticks / 2, options.Gathering.Ticks));
    }

    /// <summary>The next batch; empty when nothing waits.</summary>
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
        _complete = 0;
        return commands.ToImmutable();
    }
}
