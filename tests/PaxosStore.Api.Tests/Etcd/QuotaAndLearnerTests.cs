using Etcdserverpb;
using Grpc.Core;
using Grpc.Health.V1;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Tests the requests that a member rejects when it exceeds its quota or is non-voting.</summary>
public sealed class QuotaAndLearnerTests
{
    private const string NoSpace = "etcdserver: mvcc: database space exceeded";
    private const string NotForLearner = "etcdserver: rpc not supported for learner";

    [Fact]
    public async Task A_full_store_raises_an_alarm_that_clears_when_space_is_freed()
    {
        await using var api = await ApiHost.StartAsync();
        api.Store.QuotaBytes = 10_000;
        await api.Client.PutAsync("k", new string('v', 9_400));
        await AssertRpcErrorAsync(StatusCode.ResourceExhausted, NoSpace, () => api.Client.PutAsync("other"));
        Assert.Equal([new AlarmInfo(InMemoryKvStore.Self, AlarmKind.NoSpace)], api.Store.View.Alarms);

        // Disarming the alarm and deleting the key free no space, because the history still holds the value.
        await api.Client.Maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, Alarm = AlarmType.Nospace }
        );
        Assert.Empty(api.Store.View.Alarms);
        var deleted = await api.Client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("k") });
        await AssertRpcErrorAsync(StatusCode.ResourceExhausted, NoSpace, () => api.Client.PutAsync("other"));

        await api.Client.Kv.CompactAsync(new CompactionRequest { Revision = deleted.Header.Revision });
        Assert.Empty(api.Store.View.Alarms);
        await api.Client.PutAsync("k");
    }

    [Fact]
    public async Task Leases_locks_and_elections_use_the_reserve_of_a_full_store()
    {
        await using var api = await ApiHost.StartAsync();
        api.Store.QuotaBytes = 1;
        await AssertRpcErrorAsync(StatusCode.ResourceExhausted, NoSpace, () => api.Client.PutAsync("k"));

        await api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 });
        await api.Client.Lock.LockAsync(new V3Lockpb.LockRequest { Name = Bytes("l"), Lease = 7 });
        await api.Client.Election.CampaignAsync(new V3Electionpb.CampaignRequest { Name = Bytes("e"), Lease = 7 });

        var large = new V3Lockpb.LockRequest { Name = Bytes(new string('l', 9_000)), Lease = 7 };
        await AssertRpcErrorAsync(StatusCode.Unknown, NoSpace, api.Client.Lock.LockAsync(large));
    }

    [Fact]
    public async Task The_quota_applies_only_to_requests_that_add_data()
    {
        await using var api = await ApiHost.StartAsync();
        await api.Client.PutAsync("k");
        api.Store.QuotaBytes = 1;
        var kv = api.Client.Kv;
        await kv.TxnAsync(Txn([Range("k"), Delete("x")]));
        await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("x") });
        await kv.TxnAsync(Txn([Range("k")], [Put("k")]));
        Assert.Empty(api.Store.View.Alarms);
        await AssertRpcErrorAsync(StatusCode.ResourceExhausted, NoSpace, kv.TxnAsync(Txn([Nested([Put("x")])])));
        Assert.Single(api.Store.View.Alarms);
    }

    [Fact]
    public async Task A_read_only_nested_transaction_bypasses_the_log()
    {
        await using var api = await ApiHost.StartAsync();
        var slot = api.Store.View.AppliedSlot;
        await api.Client.Kv.TxnAsync(Txn([Nested([Range("k")])]));
        Assert.Equal(slot, api.Store.View.AppliedSlot);
    }

    [Theory]
    [InlineData("3.5.33", "3.6", StatusCode.FailedPrecondition)]
    [InlineData("3.6.1", "3.5", StatusCode.Unavailable)]
    [InlineData("3.5.33", "unknown", StatusCode.Unavailable)]
    public async Task A_learner_refuses_with_the_code_that_its_client_retries(
        string own,
        string client,
        StatusCode code
    )
    {
        await using var api = await ApiHost.StartAsync(options => options.ReportedVersion = own);
        api.Store.IsNonVoting = true;

        var put = api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, [new("client-api-version", client)]);

        await AssertRpcErrorAsync(code, NotForLearner, put);
    }

    [Fact]
    public async Task A_member_that_replaces_itself_serves_clients_but_holds_up_a_rolling_restart()
    {
        await using var api = await ApiHost.StartAsync(store: new() { IsNonVoting = true, IsReplacement = true });
        using var http = new HttpClient();

        await api.Client.PutAsync("k");

        using var ready = await http.GetAsync(api.Endpoint + "/readyz");
        Assert.False(ready.IsSuccessStatusCode);
    }

    [Theory]
    [InlineData("3.5.33", StatusCode.Unavailable)]
    [InlineData("3.6.1", StatusCode.FailedPrecondition)]
    public async Task A_learner_serves_only_status_serializable_reads_and_snapshots(string version, StatusCode code)
    {
        await using var api = await ApiHost.StartAsync(options => options.ReportedVersion = version);
        api.Store.IsNonVoting = true;
        var client = api.Client;
        Assert.True((await client.Maintenance.StatusAsync(new StatusRequest())).IsLearner);
        await client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k"), Serializable = true });
        using var snapshot = client.Maintenance.Snapshot(new SnapshotRequest());
        Assert.True(await snapshot.ResponseStream.MoveNext(default));

        await AssertRpcErrorAsync(code, NotForLearner, client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") }));
        await AssertRpcErrorAsync(code, NotForLearner, client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }));
        await AssertRpcErrorAsync(code, NotForLearner, client.Kv.TxnAsync(Txn([Range("k", serializable: true)])));
        await AssertRpcErrorAsync(code, NotForLearner, client.Cluster.MemberListAsync(new MemberListRequest()));
        await AssertRpcErrorAsync(code, NotForLearner, client.Maintenance.HashKVAsync(new HashKVRequest()));
        await AssertRpcErrorAsync(code, NotForLearner, client.Health.CheckAsync(new HealthCheckRequest()));
        using var watch = client.Watch.Watch();
        await AssertRpcErrorAsync(code, NotForLearner, () => watch.ResponseStream.MoveNext(default));
        using var keepAlive = client.Lease.LeaseKeepAlive();
        await AssertRpcErrorAsync(code, NotForLearner, () => keepAlive.ResponseStream.MoveNext(default));
    }
}
