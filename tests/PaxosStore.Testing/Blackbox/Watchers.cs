using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Runs nine watch clients with different options, plus one client per member that records the log.</summary>
internal sealed class Watchers : IAsyncDisposable
{
    private static readonly WatchClientOptions[] ClientOptions =
    [
        new("") { Previous = true, RequestsProgress = true },
        new("") { Fragment = true },
        new("load/") { Previous = true },
        new("load/") { NoDelete = true, RequestsProgress = true },
        new("load/")
        {
            NoPut = true,
            Previous = true,
            MaxStreamMilliseconds = 3_000,
        },
        new("lease/") { Previous = true, RequestsProgress = true },
        new("") { MaxStreamMilliseconds = 800 },
        new("")
        {
            StartsAtRandomRevision = true,
            MaxStreamMilliseconds = 1_500,
            RequestsProgress = true,
        },
    ];

    private readonly CancellationTokenSource _stop = new();
    private readonly WatchClient[] _clients;

    /// <summary>Starts all watch clients.</summary>
    public Watchers(TestCluster cluster, LogRecorder logRecorder, Credentials credentials, int seed)
    {
        var recorders = cluster.Members.Select(_ => new WatchClientOptions("")
        {
            RecordsLog = true,
            RequestsProgress = true,
        });
        _clients =
        [
            .. ClientOptions
                .Append(new WatchClientOptions("load/") { HttpCredentials = credentials, MaxStreamMilliseconds = 800 })
                .Concat(recorders)
                .Select((h, i) => new WatchClient(cluster, logRecorder, h, i, unchecked(seed * 17 + i), _stop.Token)),
        ];
    }

    /// <summary>Gets the number of events that all watchers received.</summary>
    public long EventCount => _clients.Sum(c => c.EventCount);

    /// <summary>Gets the recorded replies. Read them only after <see cref="StopAsync"/>.</summary>
    public IReadOnlyList<Subscription> Subscriptions => [.. _clients.SelectMany(c => c.Subscriptions)];

    /// <summary>
    /// Waits until every continuous watcher has received all events up to a revision. Returns false if
    /// <paramref name="limit"/> elapses first.
    /// </summary>
    public async Task<bool> WaitForRevisionAsync(long revision, TimeSpan limit)
    {
        foreach (var client in _clients)
        {
            client.Finish();
        }

        return await Poll.TryUntilAsync(() => !_clients.Any(c => c.FollowsToTheEnd && c.Covered < revision), limit);
    }

    /// <summary>Ends all streams.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_clients.Select(c => c.Running));
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }
}
