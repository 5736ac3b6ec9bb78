using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Cluster.Tests.ZooKeeper;

/// <summary>Tests request ordering and session lifetime while members are killed or paused.</summary>
public sealed partial class ZooKeeperTests
{
    private const int Creates = 1000;
    private const int Window = 100;
    private const int TimeoutMs = 4000;
    private const int TickMs = 2000;

    [SkippableFact]
    public async Task Pipelined_creates_leave_a_prefix_when_the_leader_is_killed()
    {
        for (var round = 0; round < Profile.Choose(ci: 2, full: 10); round++)
        {
            await ensemble.RunAsync(async leader =>
            {
                var parent = $"/pipeline{round}";
                var isAtLeader = round % 2 == 0;
                var killAt = 350 + (round * 37 % 300);
                using var client = await ensemble.ConnectAsync(isAtLeader ? leader : leader + 1);
                await client.DoAsync(Create(parent));
                var replies = await PipelineAsync(client, parent, killAt, ensemble.Member(leader).Kill);

                // Resuming the session fences off in-flight writes from the old connection.
                using var resumed = await ensemble.ConnectAsync(leader + 2, client);
                Assert.Equal(client.Session.Id, resumed.Session.Id);
                var paths = (await resumed.DoAsync(GetChildren(parent)))
                    .Names!.Select(name => $"{parent}/{name}")
                    .Order(StringComparer.Ordinal)
                    .ToArray();
                Assert.Equal(paths.Select((_, i) => $"{parent}/{i:D4}-{i:D10}"), paths);
                Assert.InRange(paths.Length, replies.Count, isAtLeader ? killAt : Creates);
                foreach (var (reply, path) in replies.Zip(paths))
                {
                    Assert.Equal(
                        (ZkError.Ok, path, (await resumed.DoAsync(Exists(path))).Stat!.Czxid),
                        (reply.Error, reply.Path, reply.Zxid)
                    );
                }

                var place = isAtLeader ? "the leader" : "a follower";
                Measurements.Report(
                    output,
                    $"zookeeper: pipeline to {place}, leader killed after {killAt} creates: {replies.Count} "
                        + $"answered, {paths.Length} exist"
                );
            });
        }
    }

    /// <summary>
    /// A client assumes that it holds its lock for one session timeout after it sent its last acknowledged request. The
    /// member therefore must not reply after the session has expired.
    /// </summary>
    [SkippableTheory]
    [InlineData("leader", 0)]
    [InlineData("follower", 1)]
    public Task A_lock_never_has_two_owners_when_a_member_is_paused(string role, int offset) =>
        ensemble.RunAsync(async leader =>
        {
            var member = leader + offset;
            var path = $"/lock-at-{role}";
            using var owner = await ensemble.ConnectAsync(member, timeoutMs: TimeoutMs);
            await owner.DoAsync(Create(path, "owner", ZkMode.Ephemeral));

            // Send the last request late in a tick, when the member's last session renewal is oldest.
            await Task.Delay(TickMs * 3 / 4);
            var trusted = Stopwatch.StartNew();
            await owner.DoAsync(Ping());
            ensemble.Member(member).Pause();
            try
            {
                using var rival = await ensemble.ConnectAsync(member + 1);
                if ((await rival.AskAsync(Exists(path, watch: true))).Error == ZkError.Ok)
                {
                    Assert.Equal(new ZkEvent(ZkEventType.Deleted, path), await rival.ReceiveAsync());
                }

                await rival.DoAsync(Create(path, "rival", ZkMode.Ephemeral));
                Assert.True(
                    trusted.ElapsedMilliseconds >= TimeoutMs,
                    $"the rival has the lock {trusted.ElapsedMilliseconds} ms after the owner's last request"
                );
                await owner.SendAsync(Ping(), GetData(path), SetData(path, "owner"));
            }
            finally
            {
                ensemble.Member(member).Resume();
            }

            Assert.Null(await owner.ReceiveAsync());
            using var expired = await ensemble.ConnectAsync(member, owner);
            Assert.Equal(0, expired.Session.Id);
            using var witness = await ensemble.ConnectAsync(member);
            Assert.Equal("rival", (await witness.DoAsync(GetData(path))).Data);
        });

