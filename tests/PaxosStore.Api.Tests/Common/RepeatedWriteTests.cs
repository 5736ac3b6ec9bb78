using System.Net;
using System.Net.Http.Headers;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Grpc.Net.Client.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using V3Lockpb;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Common;

/// <summary>A write that may have happened gets no answer after which a client library repeats it by itself.</summary>
public sealed class RepeatedWriteTests : IAsyncLifetime
{
    private const string Put = "/etcdserverpb.KV/Put";
    private const string TimedOut = "etcdserver: request timed out";

    /// <summary>The texts after which etcd's Go client, jetcd or Patroni send any call again.</summary>
    private static readonly string[] RepeatedTexts =
    [
        "there is no connection available",
        "there is no address available",
        "etcdserver: rpc not supported for learner",
        "etcdserver: invalid auth token",
        "etcdserver: revision of auth store is old",
        "etcdserver: user name is empty",
    ];

    private static readonly PutRequest AnyPut = new() { Key = Bytes("k") };
    private static readonly MemberAddRequest AnyMember = new() { PeerURLs = { "http://127.0.0.1:2390" } };

    private readonly CoarseTime _time = new();
    private ApiHost _api = null!;
    private int _requests;

    /// <summary>Gets all errors but a denial, which is always the result of a command.</summary>
    private static IEnumerable<KvException> UnknownOutcomes =>
        Enum.GetValues<KvErrorCode>()
            .Where(code => code is not (KvErrorCode.None or KvErrorCode.PermissionDenied))
            .Select(code => new KvException(code, KvOutcome.Unknown));

    public async Task InitializeAsync() =>
        _api = await ApiHost.StartAsync(
            before: _ => Interlocked.Increment(ref _requests),
            addServices: services => services.AddSingleton<TimeProvider>(_time)
        );

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task No_unknown_outcome_gets_a_gRPC_status_that_a_library_repeats()
    {
        Func<Task>[] writes =
        [
            () => _api.Client.Kv.PutAsync(AnyPut).ResponseAsync,
            () => _api.Client.Kv.DeleteRangeAsync(new() { Key = Bytes("k") }).ResponseAsync,
            () => _api.Client.Kv.TxnAsync(new() { Success = { new RequestOp { RequestPut = AnyPut } } }).ResponseAsync,
            () => _api.Client.Lock.UnlockAsync(new() { Key = Bytes("k") }).ResponseAsync,
            () =>
            {
                _api.Store.Fault = null;
                return _api.Client.Cluster.MemberAddAsync(AnyMember).ResponseAsync;
            },
        ];
        foreach (var fault in UnknownOutcomes)
        {
            _api.Store.Fault = fault;
            _api.Store.BeforeMemberAdd = () => _api.Store.Fault = fault;
            foreach (var write in writes)
            {
                var error = await Assert.ThrowsAsync<RpcException>(write);

                Assert.DoesNotContain(error.Status.Detail, RepeatedTexts);
                Assert.True(
                    (error.StatusCode, error.Trailers.GetValue("grpc-retry-pushback-ms"))
                        is
                            (StatusCode.Unavailable, "-1")
                            or
                            (StatusCode.Unknown, _),
                    $"{fault.Code} gives {error.Status}"
                );

                // The .NET client takes these for proof that it may send an unnumbered write again.
                Assert.DoesNotMatch("no leader|not leader|not capable|too many|try again|suspended", error.Message);
            }
        }
    }

    /// <summary>curl repeats a request after a closed connection, and HTTP libraries after 401, 408 or 429.</summary>
    [Theory]
    [InlineData("POST", "/v3/kv/put", new[] { 500, 503 })]
    [InlineData("PUT", "/kv/k", new[] { 504 })]
    public async Task Every_unknown_outcome_gets_a_server_error_over_HTTP(string method, string path, int[] statuses)
    {
        using var http = new HttpClient { BaseAddress = new Uri(_api.Endpoint) };
        foreach (var fault in UnknownOutcomes)
        {
            _api.Store.Fault = fault;
            using var request = new HttpRequestMessage(new HttpMethod(method), path);
            request.Content = new StringContent("""{"key":"aw=="}""");

            using var reply = await http.SendAsync(request);

            Assert.True(statuses.Contains((int)reply.StatusCode), $"{fault.Code} gives {reply.StatusCode}");
            Assert.Null(reply.Headers.RetryAfter);
        }
    }

