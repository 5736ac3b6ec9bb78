using System.Diagnostics.CodeAnalysis;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>
/// Decides on which thread a request reads. A read starts with a small budget of work on the caller's thread. If it
/// needs more, it starts again from the <see cref="FairQueue"/>, and stops when its client leaves.
/// </summary>
internal sealed class RequestScheduler(ConnectionAccount connection, ClientAccounts member)
{
    private const long SmallReadBytes = 2 << 20;

    // Each of them takes a compaction and a garbage collection during one read.
    private const int MaxFreedViews = 3;

    private ReadMode _mode;
    private long _work;
    private long _workSinceYield;
    private CancellationToken _disconnected;

    private enum ReadMode
    {
        None,
        Small,
        Large,
        FileScan,
    }

    /// <summary>Gets whether a handler or one read of a stream runs.</summary>
    public bool IsReading => _mode != ReadMode.None;

    /// <summary>Gets whether the request must wait for its turn before it reads a view.</summary>
    public bool IsLargeRead => _mode > ReadMode.Small;

    /// <summary>Gets whether the request has written, so that it cannot start again.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>
    /// Runs a request's handler. Until the handler has written, it runs again if it turns out to be a large read, or if
    /// garbage collection has freed a value of its view.
    /// </summary>
    public async Task<T> RunAsync<T>(RequestAccount account, Func<Task<T>> handler, CancellationToken disconnected)
    {
        BeginRead(ReadMode.Small, account, disconnected);
        try
        {
            for (var freedViews = 0; ; )
            {
                try
                {
                    return await handler();
                }
                catch (LargeReadException e)
                {
                    BeginRead(e.Mode, account, disconnected);
                }
                catch (KvException e) when (e.IsValueFreed && !HasWritten)
                {
                    // While the read waited for the disk, its keys were overwritten and the old values compacted. The
                    // client has named no such revision, so "compacted" would be wrong. A newer view is as good an
                    // answer, and it also tells a client that did name a revision that this one is gone.
                    if (++freedViews == MaxFreedViews)
                    {
                        throw new KvException(KvErrorCode.Overloaded);
                    }

                    BeginRead(_mode, account, disconnected);
                }

                account.EndReply();
                await WaitIfLargeAsync();
            }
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
        ValueUse use,
        CancellationToken disconnected
    )
    {
        var (outerMode, hasWritten) = (_mode, HasWritten);
        T result;
        BeginRead(ReadMode.Small, account, disconnected);
        try
        {
            while (true)
            {
                try
                {
                    result = await account.FetchAsync(state, read, disconnected, use);
                    break;
                }
                catch (LargeReadException e)
                {
                    BeginRead(e.Mode, account, disconnected);
                    await WaitForTurnAsync(disconnected);
                }
            }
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

    /// <summary>Continues on a thread of the <see cref="FairQueue"/> for this kind of read.</summary>
    public Task WaitForTurnAsync(CancellationToken disconnected) =>
        WaitAsync(_mode == ReadMode.FileScan ? member.FileScans : member.LargeReads, disconnected);

    /// <summary>Continues on a thread that may wait for the disk.</summary>
    public Task WaitForFileScanAsync(CancellationToken disconnected) => WaitAsync(member.FileScans, disconnected);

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

    /// <summary>Moves a read to the threads for file scans, unless it has written.</summary>
    public void RequireFileScan()
    {
        if (_mode is ReadMode.Small or ReadMode.Large && !HasWritten)
        {
            throw new LargeReadException(ReadMode.FileScan);
        }
    }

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
            throw new LargeReadException(ReadMode.Large);
        }
    }

    private Task WaitAsync(FairQueue queue, CancellationToken disconnected)
    {
        _workSinceYield = SmallReadBytes;
        return queue.WaitAsync(connection.Caller, disconnected);
    }

    private void BeginRead(ReadMode mode, RequestAccount account, CancellationToken disconnected)
    {
        account.EndRead();
        _mode = mode;
        _work = 0;
        HasWritten = false;
        _disconnected = disconnected;
    }

    /// <summary>Unwinds a read that must start again on another thread.</summary>
    [SuppressMessage("Design", "CA1064", Justification = "It never leaves this class.")]
    private sealed class LargeReadException(ReadMode mode) : Exception
    {
        public ReadMode Mode => mode;
    }
}
