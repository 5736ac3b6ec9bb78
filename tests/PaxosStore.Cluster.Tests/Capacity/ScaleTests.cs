using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Testing;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>
/// Verifies that one member handles many watchers, leases and connections. The full profile runs these tests at
/// full size.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class ScaleTests(ITestOutputHelper output)
{
    private const int Rounds = 5;
    private const int ValueBytes = 50_000;
    private const double AllowedMegabytes = 60;
    private static readonly int Percent = Profile.Choose(ci: 2, full: 100);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [SkippableFact]
    public Task Many_watchers_on_separate_keys_receive_only_their_own_events() =>
        OnMemberAsync("scale-keys", async (member, client) =>
        {
            var count = 1000 * Percent;
            var before = member.ResidentMegabytes;
            var clock = Stopwatch.StartNew();
            using var watchers = await ManyWatchers.OpenAsync(member, count, Key);
            var opened = clock.Elapsed;
            var worst = TimeSpan.Zero;
            var step = Math.Max(1, count / 200);
            var puts = 0;
            for (var i = 0; i < count; i += step)
            {
                clock.Restart();
                await PutAsync(client, Key(i), []);
                await watchers.WaitEventsAsync(++puts);
                worst = clock.Elapsed > worst ? clock.Elapsed : worst;
            }

            // Each watcher expects one event, so a larger count would show that a watcher got another one's event.
            await client.Kv.RangeAsync(new RangeRequest { Key = Key(0) });
            Assert.Equal(puts, watchers.Events);
            Report(
                $"{count} watchers on keys of their own",
                $"opened in {opened.TotalSeconds:F1} s; write to event at most {worst.TotalMilliseconds:F0} ms",
                before,
                member
            );
        });

    [SkippableFact]
    public Task Many_watchers_on_one_key_receive_every_event() => OnMemberAsync("scale-key", async (member, client) =>
        {
            var count = 100 * Percent;
            var before = member.ResidentMegabytes;
            using var watchers = await ManyWatchers.OpenAsync(member, count, _ => Key(0));
            var times = new List<double>();
            for (var round = 1; round <= Rounds; round++)
            {
                var clock = Stopwatch.StartNew();
                await PutAsync(client, Key(0), new byte[100]);
                await watchers.WaitEventsAsync((long)count * round);
                times.Add(clock.Elapsed.TotalMilliseconds);
            }

            Assert.Equal((long)count * Rounds, watchers.Events);
            Report(
                $"{count} watchers on one key",
                $"a write has reached all after {times.Order().ElementAt(Rounds / 2):F0} ms (at most {times.Max():F0})",
                before,
                member
            );
        });

    [SkippableFact]
    public Task Many_leases_can_be_kept_alive() => OnMemberAsync("scale-leases", async (member, _) =>
        {
            var count = 1000 * Percent;
            var ttl = Percent < 50 ? 6 : 60;
            var before = member.ResidentMegabytes;
            using var leases = new ManyLeases(member, ttl);
            var clock = Stopwatch.StartNew();
            await leases.GrantAsync(count);
            var granted = clock.Elapsed;
            clock.Restart();
            var kept = await leases.KeepAliveAsync(TimeSpan.FromSeconds(5), TimeSpan.Zero);
            var rate = kept / clock.Elapsed.TotalSeconds;
            await leases.KeepAliveAsync(TimeSpan.FromSeconds(ttl * 1.25), TimeSpan.FromSeconds(ttl / 3.0));
            Assert.Equal(count, await leases.CountAsync());
            Report(
                $"{count} leases",
                $"granted at {count / granted.TotalSeconds:F0}/s; {rate:F0} keep-alives/s; none of {ttl} s "
                    + $"gone after {ttl * 1.25:F0} s",
                before,
                member
            );
        });

    [SkippableFact]
    public Task Connections() => OnMemberAsync("scale-connections", async (member, _) =>
        {
            var count = 100 * Percent;
            Assert.True(
                OpenFiles() > count + 1000,
                $"{count} connections need as many open files and some more; {OpenFiles()} are allowed (ulimit -n)"
            );
            var before = member.ResidentMegabytes;
            var clients = Enumerable.Range(0, count).Select(i => new MemberClient($"{i}", member.ClientUrl)).ToArray();
            try
            {
                var clock = Stopwatch.StartNew();
                await ForEachAsync(clients, c => c.ReadRevisionAsync(Timeout));
                var opened = clock.Elapsed;
                clock.Restart();
                await ForEachAsync(clients, c => PutAsync(c, Key(0), []));
                Report(
                    $"{count} connections",
                    $"opened in {opened.TotalSeconds:F1} s; then a write on each in {clock.Elapsed.TotalSeconds:F1} s",
                    before,
                    member
                );
            }
            finally
            {
                Array.ForEach(clients, c => c.Dispose());
            }
        });

    [SkippableFact]
    public Task A_stalled_watcher_uses_bounded_memory() => OnMemberAsync("scale-slow", async (member, client) =>
        {
            var megabytes = Math.Max(10, Percent);
            var before = member.ResidentMegabytes;
            await WriteAsync(member, client, megabytes, compact: true);
            var (without, _) = await WriteAsync(member, client, megabytes, compact: true);
            using var slow = await SlowWatcher.OpenAsync(member, Key(0));
            var (with, last) = await WriteAsync(member, client, megabytes, compact: true);
            var (events, compacted) = await slow.ReadAsync(last, Timeout);
            Assert.True(
                with < without + AllowedMegabytes,
                $"at most {without:F0} MB without the watcher, {with:F0} MB with it"
            );

            using var secondWatcher = await SlowWatcher.OpenAsync(member, Key(0));
            (_, last) = await WriteAsync(member, client, megabytes, compact: false);
            var (all, cut) = await secondWatcher.ReadAsync(last, Timeout);
            Assert.Equal((Writes(megabytes), false), (all, cut));
            var end = compacted ? $"{events} events, then compacted" : $"all {events} events";
            Report(
                "a watcher that does not read",
                $"{megabytes} MB of events pass: at most {with:F0} MB resident, {without:F0} MB without it; "
                    + $"then it gets {end}; uncompacted, it gets all {all}",
                before,
                member
            );
        });

    private static async Task OnMemberAsync(string purpose, Func<MemberProcess, MemberClient, Task> scenario)
    {
        await using var cluster = await TestCluster.StartAsync(purpose, size: 1);
        await cluster.RunAsync(() => scenario(cluster.Members[0], cluster.Clients[0]));
    }

    private void Report(string what, string figures, double before, MemberProcess member) =>
        Measurements.Report(
            output,
            $"scale | {what} | {figures} | {before:F0} MB | {member.ResidentMegabytes:F0} MB |"
        );

    /// <summary>Overwrites one key repeatedly. Returns the member's peak memory usage and the last revision.</summary>
    private static async Task<(double Megabytes, long Last)> WriteAsync(
        MemberProcess member,
        MemberClient client,
        int megabytes,
        bool compact
    )
    {
        var peak = 0.0;
        var last = 0L;
        var value = new byte[ValueBytes];
        for (var i = 1; i <= Writes(megabytes); i++)
        {
            last = await PutAsync(client, Key(0), value);
            if (i % 50 != 0)
            {
                continue;
            }

            peak = Math.Max(peak, member.ResidentMegabytes);
            if (compact)
            {
                await client.Kv.CompactAsync(
                    new CompactionRequest { Revision = last },
                    deadline: MemberClient.Within(Timeout)
                );
            }
        }

        return (peak, last);
    }

    private static int Writes(int megabytes) => megabytes * 1_000_000 / ValueBytes;

    private static async Task<long> PutAsync(MemberClient client, ByteString key, byte[] value)
    {
        var request = new PutRequest { Key = key, Value = UnsafeByteOperations.UnsafeWrap(value) };
        return (await client.Kv.PutAsync(request, deadline: MemberClient.Within(Timeout))).Header.Revision;
    }

    private static Task ForEachAsync(MemberClient[] clients, Func<MemberClient, Task> act) =>
        Parallel.ForEachAsync(clients, new ParallelOptions { MaxDegreeOfParallelism = 50 }, async (client, _) =>
            await act(client)
        );

    private static ByteString Key(int i) => ByteString.CopyFromUtf8($"scale/{i}");

    private static long OpenFiles()
    {
        var fields = File.ReadLines("/proc/self/limits")
            .First(l => l.StartsWith("Max open files", StringComparison.Ordinal))
            .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        return long.TryParse(fields[4], out var hard) ? hard : long.MaxValue;
    }
}
