using System.Text;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Tests.Startup;

namespace PaxosStore.Node.Tests.MultiNode;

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
            backup = Backup(old, "x", out revision);
        }

        await using var fleet = new InProcessCluster();
        foreach (var name in Three)
        {
            await RestoreAsync(fleet, name, backup);
        }

        foreach (var name in Three)
        {
            await fleet.ReadyAsync(name);
        }

        await fleet.EqualDigestsAsync();
        var view = fleet["b"].Store.View;
        Assert.True(view.Revision >= revision + 1000, $"{view.Revision} after {revision}");
        for (var i = 0; i < 50; i++)
        {
            Assert.Equal($"{i}", fleet.Local("b", $"k{i}"));
        }

        var watching = Assert.Throws<KvException>(() =>
            fleet["c"].Store.Watch(new WatchSpec(Commands.Prefix("k"), revision)).TryRead(1 << 20)
        );
        Assert.Equal(KvErrorCode.Compacted, watching.Code);

        // The restore files apply only once. The next start uses the current data.
        await fleet.PutAsync("a", "k0", "new");
        await fleet.EventuallyAsync("the markers are gone", () =>
            Directory.GetFiles(fleet.DirectoryOf("a"), "restore.*").Length == 0
        );
        await fleet.StopAsync("a");
        fleet.Start("a", Three);
        await fleet.ReadyAsync("a");
        await fleet.EqualDigestsAsync();
        Assert.Equal("new", fleet.Local("a", "k0"));
    }

    /// <summary>Both backups have the same revision, so only the state checksums reveal the difference.</summary>
    [Fact]
    public async Task A_node_restored_from_a_different_backup_stops()
    {
        await using var fleet = new InProcessCluster();
        foreach (var (name, value) in Three.Zip((string[])["same", "same", "other"]))
        {
            using var old = new InMemoryKvStore();
            await old.ExecuteAsync(Commands.Put("k", value), fleet.End);
            using var backup = old.OpenBackup();
            await RestoreAsync(fleet, name, [.. backup.Chunks().SelectMany(piece => piece.ToArray())]);
        }

        Assert.Contains(
            "differs from that of the other members",
            await fleet.FailureAsync("c"),
            StringComparison.Ordinal
        );
        Assert.False(fleet["a"].Failed.IsCompleted || fleet["b"].Failed.IsCompleted);
    }

    [Fact]
    public async Task A_new_member_catches_up_although_the_snapshots_of_the_running_leader_are_damaged()
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        await fleet.FillUntilTruncatedAsync("a");
        foreach (var file in Directory.GetFiles(Path.Combine(fleet.DirectoryOf("a"), "snapshots"), "*.snapshot"))
        {
            DiskDamage.Flip(file);
        }

        await fleet.JoinAsync("b", via: "a");
        await fleet.EqualDigestsAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_last_surviving_member_recovers_as_a_new_cluster(bool truncateLog)
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, Three);
        await fleet.FillAsync("a", "k", 10);
        if (truncateLog)
        {
            await fleet.FillUntilTruncatedAsync("a");
        }

        await fleet.PutAsync("a", "last", "1");
        await fleet.EventuallyAsync("c has applied the write", () => fleet.Local("c", "last") == "1");
        var cluster = fleet["c"].Store.Status.ClusterId;
        var revision = fleet["c"].Store.View.Revision;
        foreach (var name in Three)
        {
            await fleet.StopAsync(name);
        }

        await File.WriteAllTextAsync(Path.Combine(fleet.DirectoryOf("c"), "recover.json"), "{}", fleet.End);
        fleet.Start("c", Three);
        await fleet.ReadyAsync("c");
        var status = fleet["c"].Store.Status;
        Assert.NotEqual(cluster, status.ClusterId);
        Assert.Equal(status.MemberId, Assert.Single(status.Members).Id);
        Assert.True(fleet["c"].Store.View.Revision > revision);
        for (var i = 0; i < 10; i++)
        {
            Assert.Equal($"{i}", fleet.Local("c", $"k{i}"));
        }

        Assert.Equal("1", fleet.Local("c", "last"));
        await fleet.EventuallyAsync("the marker is gone", () =>
            !File.Exists(Path.Combine(fleet.DirectoryOf("c"), "recover.json"))
        );

        fleet.Wipe("a");
        await fleet.JoinAsync("a", "c");
        await fleet.ReadyAsync("a");
        await fleet.PutAsync("a", "after", "2");
        await fleet.EqualDigestsAsync();

        // The node stays in the new cluster.
        await fleet.StopAsync("c");
        fleet.Start("c", Three);
        await fleet.ReadyAsync("c");
        Assert.Equal(status.ClusterId, fleet["c"].Store.Status.ClusterId);
        Assert.Equal("2", fleet.Local("c", "after"));
    }

    [Fact]
    public async Task A_member_with_a_damaged_journal_replaces_itself_while_another_is_down()
    {
        string[] five = ["a", "b", "c", "d", "e"];
        await using var fleet = await InProcessCluster.FormAsync("", five);
        await fleet.FillAsync("c", "k", 60);
        var id = fleet["c"].Store.Status.MemberId;
        await fleet.StopAsync("e");
        await fleet.StopAsync("c");
        Damage(fleet, "c", "k20");

        fleet.Start("c", five);

        await fleet.VotesAsync("c", voters: 5);
        Assert.NotEqual(id, fleet["c"].Store.Status.MemberId);
        Assert.NotEmpty(DiskDamage.Segments(Path.Combine(fleet.DirectoryOf("c"), "member.damaged-1")));

        // The quorum needs the new vote, also after a restart.
        await fleet.StopAsync("b");
        await fleet.StopAsync("c");
        fleet.Start("c", five);
        await fleet.PutAsync("c", "after", "1");
        Assert.Equal("20", fleet.Local("c", "k20"));
    }

    [Fact]
    public async Task A_single_node_with_a_damaged_journal_fails_with_restore_instructions()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        await fleet.FillAsync("a", "k", 60);
        await fleet.StopAsync("a");
        Damage(fleet, "a", "k20");
        var reason = Assert.Throws<NodeStartupException>(() => fleet.Start("a", ["a"])).Message;
        Assert.Contains("is damaged", reason, StringComparison.Ordinal);
        Assert.Contains("paxosctl offline restore", reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_with_a_damaged_snapshot_falls_back_to_the_previous_snapshot()
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        var count = await fleet.FillUntilTruncatedAsync("a");
        await fleet.StopAsync("a");
        Assert.True(Directory.GetFiles(Path.Combine(fleet.DirectoryOf("a"), "snapshots")).Length >= 2);
        DamageSnapshots(fleet, "a", newestOnly: true);
        fleet.Start("a", ["a"]);
        await fleet.ReadyAsync("a");
        Assert.Contains(fleet.LogOf("a"), l => l.StartsWith("a snapshot is damaged", StringComparison.Ordinal));
        for (var i = 0; i < count; i++)
        {
            Assert.Equal($"{i}", fleet.Local("a", $"k{i}"));
        }
    }

    [Fact]
    public async Task A_single_node_without_a_valid_snapshot_fails_with_restore_instructions()
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        await fleet.FillUntilTruncatedAsync("a");
        await fleet.StopAsync("a");
        DamageSnapshots(fleet, "a", newestOnly: false);
        var reason = Assert.Throws<NodeStartupException>(() => fleet.Start("a", ["a"])).Message;
        Assert.Contains("paxosctl offline restore", reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_whose_state_differs_stops_and_raises_the_alarm()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.PutAsync("a", "victim", "original");

        // A restart applies only the slots that the journal records as chosen. Later votes write that record.
        await fleet.FillAsync("a", "w", 20);
        await fleet.EventuallyAsync("c has applied the write", () => fleet.Local("c", "w19") == "19");
        var tampered = fleet["c"].Store.Status.MemberId;
        await fleet.StopAsync("c");
        Tamper(fleet, "c", "original", "tampered");
        fleet.Start("c", Three);

        // The cluster is idle.
        Assert.Contains(
            "differs from that of the other members",
            await fleet.FailureAsync("c"),
            StringComparison.Ordinal
        );
        Assert.False(fleet["c"].Ready.IsCompletedSuccessfully);
        await fleet.EventuallyAsync("the alarm is raised", () => fleet["a"].Store.View.HasAlarm(AlarmKind.Corrupt));
        Assert.Equal(tampered, Assert.Single(fleet["a"].Store.View.Alarms).MemberId);
        var refused = await Assert.ThrowsAsync<KvException>(() => fleet.PutAsync("a", "k", "v"));
        Assert.Equal((KvErrorCode.Corrupt, KvOutcome.DidNotHappen), (refused.Code, refused.Outcome));
        Assert.False(fleet["a"].Failed.IsCompleted || fleet["b"].Failed.IsCompleted);
    }

    /// <summary>
    /// Only a and b hold a write, and b's disk goes back in time while a is down. No protocol can keep b and c from
    /// continuing without the write, but a must not serve its own history beside theirs.
    /// </summary>
    [Fact]
    public async Task A_member_with_writes_that_the_others_lost_serves_nothing_and_keeps_them()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.PutAsync("a", "k", "old");
        await fleet.StopAsync("c");
        await fleet.StopAsync("b");
        DiskDamage.Copy(fleet.DirectoryOf("b"), fleet.DirectoryOf("image"));
        fleet.Start("b", Three);
        await fleet.PutAsync("a", "k", "new");
        await fleet.FillAsync("a", "lost", 5);
        await fleet.StopAsync("a");
        await fleet.StopAsync("b");
        fleet.Wipe("b");
        DiskDamage.Copy(fleet.DirectoryOf("image"), fleet.DirectoryOf("b"));
        fleet.Start("b", Three);
        fleet.Start("c", Three);
        await fleet.FillAsync("b", "other", 20);

        var diverged = fleet.Start("a", Three);
        var read = diverged.Store.ReadAsync(ReadConsistency.Linearizable, fleet.End).AsTask();
        var write = diverged.Store.ExecuteAsync(Commands.Put("k", "newer"), fleet.End).AsTask();

        var advice = await fleet.FailureAsync("a");
        await Assert.ThrowsAsync<KvException>(() => read);
        await Assert.ThrowsAsync<KvException>(() => write);
        Assert.Contains($"Keep {fleet.DirectoryOf("a")}", advice, StringComparison.Ordinal);
        Assert.Contains("paxosctl offline export", advice, StringComparison.Ordinal);
        await fleet.StopAsync("a");
        var kept = OfflineLog.Read(fleet.DirectoryOf("a"), long.MaxValue).Replay(fleet.End).View;
        Assert.Equal("new", Commands.Text(kept.Range(Commands.Range("k"))));
    }

    /// <summary>
    /// A running snapshot or backup pins compacted history. Defragmentation must wait until that memory is freed.
    /// </summary>
    [Fact]
    public async Task Defragmentation_waits_for_a_running_backup()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "one");
        for (var i = 0; i < 20; i++)
        {
            await fleet.PutAsync("one", "key", $"{i}");
        }

        var node = fleet["one"];
        Task defragmentation;
        using (node.Admin.OpenBackup())
        {
            await node.Store.ExecuteAsync(new CompactCommand(node.Store.View.Revision), fleet.End);
            defragmentation = node.Admin.DefragmentAsync(fleet.End).AsTask();
            await Task.WhenAny(defragmentation, Task.Delay(300, fleet.End));
            Assert.False(defragmentation.IsCompleted);
        }

        await defragmentation;
        Assert.False(node.Store.View.HoldsCompacted);
    }

    /// <summary>
    /// Changes the content of a journal and corrects its checksums, so that only the other members' states reveal the
    /// damage.
    /// </summary>
    private static void Tamper(InProcessCluster fleet, string name, string from, string to)
    {
        var disk = new SegmentDirectory(fleet.JournalOf(name));
        var events = new List<JournalBatch>();
        SegmentLog.Open(disk, (_, bytes) => events.Add(JournalCodec.Decode(bytes.Span))).Dispose();
        foreach (var file in disk.List())
        {
            disk.Delete(file);
        }

        using var log = SegmentLog.Open(disk, (_, _) => { });
        foreach (var batch in events)
        {
            log.Append(
                log.Last + 1,
                JournalCodec.Encode(
                    new JournalBatch([
                        .. batch.Records.Select(r =>
                            r switch
                            {
                                AcceptRecord a => a with { Value = Changed(a.Value) },
                                LearnRecord l => l with { Value = Changed(l.Value) },
                                _ => r,
                            }
                        ),
                    ])
                )
            );
        }

        Value Changed(Value value) => value with { Commands = [.. value.Commands.Select(Swapped)] };

        ReadOnlyMemory<byte> Swapped(ReadOnlyMemory<byte> command)
        {
            var bytes = command.ToArray();
            var at = bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(from));
            if (at >= 0)
            {
                Encoding.UTF8.GetBytes(to).CopyTo(bytes, at);
            }

            return bytes;
        }
    }

    /// <summary>Prepares a data directory as <c>paxosctl offline restore</c> does, and starts a node on it.</summary>
    private static async Task RestoreAsync(InProcessCluster fleet, string name, byte[] backup)
    {
        Directory.CreateDirectory(fleet.DirectoryOf(name));
        await File.WriteAllBytesAsync(Path.Combine(fleet.DirectoryOf(name), "restore.snapshot"), backup, fleet.End);
        await File.WriteAllTextAsync(
            Path.Combine(fleet.DirectoryOf(name), "restore.json"),
            """{ "revisionBump": 1000 }""",
            fleet.End
        );
        fleet.Start(name, Three);
    }

    private static byte[] Backup(InProcessCluster fleet, string name, out long revision)
    {
        using var backup = fleet[name].Admin.OpenBackup();
        revision = fleet[name].Store.View.Revision;
        var bytes = new MemoryStream();
        foreach (var piece in backup.Chunks())
        {
            bytes.Write(piece.Span);
        }

        return bytes.ToArray();
    }

    /// <summary>Flips one bit of a key in the journal, so that its record fails its checksum.</summary>
    private static void Damage(InProcessCluster fleet, string name, string key)
    {
        foreach (var path in Directory.GetFiles(fleet.JournalOf(name), "*.log"))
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

    private static void DamageSnapshots(InProcessCluster fleet, string name, bool newestOnly)
    {
        var files = new DirectoryInfo(Path.Combine(fleet.DirectoryOf(name), "snapshots"))
            .GetFiles()
            .OrderByDescending(f => long.Parse(Path.GetFileNameWithoutExtension(f.Name)));
        foreach (var file in files.Take(newestOnly ? 1 : int.MaxValue))
        {
            using var stream = file.OpenWrite();
            stream.Write(new byte[100]);
        }
    }
}
