using System.Diagnostics;
using System.Text;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Tests.Lifecycle.Startup;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.InProcessClusters;

/// <summary>Tests recovery from backups, quorum loss, disk corruption and state corruption.</summary>
[Trait("Suite", "Long")]
public sealed class DisasterScenarios
{
    private const string FrequentSnapshots = "snapshot-count = 40";

    private static readonly string[] Three = ["a", "b", "c"];

    [Fact]
    public async Task A_restored_cluster_continues_at_a_higher_revision()
    {
        byte[] backup;
        long revision;
        await using (var old = await InProcessCluster.FormAsync("", "x"))
        {
            await old.FillAsync("x", "k", 50);
            backup = old.Backup("x");
            revision = old["x"].Store.View.Revision;
        }

        await using var cluster = new InProcessCluster();
        foreach (var name in Three)
        {
            await RestoreAsync(cluster, name, backup);
        }

        foreach (var name in Three)
        {
            await cluster.ReadyAsync(name);
        }

        await cluster.EqualDigestsAsync();
        var view = cluster["b"].Store.View;
        Assert.True(view.Revision >= revision + 1000, $"{view.Revision} after {revision}");
        for (var i = 0; i < 50; i++)
        {
            Assert.Equal($"{i}", cluster.Local("b", $"k{i}"));
        }

        var watching = Assert.Throws<KvException>(() =>
            cluster["c"].Store.Watch(new WatchSpec(Commands.Prefix("k"), revision)).TryRead(1 << 20)
        );
        Assert.Equal(KvErrorCode.Compacted, watching.Code);

        // The restore files apply only once. The next start uses the current data.
        await cluster.PutAsync("a", "k0", "new");
        await cluster.EventuallyAsync("the markers are gone", () =>
            Directory.GetFiles(cluster.DirectoryOf("a"), "restore.*").Length == 0
        );
        await cluster.StopAsync("a");
        cluster.Start("a", Three);
        await cluster.ReadyAsync("a");
        await cluster.EqualDigestsAsync();
        Assert.Equal("new", cluster.Local("a", "k0"));
    }

    /// <summary>Both backups have the same revision, so only the state checksums reveal the difference.</summary>
    [Fact]
    public async Task A_member_restored_from_a_different_backup_stops()
    {
        await using var cluster = new InProcessCluster();
        foreach (var (name, value) in Three.Zip((string[])["same", "same", "other"]))
        {
            using var old = new InMemoryKvStore();
            await old.ExecuteAsync(Commands.Put("k", value), cluster.End);
            using var backup = old.OpenBackup();
            await RestoreAsync(cluster, name, [.. backup.Chunks().SelectMany(piece => piece.ToArray())]);
        }

        Assert.Contains(
            "differs from that of the other members",
            await cluster.FailureAsync("c"),
            StringComparison.Ordinal
        );
        Assert.False(cluster["a"].Failed.IsCompleted || cluster["b"].Failed.IsCompleted);
    }

    [Theory]
    [InlineData("*.votes")]
    [InlineData("*.state")]
    [InlineData("*.values")]
    [InlineData("*")]
    public async Task A_sole_member_writes_the_files_again_that_a_cleanup_job_has_deleted(string pattern)
    {
        var large = new string('v', 1000);
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.PutAsync("a", "before", large);
        await cluster["a"].Admin.DefragmentAsync(cluster.End);

        Array.ForEach(Directory.GetFiles(cluster.DirectoryOf("a"), pattern, SearchOption.AllDirectories), File.Delete);
        await cluster.PutAsync("a", "after", large);

        await cluster.LogsAsync("a", "the data directory is complete again");
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        Assert.Equal(large, await cluster.GetAsync("a", "before"));
        Assert.Equal(large, await cluster.GetAsync("a", "after"));
    }

    [SkippableFact]
    public async Task A_sole_member_writes_its_values_again_if_an_older_copy_replaces_their_file()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows replaces no open file");
        var large = new string('v', 1000);
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.PutAsync("a", "before", large);
        await cluster["a"].Admin.DefragmentAsync(cluster.End);

        // The repair of a deleted file proves that the member has looked at its files.
        File.Delete(Path.Combine(cluster.DirectoryOf("a"), DataFileNames.Lock));
        await cluster.LogsAsync("a", "the data directory is complete again");
        var files = Directory.GetFiles(Path.Combine(cluster.DirectoryOf("a"), "values"));
        foreach (var file in files)
        {
            File.WriteAllBytes($"{file}.copy", []);
            File.Move($"{file}.copy", file, overwrite: true);
        }

