using System.Diagnostics;

namespace PaxosStore.Testing.History;

/// <summary>Collects operations from all clients under one monotonic clock.</summary>
public sealed class HistoryRecorder
{
    private readonly Lock _gate = new();
    private readonly List<Operation> _operations = [];
    private readonly List<SessionOperation> _sessions = [];
    private int _acknowledged;

    /// <summary>Gets the current time, in nanoseconds, on the clock that all operations share.</summary>
    public static long Now => (long)(Stopwatch.GetTimestamp() * (1e9 / Stopwatch.Frequency));

    /// <summary>Gets the number of acknowledged operations so far.</summary>
    public int Acknowledged => Volatile.Read(ref _acknowledged);

    /// <summary>Adds a finished operation. Drops unanswered reads, because they prove nothing.</summary>
    public void Add(Operation operation)
    {
        if (operation.Reads && operation.Outcome != Outcome.Ok)
        {
            return;
        }

        lock (_gate)
        {
            _operations.Add(operation with { Id = _operations.Count });
        }

        if (operation.Outcome == Outcome.Ok)
        {
            Interlocked.Increment(ref _acknowledged);
        }
    }

    /// <summary>Adds a finished operation on a session or lock.</summary>
    public void Add(SessionOperation operation)
    {
        lock (_gate)
        {
            _sessions.Add(operation);
        }
    }

    /// <summary>Returns all operations on sessions and locks so far.</summary>
    public IReadOnlyList<SessionOperation> SessionSnapshot()
    {
        lock (_gate)
        {
            return [.. _sessions];
        }
    }

    /// <summary>Returns all operations on keys and leases so far.</summary>
    public IReadOnlyList<Operation> Snapshot()
    {
        lock (_gate)
        {
            return [.. _operations];
        }
    }

    /// <summary>Writes one JSON object per line.</summary>
    public void Save(string path) => HistoryFile.Save(path, Snapshot());
}
