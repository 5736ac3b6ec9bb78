using System.Diagnostics;
using Etcdserverpb;
using Mvccpb;
using PaxosStore.Testing.Processes;
using CreateFilter = Etcdserverpb.WatchCreateRequest.Types.FilterType;

namespace PaxosStore.Testing.Differential;

/// <summary>
/// Runs the same watch stream on both servers. Compares control replies immediately, and events after both streams have
/// caught up.
/// </summary>
internal sealed class WatchPair(
    EtcdClient reference,
    EtcdClient tested,
    Random random,
    KvGenerator keys,
    GeneratorState state,
    Report report
) : IAsyncDisposable
{
    private const int MaxWatchers = 8;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly WatchSession[] _sessions = [new(reference), new(tested)];
    private readonly List<(long Id, WatchCreateRequest Request)> _open = [];
    private readonly HashSet<WatchCreateRequest> _reported = new(ReferenceEqualityComparer.Instance);
    private readonly List<long> _lost = [];
    private int _expectedControl;
    private int _progressCount;

    /// <summary>Creates or cancels a watcher, or asks for progress, at random.</summary>
    internal Task StepAsync() =>
        random.Next(10) switch
        {
            < 6 => _open.Count < MaxWatchers ? CreateAsync() : CancelAsync(),
            < 8 => CancelAsync(),
            _ => ProgressAsync(),
        };

    private async Task CreateAsync()
    {
        var request = Create();
        var message = new WatchRequest { CreateRequest = request };
        var before = _expectedControl;
        if (!await ExchangeAsync("Watch.Create", message, 1))
        {
            return;
        }

        var created = _sessions[0].Control[before];
        if (created.Canceled)
        {
            return;
        }

        _open.Add((created.WatchId, request));
        if (request.StartRevision > 0 && request.StartRevision < state.CompactRevision)
        {
            if (await ExchangeAsync("Watch.Create(compacted)", null, 1))
            {
                Close(created.WatchId);
            }

            _lost.Add(created.WatchId);
        }
        else if (request.StartRevision > 0 && request.StartRevision <= state.Revision)
        {
            // etcd lets watchers catch up only ten times a second.
            await Task.Delay(250);
            await SettleAsync();
        }
    }

    private WatchCreateRequest Create()
    {
        var request = new WatchCreateRequest
        {
            Key = keys.Key(),
            RangeEnd = keys.End(),
            PrevKv = keys.Chance(50),
            ProgressNotify = keys.Chance(20),
        };
        if (keys.Chance(15))
        {
            request.Filters.Add(CreateFilter.Noput);
        }

        if (keys.Chance(15))
        {
            request.Filters.Add(CreateFilter.Nodelete);
        }

        if (keys.Chance(25))
        {
            request.WatchId = random.Next(1, 6);
        }

        request.StartRevision = random.Next(10) switch
        {
            < 5 => 0,
            5 => Math.Max(1, state.CompactRevision - 1),
            6 => state.CompactRevision + 1,
            7 => state.Revision + 1,
            _ => Math.Max(state.CompactRevision + 1, state.Revision - random.Next(0, 80)),
        };
        return request;
    }

    private async Task CancelAsync()
    {
        await SettleAsync();
        if (_open.Count == 0 || keys.Chance(10))
        {
            await ExchangeAsync("Watch.Cancel(unknown)", Cancel(4711), 0);
            return;
        }

        if (_lost.Count > 0 && keys.Chance(30))
        {
            // A watcher that ended by a compaction keeps its ID until it is cancelled.
            await ExchangeAsync("Watch.Cancel(compacted)", Cancel(_lost[0]), 1);
            _lost.RemoveAt(0);
            return;
        }

        var id = _open[random.Next(_open.Count)].Id;
        await ExchangeAsync("Watch.Cancel", Cancel(id), 1);
        Close(id);
    }

    private static WatchRequest Cancel(long id) => new() { CancelRequest = new WatchCancelRequest { WatchId = id } };

    private async Task ProgressAsync()
    {
        await SettleAsync();
        var message = new WatchRequest { ProgressRequest = new WatchProgressRequest() };
        var hasCurrentWatchers =
            _open.Count > 0 && _lost.Count == 0 && _open.All(w => w.Request.StartRevision <= state.Revision);
        if (hasCurrentWatchers)
        {
            await _sessions[0].SendAsync(message);
        }

        if (!hasCurrentWatchers || !await _sessions[0].ControlReachesAsync(_expectedControl + 1, Timeout))
        {
            state.CountKnownDifference(KnownDifferences.UnansweredProgress);
            return;
        }

        await _sessions[1].SendAsync(message);
        await ExchangeAsync("Watch.Progress", null, 1);
    }

    // Sends a message to both servers and compares the next replies. Returns whether both replied.
    private async Task<bool> ExchangeAsync(string name, WatchRequest? message, int replies)
    {
        _expectedControl += replies;
        var replied = new bool[2];
        for (var i = 0; i < 2; i++)
        {
            if (message is not null)
            {
                await _sessions[i].SendAsync(message);
            }

            replied[i] = await _sessions[i].ControlReachesAsync(_expectedControl, Timeout);
        }

        if (!replied[0] || !replied[1])
        {
            var detail = string.Join(
                " / ",
                _sessions.Select(s =>
                    string.Join(", ", s.Control.Skip(_expectedControl - replies).Select(c => c.ToString()))
                )
            );
            report.AddDifference(name, message, $"replied: {replied[0]}", $"replied: {replied[1]}; {detail}");
            return false;
        }

        for (var i = _expectedControl - replies; i < _expectedControl; i++)
        {
            var a = _sessions[0].Control[i].Clone();
            var b = _sessions[1].Control[i].Clone();
            ReplyNormalizer.Headers(a);
            ReplyNormalizer.Headers(b);
            report.Compare(name, message, a, b);
        }

        return true;
    }

    /// <summary>
    /// Waits until both streams have sent the same events, and reports those that still differ after the limit.
    /// </summary>
    internal async Task SettleAsync()
    {
        var stopwatch = Stopwatch.StartNew();
        for (var received = _sessions[1].ProgressCount; _progressCount < received; _progressCount++)
        {
            state.CountKnownDifference(KnownDifferences.Progress);
        }

        foreach (var (id, request) in _open)
        {
            // Compare what the wait read last, because either stream may grow at any moment.
            Event[] a = [];
            Event[] b = [];
            await Poll.TryUntilAsync(
                () =>
                {
                    a = _sessions[0].Events(id);
                    b = _sessions[1].Events(id);
                    return a.SequenceEqual(b) || _reported.Contains(request);
                },
                limit: Timeout - stopwatch.Elapsed,
                interval: TimeSpan.FromMilliseconds(2)
            );
            Compare(request, a, b);
        }
    }

    private void Compare(WatchCreateRequest request, Event[] a, Event[] b)
    {
        report.Events += a.Length;
        if (a.SequenceEqual(b) || !_reported.Add(request))
        {
            return;
        }

        var at = 0;
        while (at < Math.Min(a.Length, b.Length) && a[at].Equals(b[at]))
        {
            at++;
        }

        report.AddDifference(
            "Watch.Events",
            request,
            $"{a.Length} events, at {at}: {(at < a.Length ? a[at].ToString() : "-")}",
            $"{b.Length} events, at {at}: {(at < b.Length ? b[at].ToString() : "-")}"
        );
    }

    private void Close(long id)
    {
        _open.RemoveAll(w => w.Id == id);
        foreach (var session in _sessions)
        {
            session.Forget(id);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var session in _sessions)
        {
            await session.DisposeAsync();
        }
    }
}
