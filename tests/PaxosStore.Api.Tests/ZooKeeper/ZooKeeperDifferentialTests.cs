using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using Xunit.Abstractions;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>
/// Compares responses with those of a real ZooKeeper, except for the cases in <c>ZooKeeperDifferences</c>.
/// </summary>
[Trait("Suite", "Long")]
public sealed class ZooKeeperDifferentialTests(ITestOutputHelper output) : ZooKeeperTest
{
    [SkippableFact]
    public async Task Responses_to_random_requests_match_ZooKeeper()
    {
        RealZooKeeper.Require();
        var requestCount = Profile.Choose(ci: 5_000, full: 100_000);
        var seed = TestEnvironment.Seed ?? 1;
        var super = ZkAcl.Digest(ZooKeeperRun.Super).Id;
        await using var real = await RealZooKeeper.StartAsync(
            2000,
            "zookeeper.enforceQuota=true",
            "znode.container.checkIntervalMs=86400000",
            $"zookeeper.DigestAuthenticationProvider.superDigest={super}"
        );
        var host = await AddHostAsync(options =>
        {
            options.EnforceQuota = true;
            options.SuperDigest = super;
        });

        var seen = new List<ZkMessage>();
        var report = new Report(seed);
        await DifferentialLoop.RunAsync(report, requestCount, async () =>
        {
            using var run = new ZooKeeperRun(real.Port, host.Port, seed, report);
            if (await run.CompareAsync() is { } transcript)
            {
                report.AddDifference($"PAXOSTEST_SEED={seed}:\n{transcript}");
            }

            seen.AddRange(run.Seen);
            seed++;
        });

        Assert.True(report.Differences.Count == 0, report.ToString());
        var errors = seen.OfType<ZkReply>().CountBy(reply => reply.Error).ToDictionary();
        var events = seen.OfType<ZkEvent>().CountBy(watchEvent => watchEvent.Type).ToDictionary();
        output.WriteLine(
            $"{errors.Values.Sum()} requests without a difference: {string.Join(' ', errors)}; events: "
                + $"{string.Join(' ', events)}"
        );
        Assert.True(
            errors.Count >= 12 && events.Count == 4,
            "The requests did not cover enough error codes and event types."
        );
    }

    [SkippableFact]
    public async Task An_idle_session_expires_as_in_ZooKeeper()
    {
        RealZooKeeper.Require();
        await using var real = await RealZooKeeper.StartAsync();
        var traces = await Task.WhenAll(ExpireAsync(real.Port), ExpireAsync(Host.Port));
        Assert.Equal(traces[0], traces[1]);
    }

    private static async Task<List<object?>> ExpireAsync(int port)
    {
        using var watcher = await ZkClient.ConnectAsync(port);
        using var owner = await ZkClient.ConnectAsync(port);
        await owner.DoAsync(
            Create("/p"),
            Create("/p/a", mode: ZkMode.Ephemeral),
            Create("/p/b", mode: ZkMode.Ephemeral),
            Create("/p/stays")
        );
        await watcher.DoAsync(Exists("/p/a", watch: true), AddWatch("/p", recursive: false));

        // Shorten the timeout only after the setup, so that the session cannot expire early on a slow machine.
        using var silent = await ZkClient.ConnectAsync(port, timeoutMs: 1, owner.Session);
        ZkMessage?[] events = [await watcher.ReceiveAsync(), .. await watcher.EventsAsync()];
        var parent = (await watcher.DoAsync(Exists("/p"))).Stat!;
        var last = await silent.ReceiveAsync();
        using var late = await ZkClient.ConnectAsync(port, resume: owner.Session);
        return
        [
            silent.Session.TimeoutMs,
            .. events.Select(e => $"{e}").Order(),
            parent.Cversion,
            await ChildrenAsync(watcher, "/p"),
            last,
            late.Session.Id,
        ];
    }
}
