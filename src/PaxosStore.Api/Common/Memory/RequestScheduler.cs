using System.Diagnostics.CodeAnalysis;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Common;

/// <summary>
/// Decides on which thread a request reads. A read starts with a small budget of work on the caller's thread. If it
/// needs more, it starts again from the <see cref="FairQueue"/>, and stops when its client leaves.
/// </summary>
internal sealed class RequestScheduler(ConnectionAccount connection, FairQueue largeReads)
{
    private const long SmallReadBytes = 2 << 20;

    private ReadMode _mode;
    private long _work;
    private long _workSinceYield;
    private CancellationToken _disconnected;

    private enum ReadMode
    {
        None,
        Small,
        Large,
    }

    /// <summary>Gets whether a handler or one read of a stream runs.</summary>
    public bool IsReading => _mode != ReadMode.None;

    /// <summary>Gets whether the request must wait for its turn before it reads a view.</summary>
    public bool IsLargeRead => _mode == ReadMode.Large;

    /// <summary>Gets whether the request has written, so that it cannot start again.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>Runs a request's handler, and runs it again as a large read if it needs that before it writes.</summary>
    public async Task<T> RunAsync<T>(RequestAccount account, Func<Task<T>> handler, CancellationToken disconnected)
    {
        try
        {
            BeginRead(ReadMode.Small, account, disconnected);
            return await handler();
        }
        catch (LargeReadException)
        {
            BeginRead(ReadMode.Large, account, disconnected);
            account.EndReply();
            await WaitForTurnAsync(disconnected);
            return await handler();
        }
        finally
        {
            _mode = ReadMode.None;
        }
    }

    /// <summary>Runs one read of a stream, and runs it again as a large read if it needs that.</summary>
    public async ValueTask<T> ReadAsync<TState, T>(
        RequestAccount account,
        TState state,
        Func<TState, IReadBudget, T> read,
        CancellationToken disconnected
    )
    {
        var (outerMode, hasWritten) = (_mode, HasWritten);
        T result;
        try
        {
            BeginRead(ReadMode.Small, account, disconnected);
            result = read(state, account);
        }
        catch (LargeReadException)
        {
            BeginRead(ReadMode.Large, account, disconnected);
            await WaitForTurnAsync(disconnected);
            result = read(state, account);
        }
        finally
        {
            // The read may be one step of a request that has written, such as a lock.
            _mode = outerMode;
            HasWritten = hasWritten && outerMode != ReadMode.None;
        }

        await YieldIfDueAsync();
        return result;
    }

    /// <summary>Continues on a thread of the <see cref="FairQueue"/>.</summary>
    public Task WaitForTurnAsync(CancellationToken disconnected)
    {
        _workSinceYield = SmallReadBytes;
        return largeReads.WaitAsync(connection.Caller, disconnected);
    }

    /// <summary>Waits for the request's turn if it is a large read.</summary>
    public Task WaitIfLargeAsync() => IsLargeRead ? WaitForTurnAsync(_disconnected) : Task.CompletedTask;

    /// <summary>Gives up the thread after much work, because a client can keep a loop from ever waiting.</summary>
    public async ValueTask YieldIfDueAsync()
    {
        if (_workSinceYield >= SmallReadBytes)
        {
            _workSinceYield = 0;
            await Task.Yield();
        }
    }

    /// <summary>Reports a write. The request cannot start again, and a later refusal leaves its outcome open.</summary>
    public void OnWrite() => HasWritten = true;

    /// <summary>Makes the request a large read before work whose cost is not known in advance.</summary>
    public void RequireTurn() => CountWork(SmallReadBytes + 1);

    /// <summary>Counts the bytes that a read has allocated or scanned, and unwinds a small read that has too many.</summary>
    public void CountWork(long bytes)
    {
        if (!IsReading)
        {
            return;
        }

        _work += bytes;
        _workSinceYield += bytes;
        if (_work <= SmallReadBytes)
        {
            return;
        }

        _disconnected.ThrowIfCancellationRequested();
        if (_mode == ReadMode.Small && !HasWritten)
        {
            throw new LargeReadException();
        }
    }

    private void BeginRead(ReadMode mode, RequestAccount account, CancellationToken disconnected)
    {
        account.EndRead();
        _mode = mode;
        _work = 0;
        HasWritten = false;
        _disconnected = disconnected;
    }

    /// <summary>Unwinds a read that has exceeded the small budget.</summary>
    [SuppressMessage("Design", "CA1064", Justification = "It never leaves this class.")]
    private sealed class LargeReadException : Exception;
}
