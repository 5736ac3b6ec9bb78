using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Tests;

/// <summary>The last change of a range, which is the index of a blocking query, across compactions.</summary>
public sealed class DroppedDeletesTests
{
    private readonly StateMachineHarness _machine = new();

    [Fact]
    public void A_compaction_keeps_the_index_of_an_unchanged_prefix()
    {
        var written = _machine.Put("config/app/color", "red").Revision;
        _machine.Put("config/other/color", "blue");
        var deleted = _machine.Delete("config/other/color").Revision;

        _machine.Run(new CompactCommand(_machine.Put("heartbeat", "").Revision));

        Assert.All([_machine.View, Bytes.Restore(Bytes.Snapshot(_machine.View)).View], view =>
        {
            Assert.Equal(written, view.LastChange(KeyRange.Prefix(Bytes.Of("config/app/"))));
            Assert.Equal(deleted, view.LastChange(KeyRange.Prefix(Bytes.Of("config/other/"))));
        });
    }

    [Fact]
    public void No_compaction_hides_a_change_and_a_member_with_the_snapshot_has_the_same_indexes()
    {
        var random = new Random(87);
        var uncompacted = new StateMachineHarness();
        for (var round = 0; round < 200; round++)
        {
            var key = NextKey();
            foreach (var machine in new[] { _machine, uncompacted })
            {
                machine.Put(key, "");
                machine.Delete(key);
            }

            _machine.Run(new CompactCommand(_machine.View.Revision - random.Next(4)));
            var peer = Bytes.Restore(Bytes.Snapshot(_machine.View)).View;
            KeyRange[] ranges =
            [
                KeyRange.Prefix(Bytes.Of(NextKey())),
                KeyRange.SingleKey(Bytes.Of(NextKey())),
                Bytes.Range(NextKey(), NextKey()),
                Bytes.Range(NextKey(), ""),
            ];
            foreach (var range in ranges)
            {
                Assert.InRange(peer.LastChange(range), uncompacted.View.LastChange(range), peer.Revision);
                Assert.Equal(peer.LastChange(range), _machine.View.LastChange(range));
            }
        }

        string NextKey() => new(random.GetItems<char>("./0", random.Next(1, 5)));
    }
}
