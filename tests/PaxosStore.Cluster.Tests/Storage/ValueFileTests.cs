using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>Large values lie in files: a store may exceed the memory, and a damaged value is never served.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Suite", "Long")]
public sealed class ValueFileTests(ITestOutputHelper output)
{
    private const int ValueBytes = 4_096;

    // So many bytes cause a snapshot, after which the journal no longer rewrites their file.
    private const int SnapshotKeys = 5_000;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);
    private static readonly ByteString Victim = ByteString.CopyFromUtf8("victim");
    private static readonly ByteString VictimsValue = ByteString.CopyFromUtf8(new string('v', ValueBytes));

    /// <summary>The full profile has 2 GB of values, and the heap of a 1 GB container.</summary>
    [SkippableFact]
    public async Task A_store_that_exceeds_the_heap_heals_a_wiped_member_and_restores_its_backup()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd does not know its memory limit");
        var heapMegabytes = Profile.Choose(ci: 192L, full: 768L);
        var plan = new ClusterPlan("exceeds-heap", 3, $"--quota-backend-bytes={3L << 30}")
        {
            Wrapper = _ => ["env", $"DOTNET_GCHeapHardLimit={heapMegabytes << 20:x}"],
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            using var load = new BulkLoad(cluster, Profile.Choose(ci: 50_000, full: 524_288), ValueBytes);
            await load.FillAsync(clients: 8);
            var (wiped, membership) = (cluster.Members[0], new Membership(cluster));
            var old = await membership.MemberAsync(wiped);
            using var stop = new CancellationTokenSource();
            var writing = load.PutAsync(long.MaxValue, clients: 6, stop.Token);

            wiped.Kill();
            Directory.Delete(wiped.DataDirectory, recursive: true);
            wiped.Start();
            await Poll.UntilAsync(
                "it has a snapshot",
                () => wiped.LogSinceStart.Contains("caught up from a snapshot", StringComparison.Ordinal),
                Timeout
            );
            await membership.WaitReplacedAsync(wiped, old.ID);
            await stop.CancelAsync();
            var puts = (await writing).Count;
            await load.AssertNoLostWritesAsync();

            var backup = Path.Combine(cluster.Directory, "backup");
            await PaxosctlAsync(wiped, "snapshot", "save", backup);
            var all = new DeleteRangeRequest
            {
                Key = ByteString.CopyFromUtf8("bulk/0000"),
                RangeEnd = ByteString.CopyFromUtf8("bulk/0001"),
            };
            await cluster.Clients[1].Kv.DeleteRangeAsync(all);
            await PaxosctlAsync(wiped, "restore", backup, "--yes", "--no-save");

            await load.AssertNoLostWritesAsync();
            Assert.All(cluster.Members, member => Assert.True(member.IsRunning, member.LogTail));
            Measurements.Report(
                output,
                $"{load.LiveBytes >> 20} MB in heaps of {heapMegabytes} MB; {puts} puts while a member healed; "
                    + "resident "
                    + string.Join(", ", cluster.Members.Select(member => $"{member.ResidentMegabytes:F0} MB"))
            );
        });
    }

    [SkippableFact]
    public async Task Two_members_find_a_damaged_value_without_a_read_and_replace_themselves_in_turn()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        await using var cluster = await TestCluster.StartAsync("damaged-value");
        await cluster.RunAsync(async () =>
        {
            var (damaged, membership) = (cluster.Members[..2], new Membership(cluster));
            var old = await Task.WhenAll(damaged.Select(membership.MemberAsync));
            using var load = await DamageAsync(cluster, ByteString.CopyFromUtf8("a-victim"), damaged);

            foreach (var (member, entry) in damaged.Zip(old).OrderBy(pair => pair.Second.ID))
            {
                await membership.WaitReplacedAsync(member, entry.ID);
                Assert.Contains("the key a-victim is damaged", member.LogSinceStart, StringComparison.Ordinal);
            }

            var read = await cluster
                .Clients[0]
                .Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("a-victim") });
            Assert.Equal(VictimsValue, read.Kvs.Single().Value);
            await load.AssertNoLostWritesAsync();
        });
    }

    [SkippableFact]
    public async Task A_sole_member_serves_all_but_a_damaged_value_and_a_rescue_saves_the_rest()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        await using var cluster = await TestCluster.StartAsync("damaged-sole", size: 1);
        await cluster.RunAsync(async () =>
        {
            var (member, kv) = (cluster.Members[0], cluster.Clients[0].Kv);
            using var load = await DamageAsync(cluster, Victim, [member]);

            var error = await Assert.ThrowsAsync<RpcException>(() =>
                kv.RangeAsync(new RangeRequest { Key = Victim }).ResponseAsync
            );

            Assert.Equal(StatusCode.Unavailable, error.StatusCode);
            await load.AssertNoLostWritesAsync();
            var doctor = await Programs.RunAsync(
                Target.ControlProgram(),
                ["doctor", $"--endpoints={member.ClientUrl}"]
            );
            Assert.Contains("fault in its value files", doctor.Output, StringComparison.Ordinal);

            member.Kill();
            var export = await OfflineAsync(member, "export", Path.Combine(cluster.Directory, "export"));
            Assert.Contains("the keys victim (1 in all)", export.Error, StringComparison.Ordinal);
            var recovery = await OfflineAsync(member, "recover", "--i-accept-data-loss");
            Assert.Contains("the keys victim (1 in all)", recovery.Error, StringComparison.Ordinal);
            await cluster.StartAllAsync();
            Assert.Empty((await kv.RangeAsync(new RangeRequest { Key = Victim })).Kvs);
            await load.AssertNoLostWritesAsync();
        });
    }

    [SkippableFact]
    public async Task A_sole_member_replays_a_comparison_of_a_damaged_value_and_is_well_once_that_is_compacted()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        await using var cluster = await TestCluster.StartAsync("damaged-compared", size: 1);
        await cluster.RunAsync(async () =>
        {
            var (member, kv) = (cluster.Members[0], cluster.Clients[0].Kv);
            using var load = await DamageAsync(cluster, Victim, [member]);
            var swap = new TxnRequest
            {
                Compare =
                {
                    new Compare
                    {
                        Key = Victim,
                        Target = Compare.Types.CompareTarget.Value,
                        Value = VictimsValue,
                    },
                },
                Success =
                {
                    new RequestOp
                    {
                        RequestPut = new PutRequest { Key = Victim, Value = Victim },
                    },
                },
            };

            var swapped = await kv.TxnAsync(swap);
            member.Kill();
            await cluster.StartAllAsync();
            await kv.CompactAsync(new CompactionRequest { Revision = swapped.Header.Revision });

            Assert.True(swapped.Succeeded);
            await Poll.UntilAsync("doctor no longer reports it", async () =>
            {
                var doctor = await Programs.RunAsync(
                    Target.ControlProgram(),
                    ["doctor", $"--endpoints={member.ClientUrl}"]
                );
                return doctor.Output.Contains("quota", StringComparison.Ordinal)
                    && !doctor.Output.Contains("value files", StringComparison.Ordinal);
            });
            await PaxosctlAsync(member, "snapshot", "save", Path.Combine(cluster.Directory, "backup"));
            await load.AssertNoLostWritesAsync();
        });
    }

    /// <summary>Writes a key and many others, flips a bit of its value at some members, and restarts those.</summary>
    private static async Task<BulkLoad> DamageAsync(
        TestCluster cluster,
        ByteString key,
        IReadOnlyList<MemberProcess> members
    )
    {
        await cluster.Clients[0].Kv.PutAsync(new PutRequest { Key = key, Value = VictimsValue });
        var load = new BulkLoad(cluster, SnapshotKeys, ValueBytes);
        await load.FillAsync(clients: 4);
        await Poll.UntilAsync("a snapshot", () =>
            members.All(member => member.LogSinceStart.Contains("snapshot written", StringComparison.Ordinal))
        );
        foreach (var member in members)
        {
            member.Kill();
            var file = Directory.GetFiles(Path.Combine(member.DataDirectory, "values")).Min()!;
            var bytes = await File.ReadAllBytesAsync(file);
            bytes[bytes.AsSpan().IndexOf(VictimsValue.Span) + 100] ^= 1;
            await File.WriteAllBytesAsync(file, bytes);
        }

        await cluster.StartAllAsync();
        return load;
    }

    private static async Task PaxosctlAsync(MemberProcess member, params string[] arguments) =>
        (
            await Programs.RunAsync(
                Target.ControlProgram(),
                [.. arguments, $"--endpoints={member.ClientUrl}"],
                timeout: Timeout
            )
        ).EnsureSuccess();

    private static async Task<ProgramResult> OfflineAsync(MemberProcess member, params string[] arguments)
    {
        var result = await Programs.RunAsync(
            Target.ControlProgram(),
            ["offline", .. arguments, $"--data-dir={member.DataDirectory}"]
        );
        result.EnsureSuccess();
        return result;
    }
}
