using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

// No number repeats although its entry was deleted after the backup.
public partial class RestoreMergeTests
{
    [Theory]
    [InlineData("restore", 5, false, false)]
    [InlineData("restore", 5, true, false)]
    [InlineData("restore", 5, true, true)]
    [InlineData("restore", 0, false, false)]
    [InlineData("restore", 0, true, false)]
    [InlineData("restore", 0, true, true)]
    [InlineData("revert", 5, true, false)]
    public void A_deleted_parent_repeats_no_sequence_number(string command, int saved, bool compacts, bool recreates)
    {
        var zooKeeper = Connect();
        Create(zooKeeper, "/ids");
        var issued = Issue(saved);
        var backup = Save();

        // A restore can itself be followed by the same mistake.
        for (var round = 0; round < (command == "restore" ? 2 : 1); round++)
        {
            issued.AddRange(Issue(20));
            Write(zooKeeper, new ZnodeDelete("/ids"));
            if (recreates)
            {
                Create(zooKeeper, "/ids");
            }

            if (compacts)
            {
                Run(new CompactCommand(_store.View.Revision));
            }

            GoBack(command, backup, KeySpace.Znodes);
        }

        issued.AddRange(Issue(1));
        Assert.Equal(issued.Distinct().Order(StringComparer.Ordinal), issued);

        List<string> Issue(int count) =>
            [
                .. Enumerable
                    .Range(0, count)
                    .Select(_ =>
                    {
                        var path = Create(zooKeeper, "/ids/n", CreateMode.Sequential);
                        Write(zooKeeper, new ZnodeDelete(path));
                        return path;
                    }),
            ];
    }

    [Fact]
    public void A_deleted_znode_continues_its_last_version_and_ACL_and_an_unchanged_one_is_as_it_was()
    {
        var zooKeeper = Connect();
        Create(zooKeeper, "/changed");
        var unchanged = Write(zooKeeper, new ZnodeCreate("/unchanged", null, ZnodeAcl.Open, default)).Stat;
        var backup = Save();
        var last = Write(zooKeeper, new ZnodeSetData("/changed", Bytes.Of("lost"))).Stat;
        Write(zooKeeper, new ZnodeSetAcl("/changed", [new AclEntry(ZnodeRights.Read, AclId.Anyone)]));
        Write(zooKeeper, new ZnodeDelete("/changed"), new ZnodeDelete("/unchanged"));

        Restore(backup);

        var tree = new ZnodeTree(_store.View);
        Assert.True(tree.Find("/changed")!.Stat.Version > last.Version);
        Assert.False(tree.Find("/changed")!.Acl.Allows([], ZnodeRights.Write));
        Assert.Equal(unchanged, tree.Find("/unchanged")!.Stat);
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, false)]
    [InlineData(1, true)]
    public void A_deleted_key_repeats_no_lock_index(int saved, bool compacts)
    {
        var session = OpenSession(TimeSpan.Zero);
        _store.Put("consul/lock", "");
        _store.Put("consul/data", "");
        Acquire(saved);
        var backup = Save();
        Acquire(20);
        Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        if (compacts)
        {
            Run(new CompactCommand(_store.View.Revision));
        }

        Restore(backup);

        Assert.True(_store.View.Find(Bytes.InternalKey("consul/lock"))!.Attributes!.LockIndex >= saved + 20);
        Assert.Null(_store.View.Find(Bytes.InternalKey("consul/data"))!.Attributes);

        void Acquire(int times)
        {
            for (var i = 0; i < times; i++)
            {
                Assert.True(TryLock(session));
                Run(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Unlock, Bytes.Of("lock"), Session: session)]));
            }
        }
    }
}
