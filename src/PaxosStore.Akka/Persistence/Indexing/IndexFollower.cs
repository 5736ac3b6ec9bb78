using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>
/// Keeps the index up to date while a live query runs, and wakes the queries. They share one watch, and are told only
/// that there is news, so a slow one neither holds up the others nor piles up events.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The token of a run owns no timer.")]
internal sealed class IndexFollower(Indexer indexer)
{
    // Under load, each event would get a round of its own, which costs the store more than the event's write. An event
    // after a quiet time does not wait.
    private static readonly TimeSpan PauseAfterRound = TimeSpan.FromMilliseconds(20);

    private readonly object _lock = new();
    private readonly HashSet<Channel<bool>> _queries = [];
    private CancellationTokenSource? _run;

    /// <summary>Returns a signal for one query, which <see cref="Unsubscribe"/> takes back.</summary>
    public Channel<bool> Subscribe()
    {
        var signal = NewSignal<bool>();
        lock (_lock)
        {
            _queries.Add(signal);
            if (_run is null)
            {
                var run = _run = new CancellationTokenSource();
                _ = Task.Run(() => RunAsync(run));
            }
        }

        return signal;
    }

    public void Unsubscribe(Channel<bool> signal)
    {
        lock (_lock)
        {
            if (_queries.Remove(signal) && _queries.Count == 0)
            {
                Stop();
            }
        }
    }

    private static Channel<T> NewSignal<T>() =>
        Channel.CreateBounded<T>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    private void Stop()
    {
        _ = _run!.CancelAsync();
        _run = null;
    }

    private async Task RunAsync(CancellationTokenSource run)
    {
        try
        {
            // The watch ends when it can't continue, as after a compaction or a restore.
            while (true)
            {
                await FollowAsync(run.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            // The queries fail with the cause. A run that was stopped has none left.
            lock (_lock)
            {
                if (_run == run)
                {
                    _queries.ToList().ForEach(signal => signal.Writer.Complete(e));
                    _queries.Clear();
                    Stop();
                }
            }
        }
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        var reached = await CatchUpAsync(cancellationToken).ConfigureAwait(false);
        var changes = NewSignal<long>();
        ConcurrentDictionary<string, bool> deletes = [];
        _ = WatchAsync(reached, changes.Writer, deletes, cancellationToken);
        await foreach (var revision in changes.Reader.ReadAllAsync(cancellationToken).ConfigureAwait(false))
        {
            if (revision > reached)
            {
                reached = await CatchUpAsync(cancellationToken).ConfigureAwait(false);
                await Task.Delay(PauseAfterRound, cancellationToken).ConfigureAwait(false);
            }

            string[] ids = [.. deletes.Keys.Where(id => deletes.TryRemove(id, out _))];
            await LiveReads
                .RetryAsync(() => indexer.Index.TidyAsync(ids, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        }
    }

    /// <summary>Reports the revision of the newest change of events, and the streams that have lost some.</summary>
    private async Task WatchAsync(
        long revision,
        ChannelWriter<long> changes,
        ConcurrentDictionary<string, bool> deletes,
        CancellationToken cancellationToken
    )
    {
        var prefix = indexer.Index.JournalPrefix;
        try
        {
            var watch = LiveReads.WatchAsync(
                indexer.Index.Client,
                KeyRange.Prefix(prefix),
                revision,
                cancellationToken
            );
            await foreach (var change in watch.ConfigureAwait(false))
            {
                if (StreamKeys.Parse(prefix, change.Entry.Key) is (var id, IsEvent: true))
                {
                    if (change.Kind == WatchEventKind.Delete)
                    {
                        deletes[id] = true;
                    }

                    changes.TryWrite(change.Entry.ModRevision);
                }
            }

            changes.Complete();
        }
        catch (Exception e)
        {
            changes.Complete(e);
        }
    }

    private async Task<long> CatchUpAsync(CancellationToken cancellationToken)
    {
        var (revision, _) = await LiveReads
            .RetryAsync(() => indexer.CatchUpAsync(cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        lock (_lock)
        {
            foreach (var signal in _queries)
            {
                signal.Writer.TryWrite(true);
            }
        }

        return revision;
    }
}
