using Etcdserverpb;
using PaxosStore.Testing;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Cuts the power of members on a real ext4. A kill keeps the page cache, so only this shows a missing fsync.
/// </summary>
[Trait("Suite", "Long")]
public sealed class PowerCutTests(ITestOutputHelper output)
{
    private const int Keys = 120;
    private const int ValueBytes = 100_000;
    private const int Writers = 3;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    // A peer or the journal may make up for a lost file, so a member's complaint counts as a loss too.
    private static readonly string[] Complaints = ["snapshot is damaged", "its checksum", "is damaged (", "repair"];

    [SkippableFact]
    public Task Power_cuts_of_all_members_lose_nothing() =>
        CutPowerAsync(Journals.Files, Profile.Choose(ci: 2, full: 40));

    [SkippableFact]
    public Task Power_cuts_of_all_members_lose_nothing_in_SQLite() =>
        CutPowerAsync(Journals.Sqlite, Profile.Choose(ci: 2, full: 20));

    /// <summary>The control: strace skips the fsync of the value files, and of nothing else.</summary>
    [SkippableFact]
    public async Task A_power_cut_exposes_a_skipped_fsync()
    {
        Programs.Require("strace");
        await using var site = await Site.StartAsync("power-cut-control", size: 1, Journals.Files);
        await site.Cluster.RunAsync(async () =>
        {
            var member = site.Cluster.Members[0];
            var files = Enumerable
                .Range(1, 100)
                .SelectMany(number => (string[])["-P", $"{member.DataDirectory}/values/{number:D8}-0.values"]);
            using (
                new BackgroundProcess(
                    $"{member.LogFile}.strace",
                    ["strace", "-f", "-qq", "-p", $"{member.Pid}", "--trace=fsync", "--inject=fsync:retval=0", .. files]
                )
            )
            {
                await Poll.UntilAsync("strace traces all threads", () => Strace.IsAttached(member));
                await site.KillUnderLoadAsync(awaitsSnapshot: true);
            }

            await site.CutPowerAsync();

            await Assert.ThrowsAnyAsync<Exception>(site.AssertNothingIsLostAsync);
            Assert.Contains(Complaints, member.LogSinceStart.Contains);
        });
    }

    /// <summary>
    /// Every other round begins with a kill. The next process then finds files that only the page cache holds, and the
    /// power fails after it has built on them.
    /// </summary>
    private async Task CutPowerAsync(Journals journals, int rounds)
    {
        await using var site = await Site.StartAsync("power-cut", size: 3, journals);
        await site.Cluster.RunAsync(async () =>
        {
            for (var round = 1; round <= rounds; round++)
            {
                if (round % 2 == 0)
                {
                    await site.KillUnderLoadAsync(awaitsSnapshot: false);
                    await site.Cluster.StartAllAsync();
                }

                if (round % 4 == 3)
                {
                    await site.EraseHistoryAsync();
                }

                await site.KillUnderLoadAsync(awaitsSnapshot: true);
                await site.CutPowerAsync();
                await site.AssertNothingIsLostAsync();
            }

            Measurements.Report(output, $"{rounds} power cuts and {rounds / 2} kills of three members lost nothing");
        });
    }

    /// <summary>A cluster whose members each have an ext4.</summary>
    private sealed class Site(TestCluster cluster) : IAsyncDisposable
    {
        private readonly List<Ext4Disk> _disks = [];
        private readonly BulkLoad _load = new(cluster, Keys, ValueBytes);

        public TestCluster Cluster => cluster;

        public static async Task<Site> StartAsync(string purpose, int size, Journals journals)
        {
            Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
            var site = new Site(
                TestCluster.Prepare(new ClusterPlan(purpose, size, "--snapshot-count=40") { Journals = journals })
            );
            try
            {
                foreach (var member in site.Cluster.Members)
                {
                    site._disks.Add(await Ext4Disk.CreateAsync(member));
                }

                await site.Cluster.StartAllAsync();
                return site;
            }
            catch
            {
                await site.DisposeAsync();
                throw;
            }
        }

        /// <summary>Overwrites and compacts values, so that the members collect garbage, and kills them all.</summary>
        public async Task KillUnderLoadAsync(bool awaitsSnapshot)
        {
            await _load.PutAsync(Keys / 2, Writers);
            var revision = await cluster.Clients[0].ReadRevisionAsync(Timeout);
            await cluster.Clients[0].Kv.CompactAsync(new CompactionRequest { Revision = revision });
            using var stop = new CancellationTokenSource();
            var before = CountSnapshots();
            var writing = _load.PutAsync(long.MaxValue, Writers, stop.Token);
            try
            {
                await Poll.UntilAsync("a new snapshot", () => !awaitsSnapshot || CountSnapshots() > before, Timeout);
                await Task.Delay(Random.Shared.Next(200));
                foreach (var member in cluster.Members)
                {
                    member.Kill();
                }
            }
            finally
            {
                await stop.CancelAsync();
                await writing;
            }
        }

        public async Task EraseHistoryAsync()
        {
            string[] arguments = ["erase-history", "--yes", $"--endpoints={cluster.Members[0].ClientUrl}"];
            (await Programs.RunAsync(Target.ControlProgram(), arguments)).EnsureSuccess();
        }

        public Task CutPowerAsync()
        {
            _disks.ForEach(disk => disk.CutPower());
            return Task.WhenAll(_disks.Select(disk => disk.RestorePowerAsync()));
        }

        /// <summary>Starts the members, and reads all values at each.</summary>
        public async Task AssertNothingIsLostAsync()
        {
            await cluster.StartAllAsync();
            await _load.AssertNoLostWritesAsync();
            var lines = cluster.Members.SelectMany(member => File.ReadLines(member.LogFile));
            Assert.DoesNotContain(lines, line => Complaints.Any(line.Contains));
            foreach (var disk in _disks)
            {
                using var root = disk.Open();
                Assert.Empty(Directory.GetFileSystemEntries(root.Path, "*damaged*"));
            }
        }

        public async ValueTask DisposeAsync()
        {
            _load.Dispose();
            _disks.ForEach(disk => disk.Dispose());
            await cluster.DisposeAsync();
        }

        private int CountSnapshots() => cluster.Members[0].LogSinceStart.AsSpan().Count("snapshot written");
    }
}
