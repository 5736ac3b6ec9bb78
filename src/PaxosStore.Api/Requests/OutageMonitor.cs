using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Platform;

namespace PaxosStore.Api;

/// <summary>
/// Sends the clients of all APIs away while the member has an <see cref="IKvStore.Outage"/>: it refuses their requests,
/// and ends their streams and connections. It also decides when a member has "no leader".
/// </summary>
/// <remarks>
/// New calls and running streams share that decision, which outlasts an ordinary election. If new calls failed sooner:
/// <list type="number">
/// <item>The leader crashes, and the other members notice that within milliseconds.</item>
/// <item>kube-apiserver reopens its watches at one of them, and gets "no leader".</item>
/// <item>etcd's Go client takes that as final, so kube-apiserver's caches drop all their watchers.</item>
/// </list>
/// All streams share one timer. Each uses the cancellation tokens that were current when it began.
/// </remarks>
internal sealed class OutageMonitor : IDisposable
{
    private const double MaxPeriodMs = 300;

    // A partitioned member can't tell whether the other hosts have failed, in which case it is its clients' only
    // member. Refused at once, they would all call in a tight loop, and etcd's Go client would use up its 100 retries
    // within three seconds. With this delay it waits for the majority's return, as it does on etcd.
    private static readonly TimeSpan PartitionDelay = TimeSpan.FromMilliseconds(300);

    // A client that has come back to this member keeps its connection for so long, because handshakes are costly.
    private static readonly TimeSpan MinConnectionAge = TimeSpan.FromSeconds(5);

    // Longer than the 500 ms after which etcd's Go client repeats a renewal. Shorter than the 2 s for which etcdctl
    // dials, so that operators still get the status.
    private static readonly TimeSpan ConnectionHold = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan ElectionPollInterval = TimeSpan.FromMilliseconds(10);

    private readonly Lock _gate = new();
    private readonly IKvStore _store;
    private readonly TimeProvider _time;
    private readonly TimeSpan _leaderLossGrace;
    private readonly IDisposable _timer;
    private CancellationTokenSource _leaderLost = new();
    private CancellationTokenSource _outOfService = new();
    private Task _electionPoll = Task.CompletedTask;
    private long _hadLeaderAt;
    private long _servedAt;

    public OutageMonitor(IKvStore store, IOptions<CommonOptions> options, TimeProvider time)
    {
        _store = store;
        _time = time;
        _leaderLossGrace = options.Value.LeaderLossGrace;
        _hadLeaderAt = _servedAt = time.GetTimestamp();
        var period = TimeSpan.FromMilliseconds(Math.Clamp(_leaderLossGrace.TotalMilliseconds / 6, 10, MaxPeriodMs));
        _timer = SharedTick.RunLightly(time, Check, period);
    }

    /// <summary>
    /// Gets a token that is cancelled when this member is partitioned, or has had no leader for the grace period. It is
    /// already cancelled while that lasts.
    /// </summary>
    internal CancellationToken LeaderLost => CheckLeader();

    /// <summary>Gets a token that is cancelled when this member is next seen to be out of service.</summary>
    internal CancellationToken OutOfService => Volatile.Read(ref _outOfService).Token;

    /// <summary>
    /// Returns whether the member refuses a request. A partitioned member still serves stale reads, which exist for the
    /// time without a majority. With any other outage, a member with better data is known to serve.
    /// </summary>
    internal bool Refuses(bool acceptsStale) =>
        _store.Outage switch
        {
            Outage.None => false,
            Outage.Partitioned => !acceptsStale,
            _ => true,
        };

    /// <summary>Lets a request begin, unless the member <see cref="Refuses"/> it.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.OutOfService"/>.</exception>
    internal ValueTask AdmitAsync(HttpContext http, bool acceptsStale) =>
        _store.Outage == Outage.None ? default : AdmitAsync(http.Features, acceptsStale, http.RequestAborted);