    [Fact]
    public async Task Every_unknown_outcome_gets_status_500_from_the_Consul_API()
    {
        await using var consul = await ConsulHost.StartAsync();
        using var http = new HttpClient { BaseAddress = consul.Address };
        using var value = new StringContent("v");
        foreach (var fault in UnknownOutcomes)
        {
            consul.Store.Fault = fault;

            using var reply = await http.PutAsync("/v1/kv/k", value);

            Assert.Equal((fault.Code, HttpStatusCode.InternalServerError), (fault.Code, reply.StatusCode));
            Assert.DoesNotContain("try again", await reply.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(KvErrorCode.Timeout, KvOutcome.Unknown, 1)]
    [InlineData(KvErrorCode.Stopped, KvOutcome.Unknown, 1)]
    [InlineData(KvErrorCode.OutOfService, KvOutcome.Unknown, 1)]
    [InlineData(KvErrorCode.Suspended, KvOutcome.DidNotHappen, 3)]
    public async Task A_retry_policy_repeats_only_a_refused_write(KvErrorCode code, KvOutcome outcome, int attempts)
    {
        using var channel = ConnectWithRetryPolicy();
        _api.Store.Fault = new KvException(code, outcome);

        await Assert.ThrowsAsync<RpcException>(() => new KV.KVClient(channel).PutAsync(AnyPut).ResponseAsync);

        Assert.Equal(attempts, _requests);
    }

    [Fact]
    public async Task A_retry_policy_repeats_reads_and_waits_for_a_lock()
    {
        using var channel = ConnectWithRetryPolicy();
        _api.Store.Fault = new KvException(KvErrorCode.Timeout, KvOutcome.Unknown);

        var read = new KV.KVClient(channel).RangeAsync(new() { Key = Bytes("k") });
        await Assert.ThrowsAsync<RpcException>(() => read.ResponseAsync);
        var wait = new V3Lockpb.Lock.LockClient(channel).LockAsync(new() { Name = Bytes("lock"), Lease = 1 });
        await Assert.ThrowsAsync<RpcException>(() => wait.ResponseAsync);

        Assert.Equal(6, _requests);
    }

    [Theory]
    [InlineData("100m", 100)]
    [InlineData("60S", 60_000)]
    public async Task An_early_timer_on_a_fast_clock_does_not_end_a_write_before_its_client(string timeout, int ms)
    {
        var stall = _api.Store.Stall = new TaskCompletionSource();
        var put = CallAsync(Put, AnyPut, timeout);
        await _api.Store.Stalled.Task;

        _time.Advance(TimeSpan.FromMilliseconds(ms * 1.1));
        stall.SetResult();

        Assert.Equal(StatusCode.OK, (await put).StatusCode);
    }

    [Theory]
    [InlineData(Put, StatusCode.Unavailable, TimedOut)]
    [InlineData("/etcdserverpb.KV/Range", StatusCode.DeadlineExceeded, "context deadline exceeded")]
    public async Task After_its_deadline_only_a_read_gets_DeadlineExceeded(string method, StatusCode code, string text)
    {
        _api.Store.Stall = new TaskCompletionSource();

        // A put without a value has the same bytes as a get.
        var call = CallAsync(method, AnyPut, "100m");
        await _api.Store.Stalled.Task;
        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal(new Status(code, text), await call);
    }

    [Fact]
    public async Task A_deadline_that_passes_while_the_write_is_applied_is_not_reported_as_exceeded()
    {
        _api.Store.BeforeCommand = _ => _time.Advance(TimeSpan.FromSeconds(1));

        var status = await CallAsync(Put, AnyPut, "100m");

        Assert.Equal(new Status(StatusCode.Unavailable, TimedOut), status);
        Assert.Equal(1, CountKeys("k", "l"));
    }

    [Fact]
    public async Task A_membership_change_that_meets_its_deadline_times_out_like_a_write()
    {
        _api.Store.BeforeMemberAdd = () => _time.Advance(TimeSpan.FromSeconds(1));

        var status = await CallAsync("/etcdserverpb.Cluster/MemberAdd", AnyMember, "100m");

        Assert.Equal(new Status(StatusCode.Unavailable, TimedOut), status);
    }

    [Fact]
    public async Task A_write_whose_deadline_has_passed_does_not_begin()
    {
        var status = await CallAsync(Put, AnyPut, "0n");

        Assert.Equal(StatusCode.DeadlineExceeded, status.StatusCode);
        Assert.Equal(0, CountKeys("k", "l"));
    }

    [Fact]
    public async Task A_lock_that_is_repeated_after_its_deadline_waits_once()
    {
        var holder = await _api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock") });
        var lease = await _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 });
        var request = new LockRequest { Name = Bytes("lock"), Lease = lease.ID };
        var first = CallAsync("/v3lockpb.Lock/Lock", request, "100m");
        await Poll.UntilAsync("the call waits", () => CountKeys("lock/", "lock0") == 2);

        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(StatusCode.DeadlineExceeded, (await first).StatusCode);
        var second = _api.Client.Lock.LockAsync(request);
        await _api.Client.Lock.UnlockAsync(new UnlockRequest { Key = holder.Key });
        await second;

        Assert.Equal(1, CountKeys("lock/", "lock0"));
    }

