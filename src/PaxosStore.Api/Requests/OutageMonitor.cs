using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>
/// Sends the clients of all APIs away while the member has an <see cref="IKvStore.Outage"/>: it refuses their requests,
/// and ends their streams and connections. It also ends the streams that require a leader when the cluster has none.
/// </summary>
/// <remarks>All streams share one timer. Each uses the cancellation tokens that were current when it began.</remarks>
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

    private readonly IKvStore _store;
    private readonly TimeProvider _time;
    private readonly TimeSpan _leaderLossGrace;
    private readonly ITimer _timer;
    private CancellationTokenSource _leaderLost = new();
    private CancellationTokenSource _outOfService = new();
    private long _hadLeaderAt;
    private long _servedAt;

    public OutageMonitor(IKvStore store, IOptions<CommonOptions> options, TimeProvider time)
    {
        _store = store;
        _time = time;
        _leaderLossGrace = options.Value.LeaderLossGrace;
        _hadLeaderAt = _servedAt = time.GetTimestamp();
        var period = TimeSpan.FromMilliseconds(Math.Clamp(_leaderLossGrace.TotalMilliseconds / 6, 10, MaxPeriodMs));
        _timer = time.CreateTimer(_ => Check(), null, period, period);
    }

    /// <summary>Gets a token that is cancelled when this member has had no leader for the grace period.</summary>
    internal CancellationToken LeaderLost => Volatile.Read(ref _leaderLost).Token;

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
    internal async ValueTask AdmitAsync(HttpContext http, bool acceptsStale)
    {
        if (_store.Outage == Outage.Partitioned && !acceptsStale)
        {
            await Task.Delay(PartitionDelay, _time, http.RequestAborted);
        }

        if (Refuses(acceptsStale))
        {
            CloseAfterReply(http);
            throw new KvException(KvErrorCode.OutOfService);
        }
    }

    /// <summary>Waits while a client that has just reconnected repeats its call at another member.</summary>
    internal Task HoldConnectionAsync(CancellationToken cancellation) =>
        Task.Delay(ConnectionHold, _time, cancellation);

    public void Dispose()
    {
        _timer.Dispose();

        // A stream may still ask for its tokens, which a disposed source would refuse.
        Interlocked.Exchange(ref _leaderLost, new()).Dispose();
        Interlocked.Exchange(ref _outOfService, new()).Dispose();
    }

    private static void Cancel(ref CancellationTokenSource source) => Interlocked.Exchange(ref source, new()).Cancel();

    /// <summary>A client behind a load balancer reaches another member only with a new connection.</summary>
    private void CloseAfterReply(HttpContext http)
    {
        var openedAt = http.Features.Get<ConnectionStart>()?.Timestamp ?? 0;
        if (openedAt <= Volatile.Read(ref _servedAt) || _time.GetElapsedTime(openedAt) >= MinConnectionAge)
        {
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }
    }

    private void Check()
    {
        var outage = _store.Outage;
        var now = _time.GetTimestamp();

        // etcd's Go client gives up a watch that ends with "no leader", so use that error only where etcd would.
        if (outage is Outage.Lagging or Outage.Repairing || _store.Status.LeaderId != 0)
        {
            _hadLeaderAt = now;
        }
        else if (outage == Outage.Partitioned || _time.GetElapsedTime(_hadLeaderAt, now) >= _leaderLossGrace)
        {
            _hadLeaderAt = now;
            Cancel(ref _leaderLost);
        }

        if (outage == Outage.None)
        {
            Volatile.Write(ref _servedAt, now);
        }
        else
        {
            Cancel(ref _outOfService);
        }
    }
}

/// <summary>The feature of a connection that tells when it was opened.</summary>
/// <param name="Timestamp">A timestamp of the host's <see cref="TimeProvider"/>.</param>
internal sealed record ConnectionStart(long Timestamp);
