using PaxosStore.Client;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>PaxosStore.Client against real processes.</summary>
[Trait("Suite", "Long")]
public class DotNetClientTests(ITestOutputHelper output)
{
    private const int Writers = 10;
    private const int WritesPerKill = 500;

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    [SkippableFact]
    public async Task Retried_writes_are_applied_and_watched_exactly_once()
    {
        var kills = Profile.Choose(ci: 4, full: 20);
        var total = kills * WritesPerKill;
        await using var cluster = await TestCluster.StartAsync("exactly-once", 3, "--snapshot-count=100");
        await cluster.RunAsync(async () =>
        {
            using var first = Connect(cluster, 0);
            using var second = Connect(cluster, 1);
            using var third = Connect(cluster, 2);
            PaxosStoreClient[] clients = [first, second, third];
            var watched = first.WatchAsync("counter", fromRevision: 1).Take(total).ToListAsync().AsTask();
            var revisions = new long[total];
            for (var round = 0; round < kills; round++)
            {
                // The rounds kill the leader, a follower, the leader, and all members.
                var leader = await cluster.LeaderAsync(Limit);
                var victims = round % 4 == 3 ? cluster.Members : [cluster.Members[(leader + (round % 2)) % 3]];
                var killed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                var start = round * WritesPerKill;
                var writing = Parallel.ForAsync(
                    start,
                    start + WritesPerKill,
                    new ParallelOptions { MaxDegreeOfParallelism = Writers },
                    async (i, cancellation) =>
                    {
                        if (i == start + (WritesPerKill / 2))
                        {
                            foreach (var victim in victims)
                            {
                                victim.Kill();
                            }

                            killed.SetResult();
                        }

                        revisions[i] = (await clients[i % 3].PutAsync("counter", $"{i}", cancellation)).Revision;
                    }
                );
                await Task.WhenAny(killed.Task, writing);
                await cluster.StartAllAsync();
                await writing;
            }

            var version = (await second.GetAsync("counter"))!.Version;
            var events = await watched.WaitAsync(Limit);
            output.WriteLine($"{total} writes, {kills} kills: version {version}, {events.Count} events");
            Assert.Equal(total, version);
            Assert.Equal(
                revisions.Select((revision, i) => (revision, $"{i}")).Order(),
                events.Select(change => (change.Entry.ModRevision, change.Entry.Value.ToString()))
            );
        });
    }

    [SkippableFact]
    public async Task A_lock_and_a_watch_survive_a_paused_member()
    {
        await using var cluster = await TestCluster.StartAsync("client-pause");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Limit);
            using var client = Connect(cluster, leader);
            using var other = Connect(cluster, leader + 1);
            await using var held = await client.LockAsync("lock");

            // This lease is younger than the lock's and is never renewed.
            var unrenewed = await client.GrantLeaseAsync(held.Lease.TimeToLive);
            await client.PutAsync(Operation.Put("timer", "", unrenewed.Id));
            await using var watch = client.WatchAsync("timer", fromRevision: 1).GetAsyncEnumerator();
            await watch.MoveNextAsync();

            cluster.Members[leader].Pause();
            await watch.MoveNextAsync().AsTask().WaitAsync(Limit);

            Assert.Equal(WatchEventKind.Delete, watch.Current.Kind);
            Assert.True(held.IsHeld);
            Assert.Null(await other.TryLockAsync("lock"));
        });
    }

    [SkippableFact]
    public async Task The_client_and_etcdctl_wait_for_each_others_lock()
    {
        Programs.Require(Target.Etcdctl);
        await using var cluster = await TestCluster.StartAsync("client-lock", size: 1);
        using var client = Connect(cluster, 0);
        await using var held = await client.LockAsync("lock");

        // The shell holds the lock until it has read a line from the pipe.
        var pipe = Path.Combine(cluster.Directory, "release");
        var script = $"mkfifo '{pipe}' && read line < '{pipe}'";
        var etcdctl = Programs.RunAsync(
            Target.Etcdctl,
            ["--endpoints", cluster.Members[0].ClientUrl, "lock", "lock", "--", "sh", "-c", script],
            timeout: Limit
        );
        await UntilTwoContendersAsync();
        Assert.False(File.Exists(pipe));

        await held.DisposeAsync();
        await Poll.UntilAsync("etcdctl holds the lock", () => File.Exists(pipe));
        Assert.Null(await client.TryLockAsync("lock"));
        var waiting = client.LockAsync("lock");
        await UntilTwoContendersAsync();
        Assert.False(waiting.IsCompleted);

        await Programs.RunAsync("sh", ["-c", $"echo > '{pipe}'"]);
        await using var again = await waiting.WaitAsync(Limit);
        Assert.Equal(0, (await etcdctl).ExitCode);

        Task UntilTwoContendersAsync() =>
            Poll.UntilAsync("one holds and one waits", async () =>
                await client.ListAsync(KeyRange.Prefix("lock/")).CountAsync() == 2
            );
    }

    [SkippableFact]
    public async Task Tls_verifies_both_sides()
    {
        using var certificates = new TestCertificates();
        using var foreign = new TestCertificates();
        var plan = new ClusterPlan("client-tls", 1, certificates.ClientFlags)
        {
            ClientScheme = "https",
            Tls = certificates.Client,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await PutAsync(trusted: certificates, presented: certificates, Limit);

        var brief = TimeSpan.FromSeconds(1);
        await Assert.ThrowsAsync<PaxosStoreException>(() => PutAsync(trusted: foreign, presented: certificates, brief));
        await Assert.ThrowsAsync<PaxosStoreException>(() => PutAsync(trusted: certificates, presented: foreign, brief));
        Assert.Equal(3, await PutAsync(trusted: certificates, presented: certificates, Limit));

        async Task<long> PutAsync(TestCertificates trusted, TestCertificates presented, TimeSpan timeout)
        {
            using var client = new PaxosStoreClient(
                new PaxosStoreClientOptions
                {
                    Endpoints = [cluster.Members[0].ClientUrl],
                    CaFile = trusted.At("ca.crt"),
                    CertificateFile = presented.At("client.crt"),
                    KeyFile = presented.At("client.key"),
                    RequestTimeout = timeout,
                }
            );
            return (await client.PutAsync("k", "v")).Revision;
        }
    }

    private static PaxosStoreClient Connect(TestCluster cluster, int firstMember)
    {
        var urls = cluster.Members.Select(member => member.ClientUrl).ToArray();
        return new PaxosStoreClient(
            new PaxosStoreClientOptions
            {
                Endpoints = [.. urls[firstMember..], .. urls[..firstMember]],
                RequestTimeout = Limit,
            }
        );
    }
}