    /// <summary>gRPC itself repeats a call whose stream is refused, or lies beyond the last one of a GOAWAY.</summary>
    [Fact]
    public async Task A_member_that_stops_does_not_disown_a_write_that_waits()
    {
        _api.Store.Stall = new TaskCompletionSource();
        var put = _api.Client.Kv.PutAsync(AnyPut).ResponseAsync;
        await _api.Store.Stalled.Task;

        await _api.StopAsync();

        var error = await Assert.ThrowsAsync<RpcException>(() => put);
        Assert.True(error.StatusCode is StatusCode.Unavailable or StatusCode.Internal, error.ToString());
        Assert.DoesNotMatch("REFUSED_STREAM|Connection refused", error.ToString());
    }

    private long CountKeys(string from, string to) =>
        _api.Store.View.Range(new RangeOp(new KeyRange(Bytes(from).Memory, Bytes(to).Memory))).Count;

    /// <summary>Connects with the policy of dotnet-etcd, which repeats every call after Unavailable.</summary>
    private GrpcChannel ConnectWithRetryPolicy()
    {
        var policy = new RetryPolicy
        {
            MaxAttempts = 3,
            InitialBackoff = TimeSpan.FromMilliseconds(1),
            MaxBackoff = TimeSpan.FromMilliseconds(1),
            BackoffMultiplier = 1,
            RetryableStatusCodes = { StatusCode.Unavailable },
        };
        var methods = new MethodConfig { Names = { MethodName.Default }, RetryPolicy = policy };
        return GrpcChannel.ForAddress(_api.Endpoint, new() { ServiceConfig = new() { MethodConfigs = { methods } } });
    }

    /// <summary>Calls as a client whose own timer is late, so that it sees what the member says.</summary>
    private async Task<Status> CallAsync(string method, IMessage message, string timeout)
    {
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Post, _api.Endpoint + method)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent([0, 0, 0, 0, (byte)message.CalculateSize(), .. message.ToByteArray()]),
            Headers = { { "grpc-timeout", timeout } },
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        using var reply = await http.SendAsync(request);
        var fields = reply.Headers.Concat(reply.TrailingHeaders).ToDictionary(f => f.Key, f => f.Value.First());
        return new Status(Enum.Parse<StatusCode>(fields["grpc-status"]), fields.GetValueOrDefault("grpc-message", ""));
    }

    /// <summary>A clock whose timers fire one tick of Windows early.</summary>
    private sealed class CoarseTime : FakeTimeProvider
    {
        private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(16);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime > Tick ? dueTime - Tick : dueTime, period);
    }
}
