using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Node.Tests.Lifecycle.Startup;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Sql;

// The rows in a database follow their directory. In each test, all members share one database.
public sealed partial class SqlStorageTests
{
    private const string Secret = "x7Kq2mZ9";
    private const string LostDirectory = "but its data directory is missing";

    private static readonly string[] Three = ["a", "b", "c"];

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("SQLite.MS")]
    [InlineData("PostgreSQL.15")]
    public async Task One_lost_directory_heals_and_leaves_no_rows_but_three_wait_and_say_why(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider));
        var cluster = site.Cluster;
        await site.FormAsync(Three);
        await cluster.PutAsync("a", "key", "value");
        var (a, b, c) = (site.JournalOf("a"), site.JournalOf("b"), site.JournalOf("c"));

        await site.UnmountAsync("c");
        site.Start("c", Three);
        await cluster.VotesAsync("c", voters: 3);
        await site.JournalsAreAsync(a, b, site.JournalOf("c"));
        Assert.NotEqual(c, site.JournalOf("c"));

        // The volume returns. Its rows are gone, but this is the right database.
        await site.MountAsync("c");
        site.Start("c", Three);
        await cluster.VotesAsync("c", voters: 3);
        await site.JournalsAreAsync(a, b, site.JournalOf("c"));

        await Task.WhenAll(Three.Select(site.UnmountAsync));
        var rows = await site.ReadRowsAsync();
        Array.ForEach(Three, name => site.Start(name, Three));
        await cluster.LogsAsync("a", "'c' waits to join a running cluster, and bootstraps none");
        foreach (var name in Three)
        {
            var findings = new Diagnosis([cluster[name].Status.Observe()], [], DateTimeOffset.UtcNow).Problems;
            Assert.Contains(findings, finding => finding.Message.Contains(LostDirectory, StringComparison.Ordinal));
            Assert.Contains("paxosctl offline restore", cluster[name].WaitReason, StringComparison.Ordinal);
            await cluster.LogsAsync(name, LostDirectory);
        }

        await Task.WhenAll(Three.Select(site.MountAsync));
        Assert.Equal(rows, await site.ReadRowsAsync());
        await site.FormAsync(Three);
        Assert.Equal("value", await cluster.GetAsync("c", "key"));
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("SQLite.MS")]
    [InlineData("PostgreSQL.15")]
    public async Task An_erasure_reaches_all_rows_of_its_cluster_and_no_others(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider));
        var cluster = site.Cluster;
        await site.FormAsync("neighbor");
        await cluster.StopAsync("neighbor");
        var neighbor = await site.ReadRowsAsync();
        await site.FormAsync(Three);
        await cluster.PutAsync("a", "key", Secret);
        await cluster.PutAsync("a", "key", "");
        var (removed, damaged) = (site.JournalOf("b"), site.JournalOf("c"));
        await Poll.UntilAsync("all journals have the secret", async () => (await site.FindAsync(Secret)).Length == 3);

        await cluster.StopAsync("c");
        DiskDamage.SetIdentityField(cluster.DirectoryOf("c"), "last-write", 1_000_000);
        site.Start("c", Three);
        await cluster.VotesAsync("c", voters: 3);
        await cluster["a"].Admin.RemoveMemberAsync(cluster["b"].Store.Status.MemberId, cluster.End);
        await cluster.StopAsync("b");

        // Both directories still exist, so their rows stay.
        await cluster.LogsAsync("a", $"\"persistence_id\" = '{removed}'");
        await cluster.LogsAsync("c", $"\"persistence_id\" = '{removed}'");
        Assert.Superset(new HashSet<string> { removed, damaged }, (await site.FindAsync(Secret)).ToHashSet());

        await cluster["a"].Store.ExecuteAsync(new EraseHistoryCommand(), cluster.End);

        await Poll.UntilAsync("no row has the secret", async () => await site.FindAsync(Secret) is []);
        await site.JournalsAreAsync(site.JournalOf("neighbor"), site.JournalOf("a"), site.JournalOf("c"));
        var rows = await site.ReadRowsAsync();
        Assert.Superset(neighbor.ToHashSet(), rows.ToHashSet());
        Assert.DoesNotContain(rows, row => row.IsDeleted);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_rows_of_a_recovered_directory_stay_until_the_operator_deletes_the_file_for_them()
    {
        await using var site = new Site(await DatabaseAsync("SQLite.MS"));
        var cluster = site.Cluster;
        await site.FormAsync("a");
        await cluster.PutAsync("a", "key", Secret);
        await cluster.PutAsync("a", "key", "");
        await cluster.FillAsync("a", "more-than-a-page/", 20);
        await cluster.StopAsync("a");
        var old = site.JournalOf("a");

        await cluster.RequestRecoveryAsync("a", site.Sql);
        await site.FormAsync("a");
        await site.SweepAsync("a");
        await site.JournalsAreAsync(old, site.JournalOf("a"));

        File.Delete(Path.Combine(cluster.DirectoryOf("a"), $"journal.replaced-{old}"));
        await site.JournalsAreAsync(site.JournalOf("a"));
        await cluster.StopAsync("a");
        Assert.DoesNotContain(
            Secret,
            await File.ReadAllTextAsync(Path.Combine(_path, "any.db")),
            StringComparison.Ordinal
        );

        // The first journal is gone, but the second one still proves that a cluster exists.
        cluster.Wipe("a");
        var refusal = Assert.Throws<MemberStartupException>(() => site.Start("a", ["a"]));
        Assert.Contains(LostDirectory, refusal.Message, StringComparison.Ordinal);
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("SQLite.MS")]
    [InlineData("PostgreSQL.15")]
    public async Task A_restore_can_be_taken_back_and_only_its_erasure_deletes_the_rows_of_an_ended_cluster(
        string provider
    )
    {
        await using var site = new Site(await DatabaseAsync(provider));
        var cluster = site.Cluster;
        await site.FormAsync("a");
        var backup = cluster.Backup("a");
        await cluster.PutAsync("a", "key", Secret);
        var original = site.JournalOf("a");
        await site.UnmountAsync("a");
        await cluster.RequestRestoreAsync("a", backup);
        await site.FormAsync("a");
        await site.SweepAsync("a");
        await cluster.StopAsync("a");
        DiskDamage.Copy(cluster.DirectoryOf("a"), cluster.DirectoryOf("drill"));

        await site.MountAsync("a");
        await site.FormAsync("a");
        Assert.Equal(Secret, await cluster.GetAsync("a", "key"));

        // The original has written since, so the restored cluster was only a drill, and must leave its rows alone.
        await site.UnmountAsync("a");
        DiskDamage.Copy(cluster.DirectoryOf("drill"), cluster.DirectoryOf("a"));
        await site.FormAsync("a");
        await cluster["a"].Store.ExecuteAsync(new EraseHistoryCommand(), cluster.End);
        await site.SweepAsync("a");
        Assert.Equal([original], await site.FindAsync(Secret));

        await cluster.StopAsync("a");
        cluster.Wipe("a");
        await cluster.RequestRestoreAsync("a", backup);
        await site.FormAsync("a");
        await cluster["a"].Store.ExecuteAsync(new EraseHistoryCommand(), cluster.End);
        await site.JournalsAreAsync(site.JournalOf("a"));
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("SQLite.MS")]
    [InlineData("PostgreSQL.15")]
    public async Task The_replacement_of_a_member_that_differs_keeps_the_only_copy_of_its_writes(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider));
        var cluster = site.Cluster;
        await site.FormAsync("a");
        await cluster["a"].Admin.AddReplicaAsync(cluster.PeerUrl("b"), cluster.End);
        site.Start("b", ["a", "b"], existing: true);
        await cluster.ReadyAsync("b");
        await cluster.PutAsync("a", "key", "original");

        // A restart applies only the slots that the journal records as chosen. Later votes write that record.
        var differing = site.JournalOf("b");
        await cluster.FillAsync("a", "later/", 20);
        await Poll.UntilAsync("the journal of b has the last write", async () =>
            (await site.FindAsync("later/19")).Contains(differing)
        );
        await cluster.StopAsync("b");
        await site.TamperAsync(differing, "original", Secret);
        site.Start("b", ["a", "b"], existing: true);
        Assert.Contains("differs from that of the other", await cluster.FailureAsync("b"), StringComparison.Ordinal);

        await site.UnmountAsync("b");
        site.Start("b", ["a", "b"], existing: true);
        await cluster.ReadyAsync("b");
        await site.SweepAsync("b");
        Assert.Equal([differing], await site.FindAsync(Secret));

        File.Delete(Path.Combine(cluster.DirectoryOf("b"), $"journal.replaced-{differing}"));
        await site.JournalsAreAsync(site.JournalOf("a"), site.JournalOf("b"));
    }
}
