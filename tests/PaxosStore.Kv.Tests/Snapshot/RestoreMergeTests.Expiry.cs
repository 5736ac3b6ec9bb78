using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

// A key that expires comes back with the time that it has left, by a restore and by a revert to the backup.
public partial class RestoreMergeTests
{
    public static TheoryData<string> Commands => ["restore", "revert"];

    [Theory]
    [MemberData(nameof(Commands))]
    public void A_key_returns_as_a_new_write_on_a_new_lease_that_ends_in_time(string command)
    {
        _store.Tick(500);
        Run(new LeaseGrantCommand(5, 100));
        _store.Put("shared1", new string('v', 1_000), lease: 5);
        _store.Put("shared2", "v", lease: 5);
        PutWithTtl("own", 100);
        var backup = Save();
        Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        _store.Put("shared2", "permanent");
        var revision = _store.View.Revision;
        _store.Tick(30);

        Assert.Equal("", GoBack(command, backup));

        var keys = _store.All().Kvs;
        Assert.Equal(3, keys.Count(key => key.ModRevision > revision && key.Lease is not (0 or 5)));
        Assert.Equal((2, "v"), (keys.DistinctBy(key => key.Lease).Count(), Bytes.Text(keys[^1].Value)));
        _store.Tick(69);
        Run(new LeaseKeepAliveCommand([5]));
        Assert.Equal(3, _store.All().Count);
        _store.Tick(1);
        Assert.Equal(0, _store.All().Count);
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public void Each_key_that_stays_away_is_counted_with_its_reason(string command)
    {
        const long Generated = 0x694d77aa9e38260f;
        Run(new LeaseGrantCommand(10, 10));
        _store.Put("short", "v", lease: 10);
        Run(new LeaseGrantCommand(11, 3_600));
        Run(new LeaseGrantCommand(Generated, 3_600));
        _store.Put("mutex/b", "", lease: 11);
        _store.Put($"mutex/{Generated:x}", "", Generated);
        _store.Put($"workers/{Generated}/a", "", Generated);
        _store.Put("leader", "a", lease: 11);
        _store.Put("config", "good");
        PutWithTtl("unchanged", 3_600);
        var backup = Save();
        Run(new LeaseRevokeCommand(11));
        Run(new LeaseRevokeCommand(Generated));
        _store.Delete("short");
        PutWithTtl("leader", 3_600, "b");
        PutWithTtl("config", 3_600, "wrong");
        for (var i = 0; i < 3; i++)
        {
            _store.Tick(5);
            Run(new LeaseKeepAliveCommand([10]));
        }

        var before = ListLocks();

        Assert.Equal("Held 2, Expired 1, QueueEntry 3", GoBack(command, backup));
        Assert.Equal(before, ListLocks());
        Assert.Equal(3, _store.All().Count);
    }

    [Fact]
    public void What_belonged_to_a_session_stays_away_and_is_counted()
    {
        var (gone, alive) = (Connect(), Connect());
        Create(gone, "/gone", CreateMode.Ephemeral);
        Create(alive, "/alive", CreateMode.Ephemeral);
        Create(alive, "/tree");
        Create(alive, "/tree/child");
        var session = new CatalogSession(0, "", "a", default, DeletesKeys: true, "", default, [], []);
        var node = ExtremeCommandTests.RegisterNode.Node with { IsImplied = true };
        var id = ((SessionResult)Run(new SessionCreateCommand(session, node))).Session.Id;
        Assert.True(TryLock(id));
        var backup = Save();
        Run(new SessionDestroyCommand(id));
        Write(gone, new ZnodeDelete("/gone"), new ZnodeDelete("/tree/child"), new ZnodeDelete("/tree"));
        Create(alive, "/tree", CreateMode.Ephemeral);
        var before = ListLocks();

        Assert.Equal("Held 2, Session 2", GoBack("restore", backup));
        Assert.Equal(before, ListLocks());
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public void A_TTL_znode_returns_with_the_time_that_it_has_left(string command)
    {
        var zooKeeper = Connect();
        _store.Tick(1);
        Write(zooKeeper, new ZnodeCreate("/long", null, ZnodeAcl.Open, CreateMode.Ttl, TtlMs: 100_000));
        Write(zooKeeper, new ZnodeCreate("/short", null, ZnodeAcl.Open, CreateMode.Ttl, TtlMs: 5_000));
        var backup = Save();
        Write(zooKeeper, new ZnodeDelete("/long"));
        _store.Tick(20);

        Assert.Equal("Expired 1", GoBack(command, backup, KeySpace.Znodes));

        Assert.Null(new ZnodeTree(_store.View).Find("/short"));
        _store.Tick(79);
        Assert.NotNull(new ZnodeTree(_store.View).Find("/long"));
        _store.Tick(1);
        Assert.Null(new ZnodeTree(_store.View).Find("/long"));
    }

    [Fact]
    public void A_TTL_znode_that_was_written_since_does_not_end_early()
    {
        var zooKeeper = Connect();
        Write(zooKeeper, new ZnodeCreate("/beat", null, ZnodeAcl.Open, CreateMode.Ttl, TtlMs: 10_000));
        var backup = Save();
        _store.Tick(9);
        Write(zooKeeper, new ZnodeSetData("/beat", null));
        _store.Tick(9);

        Assert.Equal("", GoBack("restore", backup));

        _store.Tick(0.5);
        Assert.NotNull(new ZnodeTree(_store.View).Find("/beat"));
    }

    [Fact]
    public void Without_saved_deadlines_only_the_keys_of_a_long_lease_that_still_runs_return()
    {
        long[] ttls = [3_600, 3_601, 10];
        foreach (var ttl in ttls)
        {
            Run(new LeaseGrantCommand(ttl, ttl));
            _store.Put($"key-{ttl}", "v", lease: ttl);
        }

        // An image of a backup that version 0.2 has written.
        var old = BackupTests.Read(Save(), RestoreOptions.ForRunningCluster);
        old.Rebuild(state =>
            Array.ForEach(ttls, id =>
                state.Store.Leases.Set(id, KeyLease.UnknownDeadline, -TimeSpan.FromSeconds(id), default)
            )
        );
        var image = new RestoreImage(old.View, id: 1, isMigration: false);
        Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        Run(new LeaseRevokeCommand(3_601));

        Assert.Equal("UnknownTime 2", Describe(Preview(image).LeftOut));
        Assert.Equal(KvErrorCode.None, TryRestore(_store, image));
        Assert.Equal("key-3600", Bytes.Text(Assert.Single(_store.All().Kvs).Key));
    }

    [Fact]
    public void The_preview_counts_exactly_the_keys_that_any_restore_leaves_out()
    {
        var missed = 0;
        for (var seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            _store = NewStore();
            Change();
            var (saved, backup) = (ListValues(), Save());
            Change();

            var preview = Preview(backup, seed % 4 == 0 ? "other cluster" : "own");
            Restore(backup, seed % 4 == 0 ? "other cluster" : "own");

            Assert.Equal((seed, saved.Except(ListValues()).Count()), (seed, (int)preview.LeftOut.Total));
            missed += (int)preview.LeftOut.Total;

            void Change()
            {
                for (var i = 0; i < 25; i++)
                {
                    var (key, lease) = (Bytes.Of($"k/{random.Next(8)}"), random.Next(1, 4));
                    var put = new PutOp(key, Bytes.Of($"{random.Next(3)}"));
                    _store.Tick(random.Next(3));
                    _store.Run(
                        random.Next(8) switch
                        {
                            0 or 1 => new LeaseGrantCommand(lease, random.Next(5, 200)),
                            2 => new LeaseRevokeCommand(lease),
                            3 => new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(key))),
                            4 => new WriteCommand(put with { TtlSeconds = random.Next(5, 100) }),
                            5 => new WriteCommand(put),
                            _ => new WriteCommand(put with { Lease = lease }),
                        }
                    );
                }
            }
        }

        Assert.InRange(missed, 40, int.MaxValue);

        string[] ListValues() => [.. _store.All().Kvs.Select(kv => $"{Bytes.Text(kv.Key)}={Bytes.Text(kv.Value)}")];
    }

