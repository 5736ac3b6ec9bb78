using System.Security.Cryptography;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Kv;
using PaxosStore.Testing;
using static Etcdserverpb.AlarmRequest.Types;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Tests etcd's Maintenance service.</summary>
public sealed class MaintenanceContractTests : IAsyncLifetime
{
    private const string NoSpace = "etcdserver: mvcc: database space exceeded";
    private const string Corrupt = "etcdserver: corrupt cluster";

    private ApiHost _api = null!;

    private Maintenance.MaintenanceClient Maintenance => _api.Client.Maintenance;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task Status_reports_the_state_of_the_member()
    {
        _api.Store.QuotaBytes = 1 << 20;
        _api.Store.StorageBytesInUse = 50_000;
        var status = await Maintenance.StatusAsync(new StatusRequest());
        Assert.Equal(
            ("3.5.33", 50_000L, 50_000L, 0x22ul, 7ul),
            (status.Version, status.DbSize, status.DbSizeInUse, status.Leader, status.RaftTerm)
        );
        Assert.Equal((1L << 20, "", false), (status.DbSizeQuota, status.StorageVersion, status.IsLearner));
        Assert.Empty(status.Errors);
    }

    [Fact]
    public async Task An_empty_store_reports_one_page_and_an_unlimited_quota_is_negative()
    {
        _api.Store.QuotaBytes = 0;
        _api.Store.StorageBytesInUse = 0;
        var status = await Maintenance.StatusAsync(new StatusRequest());
        Assert.Equal((4096L, 4096L, -1L), (status.DbSize, status.DbSizeInUse, status.DbSizeQuota));
    }

    [Fact]
    public async Task Alarms_are_raised_listed_shown_and_disarmed()
    {
        Assert.Equal([(77ul, AlarmType.Nospace)], await AlarmAsync(AlarmAction.Activate, AlarmType.Nospace, 77));
        Assert.Equal([(77ul, AlarmType.Nospace)], await AlarmAsync(AlarmAction.Activate, AlarmType.Nospace, 77));
        Assert.Equal([(0ul, AlarmType.Nospace)], await AlarmAsync(AlarmAction.Activate, AlarmType.Nospace));
        (ulong, AlarmType)[] both = [(0ul, AlarmType.Nospace), (77ul, AlarmType.Nospace)];
        Assert.Equal(both, await AlarmAsync(AlarmAction.Get, AlarmType.None));
        Assert.Equal(both, await AlarmAsync(AlarmAction.Get, AlarmType.Nospace, 5));
        Assert.Empty(await AlarmAsync(AlarmAction.Get, AlarmType.Corrupt));
        Assert.Equal(
            ["alarm:NOSPACE ", "memberID:77 alarm:NOSPACE "],
            (await Maintenance.StatusAsync(new StatusRequest())).Errors
        );

        Assert.Empty(await AlarmAsync(AlarmAction.Deactivate, AlarmType.Nospace, 78));
        Assert.Empty(await AlarmAsync(AlarmAction.Deactivate, AlarmType.None, 77));
        Assert.Equal([(77ul, AlarmType.Nospace)], await AlarmAsync(AlarmAction.Deactivate, AlarmType.Nospace, 77));
        Assert.Equal([(0ul, AlarmType.Nospace)], await AlarmAsync(AlarmAction.Deactivate, AlarmType.Nospace));
        Assert.Empty(await AlarmAsync(AlarmAction.Get, AlarmType.None));
    }

