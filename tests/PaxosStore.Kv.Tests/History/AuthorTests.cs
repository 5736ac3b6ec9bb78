using PaxosStore.Kv.Auth;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>Every revision has an author, who lives as long as the history and is charged with it.</summary>
public class AuthorTests
{
    private const long Now = 100_000;

    private static readonly Author Alice = new(ChangeSource.Etcd, "alice", "10.0.0.1");
    private static readonly Author Bob = new(ChangeSource.Consul, "bob", "10.0.0.2");

    private readonly StateMachineHarness _machine = new();

    [Fact]
    public void Authors_and_times_survive_a_snapshot_a_backup_and_a_migration()
    {
        Put("a", Alice);
        _machine.Put("b", "v");
        Put("c", Bob);
        Put("d", Alice);
        var stamps = Stamps(_machine.View);
        Assert.Equal([Alice, Bob, null, Alice], stamps.Select(stamp => stamp.Author));

        var backup = BackupTests.Read(BackupTests.Write(_machine.State)).View;
        var migrated = new StateMachineHarness();
        var image = new RestoreImage(backup, id: 1, isMigration: true);
        KvCommand[] migration =
        [
            new SuspendCommand(),
            new RestoreBeginCommand(image.Offer),
            .. image.Pieces(),
            new RestoreCommitCommand(1),
        ];
        Assert.All(migration, step => Assert.IsType<DoneResult>(migrated.Run(step)));

        Assert.Equal(stamps, Stamps(Bytes.Restore(Bytes.Snapshot(_machine.View)).View));
        stamps[2] = default;
        Assert.Equal(stamps, Stamps(backup));
        Assert.Equal(stamps, Stamps(migrated.View));
    }

    [Fact]
    public void The_user_of_the_caller_replaces_the_name_that_the_client_gave()
    {
        _machine.Run(Write("a", Bob) with { Caller = new Caller("carol", 1) });
        _machine.Run(Write("a", Bob) with { Caller = Caller.Guest(ClientApi.Consul) });
        _machine.Run(Write("a", null) with { Caller = Caller.Member });

        Assert.Equal([new Author(ChangeSource.Member), Bob, Bob.As("carol")], Authors(_machine.View));
    }

