using Etcdserverpb;
using PaxosStore.Kv.Keys;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Http;

/// <summary>The keys of the HTTP facade that expire.</summary>
public class ExpiryTests : FacadeTest
{
    private static readonly (string, string) IfMissing = ("If-None-Match", "*");

    [Fact]
    public async Task A_lock_is_renewed_under_one_ETag_and_passes_on_after_its_time()
    {
        var token = ("If-Match", (await PutAsync("/kv/lock?ttl=1000", "a", IfMissing)).Header("ETag")!);
        Api.Store.TimeJump = TimeSpan.FromSeconds(800);
        Assert.InRange(long.Parse((await GetAsync("/kv/lock")).Header("PaxosStore-TTL")!, null), 80, 200);

        var renewed = await RenewAsync("lock", token);
        Assert.Equal(
            (204, "\"2\"", "1000"),
            (renewed.Status, renewed.Header("ETag"), renewed.Header("PaxosStore-TTL"))
        );
        Assert.Equal(2, Api.Store.View.Revision);

        Api.Store.TimeJump = TimeSpan.FromSeconds(1_600);
        await AssertRefusedAsync(412, "PUT", "/kv/lock?ttl=1000", IfMissing);
        Assert.Equal(1, Api.Store.View.LeaseCount);

        Api.Store.TimeJump = TimeSpan.FromSeconds(2_000);
        await Poll.UntilAsync("the lock expires", () => Api.Store.View.LeaseCount == 0);
        await AssertRefusedAsync(404, "POST", "/renew/lock");
        await AssertRefusedAsync(412, "POST", "/renew/lock", token);
        Assert.Equal(204, (await PutAsync("/kv/lock?ttl=1000", "b", IfMissing)).Status);
        await AssertRefusedAsync(412, "POST", "/renew/lock", token);
        await AssertRefusedAsync(412, "DELETE", "/kv/lock", token);
    }

    [Fact]
    public async Task A_put_without_a_ttl_makes_the_key_permanent()
    {
        await PutAsync("/kv/k?ttl=1000", "a");
        await PutAsync("/kv/k", "b");

        Assert.Null((await GetAsync("/kv/k")).Header("PaxosStore-TTL"));
        Assert.Equal(0, Api.Store.View.LeaseCount);
        await AssertRefusedAsync(409, "POST", "/renew/k");
    }

    [Fact]
    public async Task A_renewal_refuses_a_value()
    {
        await PutAsync("/kv/k?ttl=1000", "a");

        Assert.Equal(400, (await SendAsync("POST", "/renew/k", [1])).Status);
    }

    [Fact]
    public async Task A_lock_that_expires_during_its_renewal_is_reported_as_lost()
    {
        var token = ("If-Match", (await PutAsync("/kv/lock?ttl=1000", "a")).Header("ETag")!);
        Api.Store.BeforeCommand = command =>
            Api.Store.TimeJump = TimeSpan.FromSeconds(command is LeaseKeepAliveCommand ? 2_000 : 0);

        Assert.Equal(412, (await RenewAsync("lock", token)).Status);
    }

    [Fact]
    public async Task A_holder_keeps_and_releases_its_lock_in_a_store_that_refuses_all_data()
    {
        var token = ("If-Match", (await PutAsync("/kv/lock?ttl=1000", "a")).Header("ETag")!);
        await Api.Client.Maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace }
        );

        await AssertRefusedAsync(507, "PUT", "/kv/other?ttl=1000");
        Assert.Equal(507, (await TxnAsync("{'then':[{'type':'put','key':'b','value':'','ttl':9}]}")).Status);
        Assert.Equal(204, (await RenewAsync("lock", token)).Status);
        Assert.Equal(204, (await TxnAsync("{'then':[{'type':'delete','key':'lock'}]}")).Status);
        Assert.Equal(0, Api.Store.View.LeaseCount);
    }
}