    [Theory]
    [InlineData(AlarmAction.Activate, AlarmType.None)]
    [InlineData(AlarmAction.Activate, (AlarmType)5)]
    [InlineData(AlarmAction.Deactivate, (AlarmType)5)]
    [InlineData((AlarmAction)3, AlarmType.Nospace)]
    public async Task An_unknown_alarm_type_or_action_is_rejected(AlarmAction action, AlarmType alarm) =>
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            "etcdserver: unknown alarm",
            Maintenance.AlarmAsync(new AlarmRequest { Action = action, Alarm = alarm })
        );

    [Fact]
    public async Task The_NoSpace_alarm_rejects_only_requests_that_add_data()
    {
        await _api.Client.PutAsync("a");
        await AlarmAsync(AlarmAction.Activate, AlarmType.Nospace, 77);
        var kv = _api.Client.Kv;
        await AssertRpcErrorAsync(
            StatusCode.ResourceExhausted,
            NoSpace,
            kv.PutAsync(new PutRequest { Key = Bytes("a") })
        );
        await AssertRpcErrorAsync(StatusCode.ResourceExhausted, NoSpace, kv.TxnAsync(Txn([Range("a")], [Put("a")])));
        await AssertRpcErrorAsync(
            StatusCode.ResourceExhausted,
            NoSpace,
            _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 9 })
        );
        Assert.Equal(1, (await kv.RangeAsync(new RangeRequest { Key = Bytes("a") })).Count);
        await kv.TxnAsync(Txn([Range("a")]));
        await kv.TxnAsync(Txn([Delete("a")]));
        await kv.CompactAsync(new CompactionRequest { Revision = 2 });
        await AlarmAsync(AlarmAction.Deactivate, AlarmType.Nospace, 77);
        await _api.Client.PutAsync("a");
    }

    [Fact]
    public async Task The_Corrupt_alarm_rejects_writes_and_linearizable_reads()
    {
        await _api.Client.PutAsync("a");
        await AlarmAsync(AlarmAction.Activate, AlarmType.Corrupt, 77);
        var kv = _api.Client.Kv;
        await AssertRpcErrorAsync(StatusCode.DataLoss, Corrupt, kv.PutAsync(new PutRequest { Key = Bytes("a") }));
        await AssertRpcErrorAsync(
            StatusCode.DataLoss,
            Corrupt,
            kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("a") })
        );
        await AssertRpcErrorAsync(
            StatusCode.DataLoss,
            Corrupt,
            kv.CompactAsync(new CompactionRequest { Revision = 2 })
        );
        await AssertRpcErrorAsync(StatusCode.DataLoss, Corrupt, kv.RangeAsync(new RangeRequest { Key = Bytes("a") }));
        await AssertRpcErrorAsync(StatusCode.DataLoss, Corrupt, kv.TxnAsync(Txn([Range("a")])));
        await AssertRpcErrorAsync(
            StatusCode.DataLoss,
            Corrupt,
            _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 9 })
        );
        Assert.Equal(1, (await kv.RangeAsync(new RangeRequest { Key = Bytes("a"), Serializable = true })).Count);
        Assert.True((await kv.TxnAsync(Txn([Range("a", serializable: true)]))).Succeeded);
        await _api.Client.Cluster.MemberListAsync(new MemberListRequest { Linearizable = true });
        await Maintenance.HashKVAsync(new HashKVRequest());
    }

    [Fact]
    public async Task The_health_endpoint_reports_alarms_unless_they_are_excluded()
    {
        using var http = new HttpClient { BaseAddress = new Uri(_api.Endpoint) };
        await AlarmAsync(AlarmAction.Activate, AlarmType.Nospace, 77);
        var reply = await http.GetAsync("/health");
        Assert.Equal("""{"health":"false","reason":"ALARM NOSPACE"}""", await reply.Content.ReadAsStringAsync());
        Assert.Equal(503, (int)reply.StatusCode);
        Assert.Equal("""{"health":"true","reason":""}""", await http.GetStringAsync("/health?exclude=NOSPACE"));
    }

    [Fact]
    public async Task A_suspended_store_is_not_healthy_and_serves_only_serializable_reads()
    {
        using var http = new HttpClient { BaseAddress = new Uri(_api.Endpoint) };
        var read = new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") };
        await _api.Client.Restore.StepAsync(new() { Suspend = new() });

        var reply = await http.GetAsync("/health");
        Assert.Equal("""{"health":"false","reason":"SUSPENDED"}""", await reply.Content.ReadAsStringAsync());
        Assert.Contains("suspended", Assert.Single((await Maintenance.StatusAsync(new StatusRequest())).Errors));
        var refused = await Assert.ThrowsAsync<RpcException>(() => _api.Client.Kv.RangeAsync(read).ResponseAsync);
        Assert.Equal(StatusCode.Unavailable, refused.StatusCode);
        read.Serializable = true;
        Assert.Empty((await _api.Client.Kv.RangeAsync(read)).Kvs);
    }

    [Fact]
    public async Task Different_states_have_different_hashes()
    {
        await _api.Client.PutAsync("a");
        var first = await Maintenance.HashKVAsync(new HashKVRequest());
        var whole = await Maintenance.HashAsync(new HashRequest());
        await _api.Client.PutAsync("a", "other");
        var second = await Maintenance.HashKVAsync(new HashKVRequest());
        Assert.Equal((2L, 3L, -1L), (first.HashRevision, second.HashRevision, second.CompactRevision));
        Assert.NotEqual(first.Hash, second.Hash);
        Assert.NotEqual(whole.Hash, (await Maintenance.HashAsync(new HashRequest())).Hash);
        Assert.Equal(first.Hash, (await Maintenance.HashKVAsync(new HashKVRequest { Revision = 2 })).Hash);
        await AssertRpcErrorAsync(
            StatusCode.OutOfRange,
            "etcdserver: mvcc: required revision is a future revision",
            Maintenance.HashKVAsync(new HashKVRequest { Revision = 4 })
        );
        await _api.Client.Kv.CompactAsync(new CompactionRequest { Revision = 3 });
        await AssertRpcErrorAsync(
            StatusCode.OutOfRange,
            "etcdserver: mvcc: required revision has been compacted",
            Maintenance.HashKVAsync(new HashKVRequest { Revision = 2 })
        );
    }

    [Fact]
    public async Task MoveLeader_must_run_on_the_leader_and_target_a_voter()
    {
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: bad leader transferee",
            Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = 5 })
        );
        _api.Store.Members = [.. _api.Store.Members, new MemberInfo(5, "five", ["http://127.0.0.1:1"], [], false)];
        Assert.Null((await Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = 5 })).Header);
        Assert.Equal(5ul, _api.Store.LeaderId);
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: not leader",
            Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = InMemoryKvStore.Self })
        );
    }

    [Fact]
    public async Task Defragmentation_reaches_the_member()
    {
        Assert.Null((await Maintenance.DefragmentAsync(new DefragmentRequest())).Header);
        Assert.Equal(1, _api.Store.Defragmentations);
    }

    [Theory]
    [InlineData(
        DowngradeRequest.Types.DowngradeAction.Validate,
        "3.4",
        StatusCode.InvalidArgument,
        "invalid downgrade target version"
    )]
    [InlineData(
        DowngradeRequest.Types.DowngradeAction.Enable,
        "3.4.0",
        StatusCode.InvalidArgument,
        "invalid downgrade target version"
    )]
    [InlineData(
        DowngradeRequest.Types.DowngradeAction.Validate,
        "x",
        StatusCode.InvalidArgument,
        "wrong downgrade target version format"
    )]
    [InlineData(
        DowngradeRequest.Types.DowngradeAction.Cancel,
        "",
        StatusCode.FailedPrecondition,
        "no inflight downgrade job"
    )]
    public async Task Downgrade_requests_are_rejected(
        DowngradeRequest.Types.DowngradeAction action,
        string version,
        StatusCode code,
        string text
    ) =>
        await AssertRpcErrorAsync(
            code,
            "etcdserver: " + text,
            Maintenance.DowngradeAsync(new DowngradeRequest { Action = action, Version = version })
        );

    [Theory]
    [InlineData(0)]
    [InlineData(1_400_000)]
    public async Task A_snapshot_announces_its_length_and_ends_with_its_hash(int valueBytes)
    {
        await _api.Client.Kv.PutAsync(
            new PutRequest { Key = Bytes("a"), Value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(valueBytes)) }
        );
        using var call = Maintenance.Snapshot(new SnapshotRequest());
        var blobs = new List<SnapshotResponse>();
        while (await call.ResponseStream.MoveNext(default))
        {
            blobs.Add(call.ResponseStream.Current);
        }

        var image = blobs.SkipLast(1).SelectMany(b => b.Blob.ToByteArray()).ToArray();
        Assert.True(image.Length > valueBytes);
        Assert.Equal(0, image.Length % 4096);
        Assert.Equal(SHA256.HashData(image), blobs[^1].Blob.ToByteArray());
        Assert.Equal((ulong)(image.Length + 32 - blobs[0].Blob.Length), blobs[0].RemainingBytes);
        Assert.Equal(0ul, blobs[^1].RemainingBytes);
        Assert.All(blobs, b => Assert.InRange(b.Blob.Length, 1, 32 * 1024));
        Assert.All(blobs.SkipLast(1), b => Assert.NotEqual(0ul, b.RemainingBytes));
    }

    private async Task<(ulong, AlarmType)[]> AlarmAsync(AlarmAction action, AlarmType alarm, ulong member = 0)
    {
        var reply = await Maintenance.AlarmAsync(
            new AlarmRequest
            {
                Action = action,
                Alarm = alarm,
                MemberID = member,
            }
        );
        return [.. reply.Alarms.Select(a => (a.MemberID, a.Alarm))];
    }
}
