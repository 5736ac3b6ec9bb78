using System.Globalization;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd.Http;

/// <summary>Tests the health, version and metrics endpoints.</summary>
public sealed class PageTests : IAsyncLifetime
{
    private ApiHost _api = null!;
    private JsonApi _http = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync();
        _http = new JsonApi(_api.Endpoint);
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Theory]
    [InlineData("/livez", "ok\n")]
    [InlineData("/readyz", "ok\n")]
    [InlineData("/livez?verbose", "[+]serializable_read ok\n[+]apply ok\nok\n")]
    [InlineData(
        "/readyz?verbose&exclude=non_learner&exclude=linearizable_read",
        "[+]data_corruption ok\n[+]serializable_read ok\n[+]vote ok\nok\n"
    )]
    [InlineData("/readyz/linearizable_read?verbose=1", "[+]linearizable_read ok\nok\n")]
    public async Task Probes_succeed_on_a_healthy_member(string path, string text) =>
        Assert.Equal(new JsonAnswer(200, "text/plain; charset=utf-8", text), await _http.GetAsync(path));

    [Fact]
    public async Task The_watchers_are_counted_until_they_are_cancelled_or_their_stream_ends()
    {
        const string Name = "etcd_debugging_mvcc_watcher_total";
        var create = new WatchRequest { CreateRequest = new() { Key = Bytes("k") } };
        Assert.Equal(0, (await MetricsAsync())[Name]);
        using (var stream = _api.Client.Watch.Watch())
        {
            foreach (
                var request in new[]
                {
                    create,
                    create,
                    create,
                    new() { CancelRequest = new() { WatchId = 1 } },
                }
            )
            {
                await stream.RequestStream.WriteAsync(request);
                Assert.True(await stream.ResponseStream.MoveNext());
            }

            Assert.Equal(2, (await MetricsAsync())[Name]);
        }

        await Poll.UntilAsync("no watcher is left", async () => (await MetricsAsync())[Name] == 0);
    }

    [Fact]
    public async Task Puts_deletes_ranges_and_events_are_counted_also_inside_transactions()
    {
        var kv = _api.Client.Kv;
        using var stream = _api.Client.Watch.Watch();
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Bytes("a") } });
        Assert.True(await stream.ResponseStream.MoveNext());
        var read = new RequestOp { RequestRange = new() { Key = Bytes("a") } };
        var write = new RequestOp { RequestPut = new() { Key = Bytes("b") } };
        var nested = new RequestOp { RequestTxn = new() { Success = { read } } };

        await kv.PutAsync(new PutRequest { Key = Bytes("a") });
        await kv.PutAsync(new PutRequest { Key = Bytes("a") });
        await kv.RangeAsync(read.RequestRange);
        await kv.TxnAsync(new TxnRequest { Success = { write, read, nested }, Failure = { write, read } });
        await kv.TxnAsync(new TxnRequest { Success = { read, read } });
        await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("a"), RangeEnd = Bytes("z") });
        await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("missing") });
        for (var events = 0; events < 3; events += stream.ResponseStream.Current.Events.Count)
        {
            Assert.True(await stream.ResponseStream.MoveNext());
        }

        var page = await MetricsAsync();
        Assert.Equal(3, page["etcd_mvcc_put_total"]);
        Assert.Equal(2, page["etcd_mvcc_delete_total"]);
        Assert.Equal(5, page["etcd_mvcc_range_total"]);
        Assert.Equal(3, page["etcd_debugging_mvcc_events_total"]);
    }

    [Fact]
    public async Task The_time_of_the_last_compaction_is_zero_until_there_is_one()
    {
        const string Name = "etcd_debugging_mvcc_db_compaction_last";
        var put = await _api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("a") });
        Assert.Equal(0, (await MetricsAsync())[Name]);
        var before = DateTimeOffset.UtcNow.ToUnixTimeSeconds();

        await _api.Client.Kv.CompactAsync(new CompactionRequest { Revision = put.Header.Revision });

        Assert.InRange((await MetricsAsync())[Name], before, DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
    }

    [Fact]
    public async Task A_stuck_slot_fails_livez()
    {
        _api.Store.StuckSlot = 42;
        var answer = await _http.GetAsync("/livez");

        Assert.Equal(503, answer.Status);
        Assert.Contains("slot 42", answer.Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failed_probe_identifies_the_failed_check()
    {
        _api.Store.Fault = new KvException(KvErrorCode.NoLeader);
        Assert.Equal(
            new JsonAnswer(
                503,
                "text/plain; charset=utf-8",
                "[+]data_corruption ok\n[+]serializable_read ok\n[-]linearizable_read failed: etcdserver: no "
                    + "leader\n[+]non_learner ok\n[+]vote ok\n\n"
            ),
            await _http.GetAsync("/readyz")
        );
        Assert.Equal(503, (await _http.GetAsync("/readyz/linearizable_read")).Status);
        Assert.Equal(200, (await _http.GetAsync("/readyz?exclude=linearizable_read")).Status);
        Assert.Equal(200, (await _http.GetAsync("/livez")).Status);

        _api.Store.IsNonVoting = true;
        Assert.Equal(
            "[-]non_learner failed: local node is learner\n\n",
            (await _http.GetAsync("/readyz/non_learner")).Body
        );

        _api.Store.LacksVote = true;
        Assert.StartsWith("[-]vote failed: ", (await _http.GetAsync("/readyz/vote")).Body, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/readyz/nothing", 404)]
    [InlineData("/livez/linearizable_read", 404)]
    [InlineData("/nothing", 404)]
    [InlineData("/v3", 404)]
    public async Task Unknown_paths_return_404(string path, int status) =>
        Assert.Equal(status, (await _http.GetAsync(path)).Status);

    [Theory]
    [InlineData("/health")]
    [InlineData("/version")]
    [InlineData("/livez")]
    [InlineData("/metrics")]
    [InlineData("/debug/vars")]
    public async Task Endpoints_are_read_only(string path)
    {
        Assert.Equal(200, (await _http.GetAsync(path)).Status);
        Assert.Equal(
            new JsonAnswer(405, "text/plain; charset=utf-8", "Method Not Allowed\n"),
            await _http.PostAsync(path, "")
        );
    }

    [Fact]
    public async Task Metrics_reflect_requests_and_store_state()
    {
        _api.Store.IsReading = true;
        var before = await MetricsAsync();
        Assert.Equal(1, before["etcd_server_has_leader"]);
        Assert.Equal(1, before["etcd_server_is_leader"]);

        // The member has not loaded its state yet. A zero would look like a reset counter.
        Assert.DoesNotContain("etcd_server_proposals_applied_total", before);
        Assert.DoesNotContain("etcd_mvcc_db_total_size_in_bytes", before);
        Assert.True(before["process_resident_memory_bytes"] > 0);

        _api.Store.IsReading = false;
        await _api.Client.PutAsync("a", new string('v', 1000));
        await _http.PostAsync("/v3/kv/put", """{"key":"Yg=="}""");
        await AssertRpcErrorAsync(StatusCode.InvalidArgument, "etcdserver: key is not provided", () =>
            _api.Client.PutAsync("")
        );
        _api.Store.LeaderId = 0;

        var after = await MetricsAsync();
        const string put = "grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"";
        Assert.Equal(2, after["etcd_debugging_mvcc_keys_total"]);
        Assert.Equal(3, after["etcd_debugging_mvcc_current_revision"]);
        Assert.Equal(3, after[$"grpc_server_started_total{{{put}}}"]);
        Assert.Equal(2, after[$"grpc_server_handled_total{{grpc_code=\"OK\",{put}}}"]);
        Assert.Equal(1, after[$"grpc_server_handled_total{{grpc_code=\"InvalidArgument\",{put}}}"]);
        Assert.Equal(3, after[$"grpc_server_handling_seconds_count{{{put}}}"]);
        Assert.Equal(3, after[$"grpc_server_handling_seconds_bucket{{{put},le=\"+Inf\"}}"]);
        Assert.InRange(after["etcd_network_client_grpc_received_bytes_total"], 1000, 1100);
        Assert.InRange(after["etcd_network_client_grpc_sent_bytes_total"], 1, 100);
        Assert.Equal(0, after["etcd_server_has_leader"]);
    }

    [Fact]
    public async Task Size_metrics_report_quota_usage_and_an_unlimited_quota_is_infinite()
    {
        await _api.Client.PutAsync("a", "b");
        _api.Store.QuotaBytes = 10_000;
        _api.Store.StorageBytesInUse = 9_600;
        var bounded = await MetricsAsync();
        Assert.Equal(
            (9_600, 9_600),
            (bounded["etcd_mvcc_db_total_size_in_bytes"], bounded["etcd_mvcc_db_total_size_in_use_in_bytes"])
        );
        Assert.Equal(
            (10_000, 4096),
            (bounded["etcd_server_quota_backend_bytes"], bounded["paxosstore_storage_size_bytes"])
        );

        _api.Store.QuotaBytes = 0;
        Assert.Equal(double.PositiveInfinity, (await MetricsAsync())["etcd_server_quota_backend_bytes"]);
    }

    [Fact]
    public async Task Each_of_a_hundred_quotas_has_metrics_until_it_is_removed()
    {
        const string labels = "{quota=\"100\",resource=\"storage\"}";
        for (var i = 0; i < 100; i++)
        {
            await _api.Client.Quotas.SetAsync(
                new()
                {
                    Prefix = $"{i}/",
                    Application = "shop",
                    LimitBytes = 900,
                    MemoryLimitBytes = 800,
                }
            );
        }

        await _api.Client.PutAsync("99/k", "v");
        var metrics = await MetricsAsync();
        Assert.Equal(205, metrics["paxosstore_prefix_used_bytes" + labels]);
        Assert.Equal(900, metrics["paxosstore_prefix_quota_bytes" + labels]);
        Assert.Equal("99/", (await _api.Client.Quotas.ListAsync(new())).Usages[99].Quota.Prefix);
        Assert.DoesNotMatch("shop|99/", (await _http.GetAsync("/metrics")).Body);

        await _api.Client.Quotas.RemoveAsync(new() { Prefix = "99/" });
        Assert.DoesNotContain("paxosstore_prefix_used_bytes" + labels, (await MetricsAsync()).Keys);
    }

    [Fact]
    public async Task Peer_metrics_disappear_when_the_member_is_removed()
    {
        const ulong peer = 0xAB;
        const string active = "etcd_network_active_peers{Local=\"22\",Remote=\"ab\"}";
        _api.Store.Members =
        [
            .. _api.Store.Members,
            new MemberInfo(peer, "other", ["http://other:2380"], [], IsNonVoting: false),
        ];
        Assert.Equal(1, (await MetricsAsync())[active]);

        _api.Store.Members = [.. _api.Store.Members.Select(member => member with { IsUnreachable = true })];
        Assert.Equal(0, (await MetricsAsync())[active]);

        _api.Store.Members = [.. _api.Store.Members.Where(m => m.Id != peer)];
        Assert.DoesNotContain((await MetricsAsync()).Keys, name => name.Contains("\"ab\"", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Lock_calls_are_counted_but_excluded_from_the_latency_histogram()
    {
        await _api.Client.Lock.LockAsync(new V3Lockpb.LockRequest { Name = ByteString.CopyFromUtf8("l") });
        var metrics = await MetricsAsync();
        Assert.Equal(
            1,
            metrics[
                "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Lock\",grpc_service=\"v3lockpb.Loc"
                    + "k\",grpc_type=\"unary\"}"
            ]
        );
        Assert.DoesNotContain(metrics.Keys, name =>
            name.StartsWith("grpc_server_handling_seconds", StringComparison.Ordinal)
            && name.Contains("\"Lock\"", StringComparison.Ordinal)
        );
    }

    // Reads the metrics, and checks that each sample follows its type and appears once.
    private async Task<Dictionary<string, double>> MetricsAsync()
    {
        var answer = await _http.GetAsync("/metrics");
        Assert.Equal((200, "text/plain; version=0.0.4; charset=utf-8"), (answer.Status, answer.ContentType));
        var samples = new Dictionary<string, double>();
        var metricName = "";
        foreach (var line in answer.Body.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.StartsWith("# TYPE ", StringComparison.Ordinal))
            {
                metricName = line.Split(' ')[2];
            }

            if (line[0] == '#')
            {
                continue;
            }

            Assert.StartsWith(metricName, line, StringComparison.Ordinal);
            var separator = line.LastIndexOf(' ');
            var value = line[(separator + 1)..];
            samples.Add(
                line[..separator],
                value == "+Inf" ? double.PositiveInfinity : double.Parse(value, CultureInfo.InvariantCulture)
            );
        }

        return samples;
    }
}
