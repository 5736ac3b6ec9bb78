using System.Globalization;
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
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public sealed class ValueFileTests(ITestOutputHelper output)
{
    private const int ValueBytes = 4_096;

    // So many bytes cause a snapshot, which truncates the journal.
    private const int SnapshotKeys = 5_000;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);
    private static readonly ByteString Victim = ByteString.CopyFromUtf8("victim");
    private static readonly ByteString VictimsValue = ByteString.CopyFromUtf8(new string('v', ValueBytes));

    /// <summary>The full profile has 2 GB of values, and the heap of a 1 GB container.</summary>
    [SkippableFact]
    [Trait("Shard", "Nightly")]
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
    public async Task A_hundred_flipped_bits_on_three_members_under_load_are_all_repaired()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        await using var cluster = await TestCluster.StartAsync("damaged-values");
        await cluster.RunAsync(async () =>
        {
            var membership = new Membership(cluster);
            var before = await Task.WhenAll(cluster.Members.Select(membership.MemberAsync));
            var victims = Enumerable.Range(0, 100).Select(CreateVictim).ToList();
            await Task.WhenAll(victims.Select(victim => cluster.Clients[0].Kv.PutAsync(victim).ResponseAsync));
            using var load = new BulkLoad(cluster, keys: 1_000, ValueBytes);
            await load.FillAsync(clients: 4);
            await Poll.UntilAsync("the values are in the files", () =>
                cluster.Members.All(member => victims.All(victim => Find(member, "values", victim.Value) is not null))
            );
            var flips = victims
                .Select((victim, i) => Find(cluster.Members[i % 3], "values", victim.Value)!.Value)
                .ToList();
            using var stop = new CancellationTokenSource();
            var writing = load.PutAsync(puts: 20_000, clients: 4, stop.Token);

            flips.ForEach(Flip);
            await Task.WhenAll(
                cluster.Clients.Select(async client =>
                {
                    foreach (var victim in victims)
                    {
                        var read = await client.Kv.RangeAsync(new RangeRequest { Key = victim.Key });
                        Assert.Equal(victim.Value, read.Kvs.Single().Value);
                    }
                })
            );
            await stop.CancelAsync();
            await writing;

            var repairs = await Task.WhenAll(cluster.Members.Select(CountRepairsAsync));
            Assert.Equal([34, 33, 33], repairs);
            var after = await Task.WhenAll(cluster.Members.Select(membership.MemberAsync));
            Assert.Equal(before.Select(member => member.ID), after.Select(member => member.ID));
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
            using var load = await DamageAsync(cluster);

            var error = await Assert.ThrowsAsync<RpcException>(() =>
                kv.RangeAsync(new RangeRequest { Key = Victim }).ResponseAsync
            );

            Assert.Equal(StatusCode.Unavailable, error.StatusCode);
            await load.AssertNoLostWritesAsync();
            var doctor = await Programs.RunAsync(
                Target.ControlProgram(),
                ["doctor", $"--endpoints={member.ClientUrl}"]
            );
            Assert.Contains("can't repair 1 of its values", doctor.Output, StringComparison.Ordinal);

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
            using var load = await DamageAsync(cluster);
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
                    && !doctor.Output.Contains("can't repair", StringComparison.Ordinal);
            });
            await PaxosctlAsync(member, "snapshot", "save", Path.Combine(cluster.Directory, "backup"));
            await load.AssertNoLostWritesAsync();
        });
    }

    /// <summary>Damages the only copy that a sole member has of a value, and restarts the member.</summary>
    private static async Task<BulkLoad> DamageAsync(TestCluster cluster)
    {
        var member = cluster.Members[0];
        await cluster.Clients[0].Kv.PutAsync(new PutRequest { Key = Victim, Value = VictimsValue });
        var load = new BulkLoad(cluster, SnapshotKeys, ValueBytes);
        await Poll.UntilAsync(
            "the journal has lost the value",
            async () =>
            {
                await load.FillAsync(clients: 4);
                return Find(member, "journal", VictimsValue) is null;
            },
            Timeout
        );
        member.Kill();
        Flip(Find(member, "values", VictimsValue)!.Value);
        await cluster.StartAllAsync();
        return load;
    }

    private static PutRequest CreateVictim(int number)
    {
        var value = new byte[ValueBytes];
        new Random(1_000 + number).NextBytes(value);
        return new PutRequest { Key = ByteString.CopyFromUtf8($"victim/{number}"), Value = ByteString.CopyFrom(value) };
    }

    private static (string File, int Offset)? Find(MemberProcess member, string folder, ByteString value)
    {
        var directory = new DirectoryInfo(Path.Combine(member.DataDirectory, folder));
        foreach (
            var file in directory.Exists ? directory.GetFiles().Select(file => file.FullName).Order().ToList() : []
        )
        {
            try
            {
                if (File.ReadAllBytes(file).AsSpan().IndexOf(value.Span) is >= 0 and var offset)
                {
                    return (file, offset);
                }
            }
            catch (FileNotFoundException)
            {
                // The member has renamed or deleted the file.
                return Find(member, folder, value);
            }
        }

        return null;
    }

    private static void Flip((string File, int Offset) at)
    {
        using var file = File.Open(at.File, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        file.Position = at.Offset + 100;
        var flipped = (byte)(file.ReadByte() ^ 1);
        file.Position--;
        file.WriteByte(flipped);
    }

    private static async Task<int> CountRepairsAsync(MemberProcess member)
    {
        using var http = new HttpClient();
        var page = await http.GetStringAsync(new Uri($"{member.ClientUrl}/metrics"));
        var line = page.Split('\n')
            .Single(line => line.StartsWith("paxosstore_value_repairs_total", StringComparison.Ordinal));
        return int.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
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
