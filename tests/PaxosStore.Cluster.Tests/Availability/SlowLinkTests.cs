using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Runs three members with default timeouts. A proxy limits what each receives from its peers.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class SlowLinkTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const int Megabyte = 1_000_000;
    private const int Megabit = Megabyte / 8;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly List<FaultyLink> _links = [];
    private TestCluster _cluster = null!;
    private int _leader;
    private ulong _term;

    private long RelayedBytes => _links.Sum(link => link.RelayedBytes);

    public async Task InitializeAsync()
    {
        string[] flags = ["--max-request-bytes=20000000", "--auto-compaction-retention=1s"];
        _cluster = await TestCluster.StartAsync(new ClusterPlan("slow-link", 3, flags) { Ports = CreatePorts });
        await Task.WhenAll(Enumerable.Range(0, 3).Select(member => PutAsync(member, "warm-up", Megabyte)));
        _leader = await _cluster.LeaderAsync(Timeout);
        _term = await GetTermAsync();
    }

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _links.ForEach(link => link.Dispose());
    }

    [Fact]
    public Task Six_writers_of_a_megabyte_need_no_election_and_no_resend_on_100_megabits() =>
        _cluster.RunAsync(async () =>
        {
            Limit(100 * Megabit);
            var before = RelayedBytes;
            await Task.WhenAll(Enumerable.Range(0, 6).Select(WriteAsync));

            // Each value travels to two followers, and 20 of the 30 first travel to the leader.
            var sent = (RelayedBytes - before) / Megabyte;
            Measurements.Report(output, $"30 puts of 1 MB on 100 Mbit/s: the members sent {sent} MB, 80 are needed");
            Assert.InRange(sent, 50, 88);
            Assert.Equal(_term, await GetTermAsync());

            async Task WriteAsync(int writer)
            {
                for (var i = 0; i < 5; i++)
                {
                    await PutAsync(writer % 3, $"writer/{writer}", Megabyte);
                }
            }
        });

    [Fact]
    public Task A_cluster_writes_again_after_its_leader_dies_with_16_megabytes_unchosen_on_20_megabits() =>
        _cluster.RunAsync(async () =>
        {
            // The first value occupies the links until the second is proposed, so no learner counts the second's votes.
            int[] followers = [(_leader + 1) % 3, (_leader + 2) % 3];
            var received = await Task.WhenAll(followers.Select(member => GetPeerBytesAsync(member, "received")));
            var relayed = RelayedBytes;
            var queued = await GetSentBytesAsync();
            Limit(8 * Megabit);
            var first = PutAsync(_leader, "first", 4 * Megabyte);
            await UntilQueuedAsync(queued + (2 * 4 * Megabyte));
            var second = PutAsync(_leader, "second", 16 * Megabyte);
            await UntilQueuedAsync(queued + (2 * 20 * Megabyte));

            // The leader stops hearing its followers shortly before they vote.
            Limit(40 * Megabit);
            await Poll.UntilAsync("most of the value has arrived", () => RelayedBytes >= relayed + (35 * Megabyte));
            _links[_leader].IsCut = true;
            foreach (var (member, bytes) in followers.Select((member, i) => (member, received[i] + (20 * Megabyte))))
            {
                await Poll.UntilAsync("the value has arrived", async () =>
                    await GetPeerBytesAsync(member, "received") >= bytes
                );
            }

            Limit(20 * Megabit);
            _cluster.Members[_leader].Kill();
            await Task.WhenAll(first, second)
                .ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
                );

            var before = RelayedBytes;
            var stopwatch = Stopwatch.StartNew();
            await _cluster.WaitServingAsync((_leader + 1) % 3, Timeout);
            await PutAsync((_leader + 1) % 3, "after", 1);
            Measurements.Report(
                output,
                $"leader died with 16 MB unchosen on 20 Mbit/s: writes resume after "
                    + $"{stopwatch.Elapsed.TotalSeconds:F1} s and {(RelayedBytes - before) / Megabyte} MB"
            );
        });

    [Fact]
    public Task A_follower_on_one_megabit_costs_the_leader_no_memory_and_catches_up_later() =>
        _cluster.RunAsync(async () =>
        {
            var slow = (_leader + 1) % 3;
            _links[slow].BytesPerSecond = Megabit;
            var queued = await GetSentBytesAsync();
            var relayed = RelayedBytes;
            var memory = new List<string>();
            for (var i = 1; i <= 200; i++)
            {
                await PutAsync(_leader, "key", Megabyte);
                if (i % 50 == 0)
                {
                    memory.Add($"{_cluster.Members[_leader].ResidentMegabytes:F0}");
                }
            }

            // The leader holds what it has queued and the link has not carried yet.
            var waiting = (await GetSentBytesAsync() - queued - (RelayedBytes - relayed)) / Megabyte;
            Measurements.Report(
                output,
                $"follower on 1 Mbit/s: {waiting} MB wait for it; the leader's MB after each 50 MB: "
                    + string.Join(' ', memory)
            );
            Assert.True(waiting <= 12, $"{waiting} MB wait for the slow follower");
            Assert.Equal(_term, await GetTermAsync());
            _links[slow].BytesPerSecond = null;
            await _cluster.WaitServingAsync(slow, Timeout);
        });

    [Fact]
    public Task A_follower_on_a_thin_link_that_stalls_gets_each_value_about_once() =>
        _cluster.RunAsync(async () =>
        {
            var slow = (_leader + 1) % 3;
            var link = _links[slow];
            link.BytesPerSecond = 24 * Megabit;
            var before = link.RelayedBytes;
            using var stalls = new Timer(_ => link.Stall(TimeSpan.FromSeconds(0.9)), null, dueTime: 0, period: 2_000);
            for (var i = 0; i < 120; i++)
            {
                await PutAsync(_leader, $"key/{i}", Megabyte / 10);
            }

            await _cluster.WaitServingAsync(slow, Timeout);

            var carried = (double)(link.RelayedBytes - before) / Megabyte;
            Measurements.Report(output, $"12 MB for a follower whose link stalls: the link carried {carried:F1} MB");
            Assert.InRange(carried, 12, 12 * 1.3);
        });

    [Fact]
    public Task Resets_by_a_proxy_start_no_series_of_elections() =>
        _cluster.RunAsync(async () =>
        {
            for (var i = 0; i < 8; i++)
            {
                _links.ForEach(link => link.Reset());
                await Task.WhenAll(Enumerable.Range(0, 3).Select(member => PutAsync(member, "key", 1)));
            }

            // On a busy machine, one reconnect may outlast the election timeout.
            var elections = await GetTermAsync() - _term;
            Measurements.Report(output, $"8 resets of all connections: {elections} elections");
            Assert.InRange(elections, 0UL, 2UL);
        });

    private void Limit(int bytesPerSecond) => _links.ForEach(link => link.BytesPerSecond = bytesPerSecond);

    private MemberPorts CreatePorts()
    {
        var ports = MemberPorts.Allocate();
        _links.Add(new FaultyLink(new Uri($"http://127.0.0.1:{ports.Peer}")));
        return ports with { Advertised = _links[^1].Url.Port };
    }

    private async Task PutAsync(int member, string key, int bytes)
    {
        var value = UnsafeByteOperations.UnsafeWrap(RandomNumberGenerator.GetBytes(bytes));
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = value };
        await _cluster.Clients[member].Kv.PutAsync(put, deadline: MemberClient.Within(Timeout));
    }

    private async Task<ulong> GetTermAsync()
    {
        var leader = await _cluster.LeaderAsync(Timeout);
        return (await _cluster.Clients[leader].Maintenance.StatusAsync(new StatusRequest())).RaftTerm;
    }

    private Task UntilQueuedAsync(long bytes) =>
        Poll.UntilAsync("the leader has proposed the value", async () => await GetSentBytesAsync() >= bytes);

    /// <summary>Returns the bytes that the first leader has handed to its connections.</summary>
    private Task<long> GetSentBytesAsync() => GetPeerBytesAsync(_leader, "sent");

    private async Task<long> GetPeerBytesAsync(int member, string direction)
    {
        using var http = new HttpClient();
        var metrics = await http.GetStringAsync(new Uri($"{_cluster.Members[member].ClientUrl}/metrics"));
        var line = metrics
            .Split('\n')
            .Single(l => l.StartsWith($"etcd_network_peer_{direction}_bytes_total", StringComparison.Ordinal));
        return (long)double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
    }
}