    [Fact]
    public void An_expiry_names_its_cause_and_not_the_last_client()
    {
        _machine.Run(new LeaseGrantCommand(1, 5));
        _machine.Put("leased", "v", lease: 1);
        var session = ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, Bytes.Of("s"), 10_000))).Session;
        ZnodeOp[] ops =
        [
            new ZnodeCreate("/e", null, ZnodeAcl.Open, CreateMode.Ephemeral),
            new ZnodeCreate("/t", null, ZnodeAcl.Open, CreateMode.Ttl, TtlMs: 15_000),
        ];
        _machine.Run(new ZnodeWriteCommand(session, [], [.. ops]) { Origin = Alice });

        _machine.Tick(20);

        Assert.Equal(
            [ChangeSource.TimerExpiry, ChangeSource.SessionExpiry, ChangeSource.LeaseExpiry, ChangeSource.Etcd],
            Authors(_machine.View).Take(4).Select(author => author!.Source)
        );
    }

    [Fact]
    public void An_author_is_charged_once_and_freed_with_its_last_revision()
    {
        var anonymous = new StateMachineHarness();
        foreach (var author in (Author[])[Alice, Bob, Alice, Alice])
        {
            Put("k", author);
            anonymous.Put("k", "v");
        }

        Assert.Equal(Alice.Bytes + Bob.Bytes, _machine.View.Used.Bytes - anonymous.View.Used.Bytes);
        foreach (var (revision, left) in new[] { (2, Alice.Bytes + Bob.Bytes), (4, Alice.Bytes), (5, 0) })
        {
            _machine.Run(new CompactCommand(revision));
            anonymous.Run(new CompactCommand(revision));
            Assert.Equal(left, _machine.View.Used.Bytes - anonymous.View.Used.Bytes);
            Assert.Equal(_machine.View.Used.Bytes, Bytes.Restore(Bytes.Snapshot(_machine.View)).View.Used.Bytes);
        }

        Assert.Empty(_machine.View.Authors);
    }

    [Fact]
    public void Ever_new_names_stay_within_the_capacity_of_the_history()
    {
        const long Quota = 1 << 20;
        _machine.Run(new PublishSettingsCommand(1, new PublishedSettings(1, 1, Quota, Retention.Default)));
        _machine.Run(new ConfigureCommand([1]));
        var copy = _machine.On(Bytes.Restore(Bytes.Snapshot(_machine.View)));

        for (var i = 0; i < 3_000; i++)
        {
            var write = Write("k", new Author(ChangeSource.ZooKeeper, i + new string('x', 5_000), $"{i}"));
            _machine.Run(write);
            copy.Run(write);
            copy = i % 700 == 0 ? copy.On(Bytes.Restore(Bytes.Snapshot(copy.View))) : copy;
        }

        Assert.InRange(_machine.View.Authors.Values.Sum(author => author.Bytes), 1, Quota);
        Assert.Equal(Bytes.Digest(_machine.View), Bytes.Digest(copy.View));
    }

    [Fact]
    public void A_name_that_is_cut_inside_a_character_can_be_encoded()
    {
        var author = Alice.As(new string('a', Author.MaxUserLength - 1) + "\U0001F600");
        Put("k", author);

        Assert.Equal([author], Authors(Bytes.Restore(Bytes.Snapshot(_machine.View)).View));
    }

    [Fact]
    public void A_revision_costs_at_most_32_bytes_more()
    {
        const int Revisions = 1_000;
        var anonymous = new StateMachineHarness();
        for (var i = 0; i < Revisions; i++)
        {
            Put($"{i}", i % 2 == 0 ? Alice : Bob);
            anonymous.Put($"{i}", "v");
        }

        var logBytes =
            CommandCodec.Encode(1, 1, 1, Write("k", Alice.As(""))).Length
            - CommandCodec.Encode(1, 1, 1, Write("k", null)).Length;
        Assert.InRange(logBytes, 1, 32);
        Assert.InRange(_machine.View.Used.Bytes - anonymous.View.Used.Bytes, 1, Revisions);
        Assert.InRange(Bytes.Snapshot(_machine.View).Length - Bytes.Snapshot(anonymous.View).Length, 1, 32 * Revisions);
    }

    [Fact]
    public void The_digest_covers_the_authors()
    {
        var other = new StateMachineHarness();
        Put("k", Alice);
        other.Run(Write("k", Alice.As("alicf")));

        Assert.NotEqual(Bytes.Digest(_machine.View), Bytes.Digest(other.View));
    }

    [Fact]
    public void A_user_sees_only_its_keys_and_its_own_address()
    {
        _machine.RunAll([
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new UserAddCommand("alice", null),
            new RoleAddCommand("r"),
            new RoleGrantCommand("r", new Permission(Access.Read, KeyRange.Prefix(Bytes.Of("a/")))),
            new UserRoleCommand("alice", "r", Grant: true),
            ExtremeCommandTests.RegisterNode,
        ]);
        Put("a/1", Alice);
        Put("a/2", Bob);
        Put("secret", Bob);
        _machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)) { Origin = Bob });
        _machine.Run(new AuthSwitchCommand(Enable: true));

        var reader = new ChangeReader(_machine.View, new Caller("alice", _machine.View.Auth.Revision), znodeIds: null);

        var hidden = new Author(Bob.Source, Bob.User);
        Assert.Equal(
            [("a/", 2, hidden), ("a/2", 1, hidden), ("a/1", 1, Alice)],
            reader
                .Newest(EntryFilter.All)
                .Select(change => (Bytes.Text(change.Prefix), change.Count, change.Stamp.Author!))
        );
        Assert.Equal(
            "node/a",
            Bytes.Text(ChangeReader.Unrestricted(_machine.View).Newest(EntryFilter.All).Last().Prefix)
        );
        Assert.Empty(reader.Versions(new(KeySpace.User, Bytes.Of("secret"), IsPrefix: false)));
    }

    [Fact]
    public void A_time_selects_the_last_revision_before_it()
    {
        PutAtSeconds(10, 20, 30);

        var reader = ChangeReader.Unrestricted(_machine.View);
        Assert.Equal([1, 2, 4], new long[] { 5_000, 15_000, 99_000 }.Select(time => reader.RevisionAt(time, Now)));
        Assert.Equal([4, 3], reader.Newest(EntryFilter.All, sinceUnixMs: 15_000).Select(change => change.Revision));

        _machine.Run(new CompactCommand(3));
        reader = ChangeReader.Unrestricted(_machine.View);
        Assert.Equal(3, reader.RevisionAt(25_000, Now));
        Assert.Equal(KvErrorCode.Compacted, Assert.Throws<KvException>(() => reader.RevisionAt(15_000, Now)).Code);
    }

    [Fact]
    public void A_clock_that_was_ahead_spoils_only_its_own_revisions()
    {
        PutAtSeconds(10, 1_000_000, 20, 30);

        var reader = ChangeReader.Unrestricted(_machine.View);

        Assert.Equal([30, 20, 1_000_000, 10], Stamps(_machine.View).Select(stamp => stamp.UnixMs / 1_000));
        Assert.Equal(4, reader.RevisionAt(25_000, Now));
    }

    [Fact]
    public void A_time_is_ambiguous_where_the_clock_went_back()
    {
        PutAtSeconds(10, 30, 20, 40);

        var reader = ChangeReader.Unrestricted(_machine.View);

        Assert.Equal([2, null, 4], new long[] { 15_000, 25_000, 35_000 }.Select(time => reader.RevisionAt(time, Now)));
        Assert.Equal([5, 3], reader.Newest(EntryFilter.All, sinceUnixMs: 25_000).Select(change => change.Revision));
    }

    private void PutAtSeconds(params long[] seconds)
    {
        foreach (var second in seconds)
        {
            _machine.ClockOffsetMs = second * 1_000;
            Put("k", Alice);
        }
    }

    private static WriteCommand Write(string key, Author? author) =>
        new(new PutOp(Bytes.Of(key), Bytes.Of("v"))) { Origin = author };

    private static List<Stamp> Stamps(KvView view) =>
        [.. ChangeReader.Unrestricted(view).Newest(EntryFilter.All).Select(change => change.Stamp)];

    private static IEnumerable<Author?> Authors(KvView view) => Stamps(view).Select(stamp => stamp.Author);

    private void Put(string key, Author author) => Assert.IsType<WriteResult>(_machine.Run(Write(key, author)));
}