    /// <inheritdoc cref="AdmitAsync(HttpContext, bool)"/>
    internal async ValueTask AdmitAsync(
        IFeatureCollection connection,
        bool acceptsStale,
        CancellationToken cancellation
    )
    {
        if (_store.Outage == Outage.Partitioned && !acceptsStale)
        {
            await Task.Delay(PartitionDelay, _time, cancellation);
        }

        if (Refuses(acceptsStale))
        {
            CloseAfterReply(connection);
            throw new KvException(KvErrorCode.OutOfService);
        }
    }

    /// <summary>
    /// Holds a request during an election. If the request began and no leader came, its outcome would be unknown, and
    /// its client could not repeat it at another member.
    /// </summary>
    /// <returns>False after <see cref="LeaderLost"/>.</returns>
    internal async ValueTask<bool> WaitForLeaderAsync(CancellationToken cancellation)
    {
        while (!_store.HasLeader && _store.Outage is Outage.None or Outage.Partitioned)
        {
            if (LeaderLost.IsCancellationRequested)
            {
                return false;
            }

            await PollElectionAsync().WaitAsync(cancellation);
        }

        return true;
    }

    /// <summary>Waits while a client that has just reconnected repeats its call at another member.</summary>
    internal Task HoldConnectionAsync(CancellationToken cancellation) =>
        Task.Delay(ConnectionHold, _time, cancellation);

    public void Dispose()
    {
        _timer.Dispose();

        // A stream may still ask for its tokens, which a disposed source would refuse.
        lock (_gate)
        {
            _leaderLost.Dispose();
            _leaderLost = new();
        }

        Interlocked.Exchange(ref _outOfService, new()).Dispose();
    }

    /// <summary>A client behind a load balancer reaches another member only with a new connection.</summary>
    private void CloseAfterReply(IFeatureCollection connection)
    {
        var openedAt = connection.Get<ConnectionStart>()?.Timestamp ?? 0;
        if (openedAt <= Volatile.Read(ref _servedAt) || _time.GetElapsedTime(openedAt) >= MinConnectionAge)
        {
            connection.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }
    }

    private void Check()
    {
        var outage = _store.Outage;
        CheckLeader();
        if (outage == Outage.None)
        {
            Volatile.Write(ref _servedAt, _time.GetTimestamp());
        }
        else
        {
            // The streams end on the thread pool, and not on the thread that sends the heartbeats.
            _ = Interlocked.Exchange(ref _outOfService, new()).CancelAsync();
        }
    }

    private CancellationToken CheckLeader()
    {
        // etcd's Go client gives up a watch that ends with "no leader", so use that error only where etcd would.
        var outage = _store.Outage;
        var hasLeader = outage is Outage.Lagging or Outage.Repairing || _store.HasLeader;
        var now = _time.GetTimestamp();
        lock (_gate)
        {
            if (hasLeader)
            {
                _hadLeaderAt = now;
                _leaderLost = _leaderLost.IsCancellationRequested ? new() : _leaderLost;
            }
            else if (outage == Outage.Partitioned || _time.GetElapsedTime(_hadLeaderAt, now) >= _leaderLossGrace)
            {
                // The streams end on the thread pool, and not under this lock.
                _ = _leaderLost.CancelAsync();
            }

            return _leaderLost.Token;
        }
    }

    /// <summary>Returns one wait for all held requests, so that their number does not multiply the polling.</summary>
    private Task PollElectionAsync()
    {
        lock (_gate)
        {
            return _electionPoll = _electionPoll.IsCompleted ? PollAsync() : _electionPoll;
        }

        async Task PollAsync()
        {
            do
            {
                await Task.Delay(ElectionPollInterval, _time).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            } while (
                _store.Outage == Outage.None && _store.Status.LeaderId == 0 && !LeaderLost.IsCancellationRequested
            );
        }
    }
}

/// <summary>The feature of a connection that tells when it was opened.</summary>
/// <param name="Timestamp">A timestamp of the host's <see cref="TimeProvider"/>.</param>
internal sealed record ConnectionStart(long Timestamp);
