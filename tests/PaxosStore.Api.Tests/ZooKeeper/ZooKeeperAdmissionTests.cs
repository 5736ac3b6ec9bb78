using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv;
using PaxosStore.Testing;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>Tests SASL, the configurable limits, and the log lines of refused requests.</summary>
public sealed class ZooKeeperAdmissionTests : ZooKeeperTest
{
    private static readonly ZkAcl[] KafkaOnly = [new(ZkAcl.All, "sasl", "kafka")];

    [Fact]
    public async Task Without_users_sasl_fails_at_once()
    {
        var errors = await PipelineAsync(await ConnectAsync(), Create("/a", acl: KafkaOnly), Sasl(""), Ping());

        Assert.Equal([ZkError.InvalidAcl, ZkError.AuthFailed, null], errors);
        AssertLoggedOnce(Host, "--zookeeper-jaas-file");
    }

    [Fact]
    public async Task Another_mechanism_fails_at_once()
    {
        var host = await AddSaslHostAsync();

        Assert.Equal([ZkError.AuthFailed, null], await PipelineAsync(await ConnectAsync(host), Sasl("`GSS"), Ping()));
        AssertLoggedOnce(host, "Kerberos");
    }

    [Fact]
    public async Task A_response_cannot_be_replayed()
    {
        var host = await AddSaslHostAsync();
        var response = await SignInAsync(await ConnectAsync(host), "kafka");

        var errors = await PipelineAsync(await ConnectAsync(host), Sasl(""), Sasl(response));

        Assert.Equal([ZkError.Ok, ZkError.AuthFailed], errors);
        AssertLoggedOnce(host, "password");
    }

    [Fact]
    public async Task Required_sasl_closes_other_connections()
    {
        var host = await AddSaslHostAsync();

        var errors = await PipelineAsync(
            await ConnectAsync(host),
            Auth("kafka:secret"),
            Sasl(""),
            Create("/a"),
            Ping()
        );

        Assert.Equal([ZkError.Ok, ZkError.Ok, ZkError.SaslRequired, null], errors);
        AssertLoggedOnce(host, "--zookeeper-require-sasl");
    }

    [Theory]
    [InlineData("kafka", ZkError.NoAuth)]
    [InlineData("admin", ZkError.Ok)]
    public async Task Only_the_super_user_bypasses_acls(string user, ZkError expected)
    {
        var client = await ConnectAsync(await AddSaslHostAsync());
        await SignInAsync(client, user);
        await client.DoAsync(Create("/a", acl: [ZkAcl.Digest("ann:x")]));

        Assert.Equal(expected, (await client.AskAsync(GetData("/a"))).Error);
    }

    [Theory]
    [InlineData(120_000, 120_000)]
    [InlineData(6_000, 6_000)]
    [InlineData(1, 1_000)]
    [InlineData(int.MaxValue, 180_000)]
    public async Task Session_timeouts_have_their_own_bounds(int requested, int granted)
    {
        var host = await AddHostAsync(options =>
        {
            options.MinSessionTimeout = TimeSpan.FromSeconds(1);
            options.MaxSessionTimeout = TimeSpan.FromMinutes(3);
        });

        Assert.Equal(granted, (await ConnectAsync(host, requested)).Session.TimeoutMs);
    }

    [Fact]
    public async Task An_address_at_its_limit_connects_again_after_a_close()
    {
        var host = await AddHostAsync(options => options.MaxClientConnections = 1);
        var first = await ConnectAsync(host);

        await Assert.ThrowsAnyAsync<IOException>(() => ConnectAsync(host));
        first.Dispose();

        await UntilAsync(async () => await Record.ExceptionAsync(() => ConnectAsync(host)) is null);
        AssertLoggedOnce(host, "--zookeeper-max-client-connections");
    }

    [Fact]
    public async Task Repeated_refusals_are_logged_once()
    {
        var client = await ConnectAsync();
        for (var i = 0; i < 3; i++)
        {
            await client.AskAsync(Create("/a", new string('x', 1_100_000)));
            await ConnectAsync(lastZxid: 1_000_000 + i);
        }

        AssertLoggedOnce(Host, "--max-request-bytes");
        AssertLoggedOnce(Host, "has seen zxid");
    }

    [Fact]
    public async Task Only_the_leader_counts_its_reachable_followers()
    {
        var peer = new MemberInfo(1, "peer", ["http://127.0.0.1:1"], [], IsNonVoting: false);
        Store.Members =
        [
            peer with
            {
                Id = InMemoryKvStore.Self,
            },
            peer,
            peer with
            {
                Id = 2,
                IsUnreachable = true,
            },
            peer with
            {
                Id = 3,
                IsNonVoting = true,
            },
        ];

        Assert.Equal(1, await MonitorAsync("zk_synced_followers"));
        Assert.Equal(2, await MonitorAsync("zk_learners"));

        Store.LeaderId = peer.Id;
        Assert.DoesNotContain("followers", await ZkClient.WordAsync(Host.Port, "mntr"), StringComparison.Ordinal);
    }

    private static ZkRequest Sasl(string token) => new(ZkOp.Sasl, token);

    private static void AssertLoggedOnce(ZooKeeperHost host, string text) =>
        Assert.Single(host.Log.Lines(), line => line.Contains(text, StringComparison.Ordinal));

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Reconnects_without_a_sign_in_renew_a_session_for_one_timeout_at_most()
    {
        var host = await AddSaslHostAsync();
        using var holder = await ZkClient.ConnectAsync(host.Port);
        await SignInAsync(holder, "kafka");
        Assert.Contains("not executed", await ZkClient.WordAsync(host.Port, "dump"), StringComparison.Ordinal);

        var stranger = await AddSaslHostAsync(TimeSpan.FromMilliseconds(200));
        await UntilAsync(async () =>
        {
            try
            {
                using var resumed = await ZkClient.ConnectAsync(stranger.Port, timeoutMs: 1_000, holder.Session);
                Assert.Equal(holder.Session.Id, resumed.Session.Id);
                return false;
            }
            catch (IOException)
            {
                return true;
            }
        });
    }

    [Fact]
    public async Task A_sign_in_at_another_member_makes_up_for_a_broken_resume()
    {
        var (first, second) = (await AddSaslHostAsync(), await AddSaslHostAsync());
        using var holder = await ZkClient.ConnectAsync(first.Port);
        await SignInAsync(holder, "kafka");
        for (var round = 0; round < 3; round++)
        {
            using var broken = await ZkClient.ConnectAsync(first.Port, resume: holder.Session);
            using var signedIn = await ZkClient.ConnectAsync(second.Port, resume: holder.Session);
            Assert.Equal(holder.Session.Id, signedIn.Session.Id);
            await SignInAsync(signedIn, "kafka");
            Store.TimeJump += TimeSpan.FromSeconds(30);
        }
    }

    private static async Task<string> SignInAsync(ZkClient client, string user)
    {
        var response = DigestMd5.CreateResponse((await client.DoAsync(Sasl(""))).Data!, user, "secret");
        await client.DoAsync(Sasl(response));
        return response;
    }

    private Task<ZooKeeperHost> AddSaslHostAsync(TimeSpan? tick = null) =>
        AddHostAsync(options =>
        {
            options.TickTime = tick ?? options.TickTime;
            options.SaslUsers = new Dictionary<string, string> { ["kafka"] = "secret", ["admin"] = "secret" };
            options.SuperUser = "admin";
            options.RequireSasl = true;
        });
}