    [Fact]
    public void The_present_leases_can_be_listed_in_pages()
    {
        Run(new LeaseGrantCommand(5, 60));
        Run(new LeaseGrantCommand(6, 60));
        Assert.All((string[])["a", "b"], key => _store.Put(key, "", lease: 5));
        PutWithTtl("c", 60);
        var all = HeldKey.List(_store.View, after: null).ToList();

        Assert.Equal(6, all.Count);
        Assert.All(all, (last, i) =>
            Assert.Equal(all.Skip(i + 1).Select(Name), HeldKey.List(_store.View, last).Select(Name))
        );

        static string Name(HeldKey held) => $"{held.Lease} {Bytes.Text(held.Key)}";
    }

    private static string Describe(LeftOut leftOut) =>
        string.Join(", ", leftOut.Counts.Select(count => $"{count.Key} {count.Value}"));

    private void PutWithTtl(string key, long seconds, string value = "v") =>
        Run(new WriteCommand(new PutOp(Bytes.Of(key), Bytes.Of(value)) { TtlSeconds = seconds }));

    private RestorePreview Preview(byte[] backup, string way = "own") => Preview(ImageOf(backup, way));

    private RestorePreview Preview(RestoreImage image) =>
        new(image, IsOwn(image), HeldKey.List(_store.View, after: null), _store.View.LogTime);

    /// <summary>Restores the store's own backup or reverts to it, and returns what that leaves out.</summary>
    private string GoBack(string command, byte[] backup, KeySpace space = KeySpace.User)
    {
        if (command == "restore")
        {
            var preview = Preview(backup);
            Restore(backup);
            return Describe(preview.LeftOut);
        }

        var saved = BackupTests.Read(backup, new RestoreOptions(RevisionBump: 0) { Source = RestoreSource.OwnBackup });
        var plan = new RevertPlan(space, List(saved.View), List(_store.View), _store.View.LogTime);
        Assert.All(plan.Commands(), step => Run(step with { Ids = [AclId.Super] }));
        ReadBackPropertyTests.AssertReadsBack(_store);
        return Describe(plan.LeftOut);

        List<EntryState> List(KvView view) => ChangeReader.Unrestricted(view).List(new(space, default), view.Revision);
    }
}