    [SkippableFact]
    public Task A_session_moves_with_its_znodes_and_watches_and_its_old_connection_cannot_write() =>
        ensemble.RunAsync(async leader =>
        {
            for (var member = leader; member < leader + 3; member++)
            {
                var path = $"/moved{member}";
                using var old = await ensemble.ConnectAsync(member);
                using var other = await ensemble.ConnectAsync(member + 2);
                await old.DoAsync(Create(path, "", ZkMode.Ephemeral));
                await other.DoAsync(SetData(path, "missed"));

                using var moved = await ensemble.ConnectAsync(member + 1, old);
                await moved.DoAsync(SetWatches(old.LastZxid, [path], [], []));
                Assert.Equal([new ZkEvent(ZkEventType.DataChanged, path)], moved.TakeEvents());
                await Assert.ThrowsAnyAsync<IOException>(() => old.AskAsync(Delete(path)));
                Assert.Equal(moved.Session.Id, (await moved.DoAsync(Sync(), Exists(path))).Stat!.EphemeralOwner);
                await moved.DoAsync(CloseSession());
                Assert.Equal(ZkError.NoNode, (await other.AskAsync(Delete(path))).Error);
            }
        });

    [SkippableFact]
    public Task A_session_that_only_reads_on_a_follower_outlives_a_silent_one() =>
        ensemble.RunAsync(async leader =>
        {
            using var reader = await ensemble.ConnectAsync(leader + 1, timeoutMs: TimeoutMs);
            await reader.DoAsync(Create("/reader", "", ZkMode.Ephemeral));
            using var silent = await ensemble.ConnectAsync(leader + 1, timeoutMs: TimeoutMs + 1000);
            await silent.DoAsync(Create("/silent", "", ZkMode.Ephemeral));
            await Poll.UntilAsync(
                "the silent session ends",
                async () => (await reader.AskAsync(Exists("/silent"))).Error != ZkError.Ok,
                Ensemble.MaxWait
            );

            await reader.DoAsync(SetData("/reader", "alive"));
        });

    [SkippableFact]
    public Task Without_a_majority_ruok_answers_and_no_session_ends() =>
        ensemble.RunAsync(async leader =>
        {
            const int timeoutMs = 2 * TimeoutMs;
            using var client = await ensemble.ConnectAsync(leader, timeoutMs: timeoutMs);
            await client.DoAsync(Create("/survivor", "", ZkMode.Ephemeral));
            ensemble.Member(leader + 1).Kill();
            ensemble.Member(leader + 2).Kill();
            var outage = Task.Delay(timeoutMs + TickMs);
            Assert.Null(await client.ReceiveAsync());
            await Assert.ThrowsAnyAsync<IOException>(() =>
                ZkClient.ConnectAsync(ensemble.Port(leader), timeoutMs, client.Session)
            );
            Assert.Equal("imok", await ZkClient.WordAsync(ensemble.Port(leader), "ruok"));
            await outage;

            ensemble.Member(leader + 1).Start();
            using var resumed = await ensemble.ConnectAsync(leader, client);
            Assert.Equal(client.Session.Id, resumed.Session.Id);
            Assert.Equal(client.Session.Id, (await resumed.DoAsync(Exists("/survivor"))).Stat!.EphemeralOwner);
        });

    /// <summary>
    /// Kubernetes starts the second member of a stateful set only after the first one has passed this probe.
    /// </summary>
    [SkippableFact]
    public async Task The_first_member_of_a_new_cluster_answers_ruok_alone()
    {
        var fresh = new Ensemble();
        await using var cluster = fresh.Cluster;
        await cluster.RunAsync(async () =>
        {
            fresh.Member(0).Start();
            Assert.Equal("imok", await Ensemble.RetryAsync(() => ZkClient.WordAsync(fresh.Port(0), "ruok")));
            await Assert.ThrowsAnyAsync<IOException>(() => ZkClient.ConnectAsync(fresh.Port(0)));
        });
    }

    /// <summary>
    /// Sends sequential creates, whose suffixes show their order, and returns the replies. The window keeps the server
    /// from taking all creates as one batch, so the kill finds some answered, some in flight and some unsent.
    /// </summary>
    private static async Task<List<ZkReply>> PipelineAsync(ZkClient client, string parent, int killAt, Action kill)
    {
        var creates = Enumerable
            .Range(0, Creates)
            .Select(i => Create($"{parent}/{i:D4}-", "", ZkMode.Sequential))
            .ToArray();
        var replies = new List<ZkReply>();
        for (var i = 0; i < killAt; i++)
        {
            if (i >= Window)
            {
                replies.Add(Assert.IsType<ZkReply>(await client.ReplyAsync()));
            }

            await client.SendAsync(creates[i]);
        }

        kill();
        Assert.True(await Record.ExceptionAsync(() => client.SendAsync(creates[killAt..])) is null or IOException);
        while (replies.Count < Creates && await client.ReplyAsync() is { } reply)
        {
            replies.Add(reply);
        }

        return replies;
    }
}