        await cluster.PutAsync("a", "after", large);

        await cluster.LogsAsync("a", ".values has been deleted or replaced");
        await Poll.UntilAsync("the member has deleted the copies", () => !files.Any(File.Exists));
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        Assert.Equal(large, await cluster.GetAsync("a", "before"));
        Assert.Equal(large, await cluster.GetAsync("a", "after"));
    }

    [SkippableFact]
    public async Task A_member_whose_directory_is_replaced_by_a_copy_stops_and_never_votes_from_that_copy()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows renames no directory with open files");
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        var directory = cluster.DirectoryOf("c");
        await Programs.RunAsync("cp", ["-a", directory, $"{directory}.copy"]);
        await cluster.PutAsync("c", "key", "after the copy");

        Directory.Move(directory, $"{directory}.old");
        Directory.Move($"{directory}.copy", directory);

        Assert.Contains("was replaced", await cluster.FailureAsync("c"), StringComparison.Ordinal);
        await cluster.StopAsync("c");
        cluster.Start("c", Three);
        await cluster.LogsAsync("c", "asks the others to replace it");
        await cluster.VotesAsync("c", voters: 3);
        Assert.Equal("after the copy", await cluster.GetAsync("c", "key"));
    }

    [SkippableFact]
    public async Task A_member_whose_journal_file_is_replaced_by_a_copy_acknowledges_no_further_write()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows replaces no open file");
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.PutAsync("a", "key", "before the copy");
        var file = Directory.GetFiles(Path.Combine(cluster.DirectoryOf("a"), "journal"), "*.votes").Single();
        File.Copy(file, $"{file}.copy");
        File.Move($"{file}.copy", file, overwrite: true);

        var put = cluster.PutAsync("a", "key", "after the copy");
        var failure = cluster.FailureAsync("a");
        await Task.WhenAny(put, failure);

        Assert.False(put.IsCompletedSuccessfully, "the member has acknowledged a write into a file without a name");
        Assert.Contains("was replaced", await failure, StringComparison.Ordinal);
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        await cluster.LogsAsync("a", "asks the others to replace it");
    }

    /// <summary>A crash has left an empty journal file, which the member itself replaces by a larger one.</summary>
    [Fact]
    public async Task A_member_does_not_mistake_its_own_enlarged_journal_file_for_a_copy()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.PutAsync("a", "key", "value");
        await cluster.StopAsync("a");
        var disk = new SegmentDirectory(cluster.JournalOf("a"));
        var last = 0L;
        SegmentLog.Read(disk, (number, _) => last = number);
        var empty = new byte[2 * SegmentFormat.BlockBytes];
        var format = new SegmentFormat(disk.CreateSalt());
        format.WriteMark(empty, last);
        format.WriteEnd(empty.AsSpan(SegmentFormat.BlockBytes), last);
        await File.WriteAllBytesAsync(Path.Combine(cluster.JournalOf("a"), SegmentLog.GetFileName(last + 1)), empty);

        cluster.Start("a", ["a"]);

        Assert.Equal("value", await cluster.GetAsync("a", "key"));
    }

    [Fact]
    public async Task A_new_member_catches_up_although_the_snapshot_of_the_running_leader_is_damaged()
    {
        await using var cluster = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        await cluster.FillUntilTruncatedAsync("a");
        foreach (var file in Directory.GetFiles(Path.Combine(cluster.DirectoryOf("a"), "snapshots"), "*.state"))
        {
            DiskDamage.Flip(file);
        }

        await cluster.JoinAsync("b", via: "a");
        await cluster.EqualDigestsAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_last_surviving_member_recovers_as_a_new_cluster(bool truncateLog)
    {
        await using var cluster = await InProcessCluster.FormAsync(FrequentSnapshots, Three);
        await cluster.FillAsync("a", "k", 10);
        if (truncateLog)
        {
            await cluster.FillUntilTruncatedAsync("a");
        }

        await cluster.PutAsync("a", "last", "1");
        await cluster.EventuallyAsync("c has applied the write", () => cluster.Local("c", "last") == "1");
        var clusterId = cluster["c"].Store.Status.ClusterId;
        var revision = cluster["c"].Store.View.Revision;
        foreach (var name in Three)
        {
            await cluster.StopAsync(name);
        }

        await cluster.RequestRecoveryAsync("c");
        cluster.Start("c", Three);
        await cluster.ReadyAsync("c");
        var status = cluster["c"].Store.Status;
        Assert.NotEqual(clusterId, status.ClusterId);
        Assert.Equal(status.MemberId, Assert.Single(status.Members).Id);
        Assert.True(cluster["c"].Store.View.Revision > revision);
        for (var i = 0; i < 10; i++)
        {
            Assert.Equal($"{i}", cluster.Local("c", $"k{i}"));
        }

        Assert.Equal("1", cluster.Local("c", "last"));
        await cluster.EventuallyAsync("the marker is gone", () =>
            !File.Exists(Path.Combine(cluster.DirectoryOf("c"), DataFileNames.Restore))
        );

        cluster.Wipe("a");
        await cluster.JoinAsync("a", "c");
        await cluster.ReadyAsync("a");
        await cluster.PutAsync("a", "after", "2");
        await cluster.EqualDigestsAsync();

        // The member stays in the new cluster.
        await cluster.StopAsync("c");
        cluster.Start("c", Three);
        await cluster.ReadyAsync("c");
        Assert.Equal(status.ClusterId, cluster["c"].Store.Status.ClusterId);
        Assert.Equal("2", cluster.Local("c", "after"));
    }

    [Fact]
    public async Task A_member_with_a_damaged_journal_replaces_itself_while_another_is_down()
    {
        string[] five = ["a", "b", "c", "d", "e"];
        await using var cluster = await InProcessCluster.FormAsync("", five);
        await cluster.FillAsync("c", "k", 60);
        var id = cluster["c"].Store.Status.MemberId;
        await cluster.StopAsync("e");
        await cluster.StopAsync("c");
        Damage(cluster, "c", "k20");

        cluster.Start("c", five);

        await cluster.VotesAsync("c", voters: 5);
        Assert.NotEqual(id, cluster["c"].Store.Status.MemberId);
        Assert.NotEmpty(DiskDamage.Segments(Path.Combine(cluster.DirectoryOf("c"), "member.damaged-1")));

        // The quorum needs the new vote, also after a restart.
        await cluster.StopAsync("b");
        await cluster.StopAsync("c");
        cluster.Start("c", five);
        await cluster.PutAsync("c", "after", "1");
        await cluster.ReadyAsync("c");
        Assert.Equal("20", cluster.Local("c", "k20"));
    }

    [Fact]
    public async Task A_single_member_with_a_damaged_journal_fails_with_restore_instructions()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.FillAsync("a", "k", 60);
        await cluster.StopAsync("a");
        Damage(cluster, "a", "k20");
        var reason = Assert.Throws<MemberStartupException>(() => cluster.Start("a", ["a"])).Message;
        Assert.Contains("is damaged", reason, StringComparison.Ordinal);
        Assert.Contains("paxosctl offline restore", reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_single_member_without_a_valid_snapshot_fails_with_restore_instructions()
    {
        await using var cluster = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        await cluster.FillUntilTruncatedAsync("a");
        await cluster.StopAsync("a");
        DamageSnapshots(cluster, "a");
        var reason = Assert.Throws<MemberStartupException>(() => cluster.Start("a", ["a"])).Message;
        Assert.Contains("paxosctl offline restore", reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_whose_state_differs_stops_and_raises_the_alarm()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        await cluster.PutAsync("a", "victim", "original");

        // A restart applies only the slots that the journal records as chosen. Later votes write that record.
        await cluster.FillAsync("a", "w", 20);
        await cluster.EventuallyAsync("c has applied the write", () => cluster.Local("c", "w19") == "19");
        var tampered = cluster["c"].Store.Status.MemberId;
        await cluster.StopAsync("c");
        Tamper(cluster, "c", "original", "tampered");
        cluster.Start("c", Three);

        // The cluster is idle.
        Assert.Contains(
            "differs from that of the other members",
            await cluster.FailureAsync("c"),
            StringComparison.Ordinal
        );
        Assert.False(cluster["c"].Ready.IsCompletedSuccessfully);
        await cluster.EventuallyAsync("the alarm is raised", () => cluster["a"].Store.View.HasAlarm(AlarmKind.Corrupt));
        Assert.Equal(tampered, Assert.Single(cluster["a"].Store.View.Alarms).MemberId);
        var refused = await Assert.ThrowsAsync<KvException>(() => cluster.PutAsync("a", "k", "v"));
        Assert.Equal((KvErrorCode.Corrupt, KvOutcome.DidNotHappen), (refused.Code, refused.Outcome));
        Assert.False(cluster["a"].Failed.IsCompleted || cluster["b"].Failed.IsCompleted);
    }

    [Fact]
    public async Task A_member_without_a_vote_whose_state_differs_stops_only_itself()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.JoinAsync("b", via: "a", nonVoting: true);
        await cluster.ReadyAsync("b");
        await cluster.PutAsync("a", "victim", "original");
        await cluster.FillAsync("a", "w", 20);
        await cluster.EventuallyAsync("b has applied the write", () => cluster.Local("b", "w19") == "19");
        await cluster.StopAsync("b");
        Tamper(cluster, "b", "original", "tampered");
        cluster.Start("b", ["a", "b"], existing: true);

        // The member fails an election timeout after the voter has seen the difference.
        Assert.Contains("differs from that of the other", await cluster.FailureAsync("b"), StringComparison.Ordinal);
        await cluster.LogsAsync("a", "differs from that of member");
        await cluster.PutAsync("a", "k", "v");
        Assert.Empty(cluster["a"].Store.View.Alarms);
    }

    /// <summary>
    /// A running snapshot or backup pins compacted history. Defragmentation must wait until that memory is freed.
    /// </summary>
    [Fact]
    public async Task Defragmentation_waits_for_a_running_backup()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "one");
        for (var i = 0; i < 20; i++)
        {
            await cluster.PutAsync("one", "key", $"{i}");
        }

        var member = cluster["one"];
        Task defragmentation;
        using (member.Admin.OpenBackup())
        {
            await member.Store.ExecuteAsync(new CompactCommand(member.Store.View.Revision), cluster.End);

            // A backup that does not end has the whole wait of 3 s, and then the rest is defragmented.
            var started = Stopwatch.GetTimestamp();
            await member.Admin.DefragmentAsync(cluster.End);
            Assert.InRange(Stopwatch.GetElapsedTime(started), TimeSpan.FromSeconds(2.5), TimeSpan.MaxValue);
            Assert.True(member.Store.View.HoldsCompacted);
            defragmentation = member.Admin.DefragmentAsync(cluster.End).AsTask();
        }

        await defragmentation;
        Assert.False(member.Store.View.HoldsCompacted);
    }

    /// <summary>
    /// Changes the content of a journal and corrects its checksums, so that only the other members' states reveal the
    /// damage.
    /// </summary>
    private static void Tamper(InProcessCluster cluster, string name, string from, string to)
    {
        var disk = new SegmentDirectory(cluster.JournalOf(name));
        var events = new List<JournalBatch>();
        SegmentLog.Read(disk, (_, bytes) => events.Add(JournalCodec.Decode(bytes.Span)));
        foreach (var file in disk.List())
        {
            disk.Delete(file);
        }

        using var log = SegmentLog.Open(disk);
        foreach (var batch in events)
        {
            log.Append(log.Last + 1, JournalCodec.Encode(DiskDamage.Tamper(batch, from, to)));
        }
    }

    private static async Task RestoreAsync(InProcessCluster cluster, string name, byte[] backup)
    {
        await cluster.RequestRestoreAsync(name, backup);
        cluster.Start(name, Three);
    }

    /// <summary>Flips one bit of a key in the journal, so that its record fails its checksum.</summary>
    private static void Damage(InProcessCluster cluster, string name, string key)
    {
        foreach (var path in Directory.GetFiles(cluster.JournalOf(name), "*.votes"))
        {
            var bytes = File.ReadAllBytes(path);
            var at = bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(key));
            if (at < 0)
            {
                continue;
            }

            bytes[at] ^= 1;
            File.WriteAllBytes(path, bytes);
            return;
        }

        Assert.Fail($"{key} is not in the journal");
    }

    private static void DamageSnapshots(InProcessCluster cluster, string name)
    {
        foreach (var file in new DirectoryInfo(Path.Combine(cluster.DirectoryOf(name), "snapshots")).GetFiles())
        {
            using var stream = file.OpenWrite();
            stream.Write(new byte[100]);
        }
    }
}
