using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Startup;

namespace PaxosStore.Node.Tests.MultiNode;

public class OfflineLogTests
{
    [Fact]
    public async Task An_export_holds_the_state_at_its_slot()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        await fleet.PutAsync("a", "key", "good");
        var slot = fleet["a"].Store.View.AppliedSlot;
        await fleet.PutAsync("a", "key", "bad");
        Assert.Throws<NodeStartupException>(() => OfflineLog.Read(fleet.DirectoryOf("a"), slot));
        await fleet.StopAsync("a");

        Assert.Equal("good", ExportedValue(slot));
        Assert.Equal("bad", ExportedValue(long.MaxValue));

        string? ExportedValue(long through)
        {
            using var backup = OfflineLog.Read(fleet.DirectoryOf("a"), through).Export(fleet.End);
            var bytes = backup.Chunks().SelectMany(piece => piece.ToArray()).ToArray();
            var reader = new KvBackupReader(
                (at, into) => bytes.AsSpan((int)at, into.Length).CopyTo(into),
                bytes.Length - 32
            );
            return Commands.Text(reader.Restore(new RestoreOptions()).View.Range(Commands.Range("key")));
        }
    }
}
