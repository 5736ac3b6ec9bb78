using System.Text;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Tests.Startup;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Tests members whose journal files have lost their newest writes, or may have.</summary>
[Trait("Suite", "Long")]
public sealed class LostWriteScenarios
{
    private const string Unreadable = "the last write of the journal is unreadable";

    private static readonly string[] Three = ["a", "b", "c"];

    [Fact]
    public async Task A_member_with_a_damaged_last_record_waits_for_the_member_that_has_the_write()
    {
        await using var fleet = await Fleet.FormAsync("", Three);
        await fleet.StopAsync("c");
        await fleet.PutAsync("a", "precious", "1");
        await fleet.StopAsync("a");
        await fleet.StopAsync("b");
        DamageAsLastRecord(fleet.DirectoryOf("b"), "precious");

        fleet.Start("b", Three);
        fleet.Start("c", Three);
        await fleet.LogsAsync("b", Unreadable);
        Assert.True(fleet["b"].Store.Status.LacksVote);

        fleet.Start("a", Three);
        await AllVoteAndHoldAsync(fleet, "precious");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_cluster_comes_back_after_a_power_failure_tore_a_write_on_every_member(int size)
    {
        var names = Three[..size];
        await using var fleet = await Fleet.FormAsync("", names);
        await fleet.PutAsync("a", "precious", "1");
        foreach (var name in names)
        {
            await fleet.StopAsync(name);
            TearNextWrite(fleet.DirectoryOf(name));
        }

        foreach (var name in names)
        {
            fleet.Start(name, names);
            await fleet.LogsAsync(name, Unreadable);
        }

        await AllVoteAndHoldAsync(fleet, "precious");
    }

    [Fact]
    public async Task A_member_that_starts_from_an_old_copy_of_its_directory_is_repaired()
    {
        await using var fleet = await Fleet.FormAsync("", Three);
        var directory = fleet.DirectoryOf("b");
        await fleet.PutAsync("b", "old", "1");
        await fleet.StopAsync("b");
        DiskDamage.Copy(directory, $"{directory}.copy");
        var copied = JournalContents.ReadFiles(fleet.JournalOf("b")).Writes[^1].Number;
        fleet.Start("b", Three);
        await fleet.ReadyAsync("b");
        await fleet.PutAsync("b", "precious", "1");
        await fleet.EventuallyAsync("a remembers the position of b", () => Remembers(fleet, "a", "b", copied + 1));
        Assert.DoesNotContain(fleet.LogOf("b"), line => line.Contains("the journal", StringComparison.Ordinal));
        await fleet.StopAsync("b");
        fleet.Wipe("b");
        Directory.Move($"{directory}.copy", directory);

        fleet.Start("b", Three);

        await fleet.LogsAsync("b", "the journal is older than another member remembers");
        await AllVoteAndHoldAsync(fleet, "precious");
    }

    private static bool Remembers(Fleet fleet, string name, string peer, long write)
    {
        // A journal that is being written may seem damaged at its end, so this reads whatever is valid.
        var id = fleet[peer].Store.Status.MemberId;
        return SegmentLog
            .Salvage(new SegmentDirectory(fleet.JournalOf(name), FileAccess.Read))
            .SelectMany(bytes => JournalCodec.Decode(bytes.Span).Records)
            .OfType<Consensus.PeerPositionRecord>()
            .Any(record => record.Node.Value == id && record.Position.Write >= write);
    }

    private static async Task AllVoteAndHoldAsync(Fleet fleet, string key)
    {
        foreach (var node in fleet.Nodes)
        {
            var name = fleet.NameOf(node);
            await fleet.ReadyAsync(name);
            await fleet.EventuallyAsync($"{name} votes and holds the write", () =>
                !node.Store.Status.LacksVote && fleet.Local(name, key) == "1"
            );
        }
    }

    /// <summary>Flips a bit of the vote for a key, and loses its mark as a power failure may.</summary>
    private static void DamageAsLastRecord(string directory, string key)
    {
        var file = DiskDamage.Segments(directory)[^1];
        var bytes = File.ReadAllBytes(file);
        var at = bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(key));
        bytes[at] ^= 1;
        bytes.AsSpan(FindRecordAfter(bytes, at)).Clear();
        File.WriteAllBytes(file, bytes);

        // Only a clean stop records the end of the journal.
        DiskDamage.SetIdentityField(directory, "last-write", 1);
    }

    private static void TearNextWrite(string directory)
    {
        var file = DiskDamage.Segments(directory)[^1];
        var bytes = File.ReadAllBytes(file);
        var end = FindRecordAfter(bytes, bytes.Length);
        var (_, last, salt) = SegmentFormat.Header(bytes.AsSpan(end));
        var record = new byte[1_024];
        new SegmentFormat(salt).Write(record, last + 1, Encoding.UTF8.GetBytes(new string('x', 900)));
        record.AsSpan(0, SegmentFormat.BlockBytes).CopyTo(bytes.AsSpan(end));
        File.WriteAllBytes(file, bytes);
    }

    /// <summary>Returns the offset of the first record after an offset, or of the end of the log.</summary>
    private static int FindRecordAfter(byte[] file, int offset)
    {
        var at = SegmentFormat.BlockBytes;
        while (at <= offset && SegmentFormat.Header(file.AsSpan(at)).Length is > 0 and var length)
        {
            at += SegmentFormat.GetSize(length);
        }

        return at;
    }
}
