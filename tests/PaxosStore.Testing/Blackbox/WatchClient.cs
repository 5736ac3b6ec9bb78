using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>The options of a watch client.</summary>
/// <param name="Prefix">The key prefix to watch, or an empty string for all keys.</param>
internal sealed record WatchClientOptions(string Prefix)
{
    /// <summary>Gets a value indicating whether the client requests previous values.</summary>
    public bool Previous { get; init; }

    public bool NoPut { get; init; }

    public bool NoDelete { get; init; }

    public bool Fragment { get; init; }

    /// <summary>Gets a value indicating whether the client periodically requests progress notifications.</summary>
    public bool RequestsProgress { get; init; }

    /// <summary>
    /// Gets the maximum time, in milliseconds, before the client reconnects to a random member, or 0 for no limit.
    /// </summary>
    public int MaxStreamMilliseconds { get; init; }

    /// <summary>
    /// Gets a value indicating whether each stream starts a new subscription at a random past, current or future
    /// revision.
    /// </summary>
    public bool StartsAtRandomRevision { get; init; }

    /// <summary>Gets a value indicating whether the client passes its events to the log recorder.</summary>
    public bool RecordsLog { get; init; }

    /// <summary>
    /// Gets the credentials of a client that uses the HTTP facade, or null for a client of etcd's API.
    /// </summary>
    public Credentials? HttpCredentials { get; init; }
}

/// <summary>A watch client that reconnects after faults and records every reply.</summary>
internal sealed class WatchClient
{
    private const int ProgressEvery = 300;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(3);
    private static readonly ByteString FromFirstKey = ByteString.CopyFrom(0);
    private readonly TestCluster _cluster;
    private readonly LogRecorder _logRecorder;
    private readonly WatchClientOptions _options;
    private readonly Random _random;
    private readonly CancellationToken _stop;
    private readonly int _id;
    private readonly List<Subscription> _subscriptions = [];
    private long _nextRevision;
    private long _eventCount;
    private long _coveredRevision;
    private volatile bool _finishing;

    public WatchClient(
        TestCluster cluster,
        LogRecorder logRecorder,
        WatchClientOptions options,
        int id,
        int seed,
        CancellationToken stop
    )
    {
        _cluster = cluster;
        _logRecorder = logRecorder;
        _nextRevision = logRecorder.First;
        _options = options;
        _id = id;
        _stop = stop;
        _random = new Random(seed);
        _subscriptions.Add(NewSubscription());
        Running = Task.Run(RunAsync, CancellationToken.None);
    }

    /// <summary>Completes when the client has stopped.</summary>
    public Task Running { get; }

    /// <summary>Gets the recorded replies. Read them only after <see cref="Running"/> has completed.</summary>
    public IReadOnlyList<Subscription> Subscriptions => _subscriptions;

    /// <summary>Gets the number of events received so far.</summary>
    public long EventCount => Interlocked.Read(ref _eventCount);

    /// <summary>Gets the revision up to which the client has received all events.</summary>
    public long Covered => Interlocked.Read(ref _coveredRevision);

    /// <summary>
    /// Gets a value indicating whether the client must have received all events by the end of the run.
    /// </summary>
    public bool FollowsToTheEnd => !_options.StartsAtRandomRevision;

    /// <summary>Starts requesting progress notifications. Call this method after the load stops.</summary>
    public void Finish() => _finishing = true;

    private Subscription NewSubscription() =>
        new(_id, _options.Prefix, _options.Previous, _options.NoPut, _options.NoDelete, _options.Fragment)
        {
            ToTheEnd = FollowsToTheEnd,
        };

    private async Task RunAsync()
    {
        using var connections = new Connections(_cluster);
        var start = _nextRevision;
        while (!_stop.IsCancellationRequested)
        {
            if (_options.StartsAtRandomRevision)
            {
                start = SubscribeAtRandomRevision();
            }

            var member = connections.Any(_random);
            var stream = new WatchStream(member.Name, start, HistoryRecorder.Now);
            _subscriptions[^1].Streams.Add(stream);
            try
            {
                await FollowAsync(member, stream);
            }
            catch (Exception e)
                when (e is RpcException or HttpRequestException or IOException or OperationCanceledException)
            {
                await Task.WhenAny(Task.Delay(RetryDelay, _stop));
            }

            start = _nextRevision;
        }
    }

    /// <summary>Begins a new subscription from the current, a past or a future revision.</summary>
    private long SubscribeAtRandomRevision()
    {
        _subscriptions.Add(NewSubscription());
        var known = _logRecorder.Contiguous;
        return _nextRevision = _random.Next(3) switch
        {
            0 => 0,
            1 => Math.Max(_logRecorder.First, known - _random.Next(300)),
            _ => known + _random.Next(1, 100),
        };
    }

