using System.Text;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Testing;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>Tests the limits on small but expensive requests, and the size exemption for setWatches.</summary>
public sealed class ZooKeeperLimitTests : ZooKeeperTest
{
    [Fact]
    public async Task A_multi_that_copies_a_large_acl_too_often_is_rejected()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/a", acl: [ZkAcl.World(), ZkAcl.Digest(new string('u', 8_000) + ":p")]));
        var reply = await client.AskAsync(Multi([.. Enumerable.Repeat(SetData("/a", ""), 10_000)]));
        Assert.Single(reply.Results!, result => result.Error == ZkError.BadArguments);
        Assert.Equal(0, (await client.DoAsync(Exists("/a"))).Stat!.Version);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_multi_that_compares_many_identities_with_a_long_acl_too_often_is_rejected()
    {
        var client = await ConnectAsync();
        var networks = Enumerable.Range(0, 250).Select(host => new ZkAcl(ZkAcl.All, "ip", $"10.0.0.{host}"));
        await client.DoAsync(Create("/a", acl: [.. networks, ZkAcl.World()]));
        await client.DoAsync([.. Enumerable.Range(0, 31).Select(user => Auth($"u{user}:p"))]);

        var reply = await client.AskAsync(Multi([.. Enumerable.Repeat(Check("/a", 0), 1_000)]));

        Assert.Single(reply.Results!, result => result.Error == ZkError.BadArguments);
        Assert.Equal(ZkError.AuthFailed, (await client.AskAsync(Auth("one-too-many:p"))).Error);
    }

    [Fact]
    public async Task A_multi_that_recomputes_quota_usage_too_often_is_rejected()
    {
        const string stats = "/zookeeper/quota/zookeeper_stats";
        var reply = await (await ConnectAsync()).AskAsync(
            Multi([.. Enumerable.Range(0, 100).Select(i => i % 2 == 0 ? Create(stats) : Delete(stats))])
        );
        Assert.Single(reply.Results!, result => result.Error == ZkError.BadArguments);
    }

    [Fact]
    public async Task SetWatches_stays_within_its_charge_if_it_repeats_a_znode_with_a_long_acl()
    {
        var client = await ConnectAsync();
        var entries = Enumerable.Range(1, 600).Select(i => new ZkAcl(32 * i, "x509", "="));
        await client.DoAsync(Create("/a", acl: [ZkAcl.World(), .. entries]));

        await client.DoAsync(SetWatches(1L << 60, [.. Enumerable.Repeat("/a", 1_000)], [], []), SetData("/a", ""));

        Assert.Equal([DataChanged("/a")], await client.EventsAsync());
    }

    [Theory]
    [InlineData(3_400)]
    [InlineData(3_600)]
    [InlineData(5_000)]
    public async Task SetWatches_reports_each_missed_event_once_if_its_reply_makes_it_a_large_read(int count)
    {
        var client = await ConnectAsync();

        await client.DoAsync(SetWatches(0, [.. Enumerable.Range(0, count).Select(i => $"/missing{i}")], [], []));

        Assert.Equal(count, (await client.EventsAsync()).Length);
    }

    [Fact]
    public async Task A_recursive_watch_has_a_maximum_depth_and_sees_everything_below()
    {
        var client = await ConnectAsync();
        var paths = Enumerable.Range(1, 40).Select(depth => string.Concat(Enumerable.Repeat("/a", depth))).ToArray();
        Assert.Equal(ZkError.BadArguments, (await client.AskAsync(AddWatch(paths[32], recursive: true))).Error);

        await client.DoAsync([AddWatch(paths[31], recursive: true), .. paths.Select(path => Create(path))]);

        Assert.Equal(paths[31..].Select(Created), await client.EventsAsync());
    }

    [Fact]
    public async Task A_multiRead_with_an_oversized_response_is_rejected()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/a", new string('x', 1_000_000)));
        Assert.Equal(
            [(ZkError)(-5), ZkError.Ok],
            await PipelineAsync(client, MultiRead([.. Enumerable.Repeat(GetData("/a"), 20)]), Ping())
        );
    }

    [Theory]
    [InlineData(80_000, false)]
    [InlineData(80_001, true)]
    public void A_multi_has_a_maximum_number_of_operations(int count, bool isRefused)
    {
        var body = new JuteWriter();
        for (var i = 0; i < count; i++)
        {
            body.Int((int)OpCode.Check).Bool(false).Int(-1).Text("/").Int(-1);
        }

        body.Int(-1).Bool(true).Int(-1);

        Assert.Equal(isRefused, Request.Decode(OpCode.Multi, new JuteReader(body.Written)) is Request.Refused);
    }

    [Fact]
    public async Task A_pipeline_that_exceeds_the_work_budget_is_applied_completely_and_in_order()
    {
        const string stats = "/zookeeper/quota/zookeeper_stats";
        ZkRequest[] round = [Create(stats), Exists(stats), Delete(stats)];

        var errors = await PipelineAsync(await ConnectAsync(), [.. Enumerable.Repeat(round, 50).SelectMany(r => r)]);

        Assert.Equal(Enumerable.Repeat<ZkError?>(ZkError.Ok, 150), errors);
    }

    [Fact]
    public async Task SetWatches_is_exempt_from_the_request_size_limit()
    {
        var client = await ConnectAsync();
        string[] paths = [.. Enumerable.Range(0, 2_000).Select(i => $"/{i}".PadRight(1_000, 'x'))];
        await client.DoAsync(SetWatches(0, [], paths, []), Create(paths[^1]));
        Assert.Equal([Created(paths[^1])], client.TakeEvents());
    }

    [Fact]
    public void Decoding_invalid_utf8_does_not_increase_its_size() =>
        Assert.Equal(3, Encoding.UTF8.GetByteCount(new JuteReader(Convert.FromHexString("000000032FFFFF")).Text()));
}
