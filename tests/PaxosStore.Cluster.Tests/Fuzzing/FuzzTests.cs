using Etcdserverpb;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>
/// Under broken requests a member stays up, answers quickly, needs little memory and logs no error.
/// The full profile attacks each API for ten minutes.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class FuzzTests(ITestOutputHelper output)
{
    private const double CapMegabytes = 600;
    private const double KeptMegabytes = 150;
    private const long KeptRevisions = 20_000;
    private static readonly TimeSpan Return = TimeSpan.FromSeconds(30);

    public static TheoryData<string> Apis => ["grpc", "protobuf", "json", "url", "tls", "consul", "zookeeper", "dns"];

    [SkippableTheory]
    [MemberData(nameof(Apis))]
    public async Task A_member_survives_fuzzing(string api)
    {
        Skip.If(Target.UnderTest.IsEtcd, "the test checks PaxosStore's log messages");
        var seconds = Profile.Choose(ci: 3, full: 600);
        var seed = TestEnvironment.Seed ?? Profile.Choose(ci: 20, full: Random.Shared.Next(1_000_000));
        var longest = TimeSpan.FromMilliseconds(Profile.Choose(ci: 5000, full: 1000));
        output.WriteLine($"PAXOSTEST_SEED={seed}");
        using var certificates = new TestCertificates();
        var secure = FreePorts.One();
        var consul = FreePorts.One();
        var dns = FreePorts.One();
        var zooKeeper = FreePorts.One();
        string[] flags =
        [
            .. certificates.ClientFlags,
            .. certificates.PeerFlags,
            $"--consul-listen-urls=http://127.0.0.1:{consul}",
            $"--consul-dns-port={dns}",
            "--consul-check-networks=127.0.0.0/8",
            $"--zookeeper-listen-urls=tcp://127.0.0.1:{zooKeeper}",
            "--zookeeper-enforce-quota",
            "--bcrypt-cost=4",
            // A compaction during the restart would change the hash.
            "--auto-compaction-retention=0",
        ];
        var plan = new ClusterPlan("fuzz-" + api, 1, flags) { PeerScheme = "https", SecurePort = secure };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            var fuzzTarget = new FuzzTarget(member, secure, consul, dns, zooKeeper);
            using var attack = await Fuzzer.CreateFuzzerAsync(api, fuzzTarget);

            // The first run is a warm-up that loads and compiles code, so it is not measured.
            await new FuzzRun(fuzzTarget, certificates.Client, attack, seed - 1).RunAsync(TimeSpan.FromSeconds(1));
            var before = member.ResidentMegabytes;
            var phases = Enum.GetValues<Access>();
            var title = $"fuzz {api}: seed {seed}, {seconds} s";
            attack.TakePrivilegedSuccesses();
            foreach (var access in phases)
            {
                await fuzzTarget.EnterAsync(access);
                await attack.PrepareAsync();
                var run = new FuzzRun(fuzzTarget, certificates.Client, attack, seed + (100 * (int)access));
                var result = await run.RunAsync(TimeSpan.FromSeconds(seconds) / phases.Length);
                using (var client = fuzzTarget.Connect())
                {
                    await CompactAsync(client);
                }

                var after = await SettleAsync(member, before + KeptMegabytes);
                var privilegedSuccesses = attack.TakePrivilegedSuccesses();
                Measurements.Report(
                    output,
                    $"{title}, {access}: {result.Requests} "
                        + "requests"
                        + $"{(attack.CountsPrivilegedSuccesses ? $", {privilegedSuccesses} privileged successes" : "")}"
                        + $", slowest answer {result.SlowestFuzzedCall}; honest client: {result.ValidCalls} calls, "
                        + $"slowest {result.SlowestValidCall}; resident {before:F0} MB before, "
                        + $"{result.PeakMegabytes:F0} MB at most, {after:F0} MB after"
                );

                Assert.True(member.IsRunning, "the member died");
                Assert.True(result.Requests > 0 && result.ValidCalls > 0, "nothing was tried");
                Assert.True(
                    result.SlowestValidCall.Duration < longest,
                    $"an honest client waited {result.SlowestValidCall}"
                );
                Assert.True(result.SlowestFuzzedCall.Duration < longest, $"an answer took {result.SlowestFuzzedCall}");
                Assert.True(result.PeakMegabytes < CapMegabytes, $"the member used {result.PeakMegabytes:F0} MB");
                Assert.True(
                    after < before + KeptMegabytes,
                    $"the member had {before:F0} MB before and keeps {after:F0} MB"
                );
                var expectsSuccesses = attack.CountsPrivilegedSuccesses && access != Access.Anonymous;
                Assert.True(
                    expectsSuccesses ? privilegedSuccesses > 0 : privilegedSuccesses == 0,
                    $"{privilegedSuccesses} privileged successes in the phase {access}"
                );
            }

            var slot = await fuzzTarget.SnapshotAsync();
            Assert.Empty(FindFaults(member.LogSinceStart));
            var hash = await fuzzTarget.RestartAndCompareAsync(slot);
            Assert.Empty(FindFaults(member.LogSinceStart));
            Measurements.Report(
                output,
                $"{title}, restart from a snapshot: same digest, and same hash at revision {hash.HashRevision}"
            );
        });
    }

    // The history of a long run is data, and must not count as leaked memory.
    private static async Task CompactAsync(MemberClient client)
    {
        var hash = await client.Maintenance.HashKVAsync(new HashKVRequest());
        var revision = hash.Header.Revision - KeptRevisions;
        if (revision > Math.Max(0, hash.CompactRevision))
        {
            await client.Kv.CompactAsync(new CompactionRequest { Revision = revision });
        }
    }

    // The runtime returns memory to the system with a delay.
    private static async Task<double> SettleAsync(MemberProcess member, double enough)
    {
        await Poll.TryUntilAsync(() => member.ResidentMegabytes <= enough, Return);
        return member.ResidentMegabytes;
    }

    private static IEnumerable<string> FindFaults(string log) =>
        log.Split('\n')
            .Where(line =>
                line.Contains(" ERR ", StringComparison.Ordinal)
                || line.StartsWith("[ERROR]", StringComparison.Ordinal)
                || line.Contains(" CRT ", StringComparison.Ordinal)
                || line.Contains("Unhandled exception", StringComparison.Ordinal)
            );
}