    private async Task FollowAsync(MemberClient client, WatchStream stream)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_stop);
        if (_options.MaxStreamMilliseconds > 0)
        {
            limit.CancelAfter(_random.Next(50, _options.MaxStreamMilliseconds));
        }

        if (_options.HttpCredentials is { } credentials)
        {
            var member = _cluster.Created.Last(created => created.Name == client.Name);
            var url = $"{member.ClientUrl}/watch?prefix={_options.Prefix}";
            await foreach (var reply in HttpWatch.ReadAsync(url, stream.Start, credentials, limit.Token))
            {
                RecordReply(reply, stream);
            }

            return;
        }

        using var call = client.Watch.Watch(cancellationToken: limit.Token);
        var create = new WatchCreateRequest
        {
            Key = _options.Prefix.Length == 0 ? FromFirstKey : ByteString.CopyFromUtf8(_options.Prefix),
            RangeEnd = _options.Prefix.Length == 0 ? FromFirstKey : RecordingClient.PrefixEnd(_options.Prefix),
            StartRevision = stream.Start,
            PrevKv = _options.Previous,
            Fragment = _options.Fragment,
        };
        if (_options.NoPut)
        {
            create.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        }

        if (_options.NoDelete)
        {
            create.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        }

        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, limit.Token);
        var asking = AskProgressAsync(call, limit.Token);
        try
        {
            // If a member sends nothing, not even progress, it may be paused or cut off. Then the watcher moves to
            // another one.
            while (
                await call
                    .ResponseStream.MoveNext(limit.Token)
                    .WaitAsync(_options.RequestsProgress ? IdleTimeout : Timeout.InfiniteTimeSpan, limit.Token)
            )
            {
                if (!RecordReply(Translate(call.ResponseStream.Current), stream))
                {
                    return;
                }
            }
        }
        catch (TimeoutException)
        {
            // RunAsync opens the next stream.
        }
        finally
        {
            await limit.CancelAsync();
            await asking;
        }
    }

    private async Task AskProgressAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call,
        CancellationToken stop
    )
    {
        try
        {
            while (true)
            {
                await Task.Delay(_random.Next(ProgressEvery), stop);
                if (!_options.RequestsProgress && !_finishing)
                {
                    continue;
                }

                await call.RequestStream.WriteAsync(
                    new WatchRequest { ProgressRequest = new WatchProgressRequest() },
                    stop
                );
            }
        }
        catch (Exception e)
            when (e
                    is RpcException
                        or HttpRequestException
                        or IOException
                        or OperationCanceledException
                        or InvalidOperationException
            )
        {
            // The stream has ended; its reader notices that too.
        }
    }

    /// <summary>Records a reply. Returns false if the watch was canceled.</summary>
    private bool RecordReply(WatchReply reply, WatchStream stream)
    {
        stream.Replies.Add(reply);
        if (_options.RecordsLog)
        {
            _logRecorder.Add(reply);
        }

        switch (reply.Kind)
        {
            case WatchReplyKind.Created:
                _nextRevision = stream.Start == 0 ? reply.Revision + 1 : stream.Start;
                break;
            case WatchReplyKind.Events:
                Interlocked.Add(ref _eventCount, reply.Events.Count);

                // The client resumes from the header. After a fragment, it asks for the whole revision again.
                _nextRevision = Math.Max(
                    _nextRevision,
                    reply.IsFragment ? reply.Events[^1].Revision : reply.Revision + 1
                );
                Cover(_nextRevision - 1);
                break;
            case WatchReplyKind.Progress:
                // An EventSource resumes after the ID of any event.
                _nextRevision = _options.HttpCredentials is null ? _nextRevision : reply.Revision + 1;
                Cover(reply.Revision);
                break;
            case WatchReplyKind.Canceled:
                _nextRevision = Math.Max(_nextRevision, reply.CompactRevision);
                return false;
        }

        return true;
    }

    private void Cover(long revision) =>
        Interlocked.Exchange(ref _coveredRevision, Math.Max(_coveredRevision, revision));

    private static WatchReply Translate(WatchResponse response)
    {
        var events = response
            .Events.Select(e => new SeenEvent(
                e.Kv.ModRevision,
                e.Kv.Key.ToStringUtf8(),
                e.Type == Mvccpb.Event.Types.EventType.Delete ? null : e.Kv.Value.ToStringUtf8(),
                e.PrevKv?.Value.ToStringUtf8(),
                e.Kv.CreateRevision,
                e.Kv.Version
            ))
            .ToArray();
        var kind = response switch
        {
            { Canceled: true } => WatchReplyKind.Canceled,
            { Created: true } => WatchReplyKind.Created,
            { Events.Count: > 0 } => WatchReplyKind.Events,
            _ => WatchReplyKind.Progress,
        };
        return new WatchReply(
            HistoryRecorder.Now,
            kind,
            response.Header.Revision,
            events,
            response.Fragment,
            response.CompactRevision
        );
    }
}
