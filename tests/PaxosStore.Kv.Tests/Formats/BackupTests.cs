using CsCheck;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A backup in etcd's format contains everything that clients can still read or watch. A corrupt backup is never
/// restored.
/// </summary>
public class BackupTests
{
    [Theory]
    [InlineData(2_100)]
    [InlineData(4_096)]
    [InlineData(9_000)]
    public void Values_that_fit_no_page_well_leave_little_padding(int length)
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 250; i++)
        {
            machine.Run(new WriteCommand(new PutOp(new[] { (byte)i }, Enumerable.Repeat((byte)i, length).ToArray())));
        }

        var backup = Write(machine.State);

        Assert.InRange(backup.Length, 250 * length, 250 * length * 4 / 3);
        Assert.Equal(EventsFrom(machine.State, 1), EventsFrom(Read(backup), 1));
    }

    [Fact]
    public void The_members_in_a_backup_stay_former_members_until_they_are_replaced_or_forgotten()
    {
        FormerMember[] members = [new("a", "http://a:1"), new("b", "http://b:1"), new("c", "http://c:1")];
        var generation = new Generation(ulong.MaxValue, Generation.MaxNumber, ClusterId: 3);
        var old = new StateMachineHarness();
        using var backup = new KvBackup(old.State.PinView(), new BackupOrigin(generation, [.. members]));
        var bytes = Join(backup);
        var origin = new KvBackupReader(From(bytes), bytes.Length).Origin!;
        var restored = Read(bytes, new RestoreOptions { FormerMembers = origin.Members });
        var machine = old.On(Bytes.Restore(Bytes.Snapshot(restored.View)));
        Assert.Equal(generation, origin.Generation);
        Assert.Equal(members, machine.View.Cluster.FormerMembers);

        // A restore drops the client sessions.
        machine.Run(new OpenClientSessionCommand());
        machine.Run(new PublishMemberCommand(MemberId: 1, "new", [], "http://a:1"));
        machine.Run(new ForgetMemberCommand(members[1].Id));

        Assert.Equal(members[2], Assert.Single(machine.View.Cluster.FormerMembers));
    }

    [Fact]
    public void The_outline_of_a_backup_agrees_with_its_state_and_finds_the_same_damage()
    {
        var random = new Random(1);
        var machine = new StateMachineHarness();
        machine.Run(new LeaseGrantCommand(1, 600));
        for (var step = 0; step < 200; step++)
        {
            var key = $"{(random.Next(2) == 0 ? "consul" : "other")}/{random.Next(20)}";
            _ = random.Next(3) == 0 ? machine.Delete(key) : machine.Put(key, "value", lease: random.Next(2));
            if (step == 100)
            {
                machine.Run(new CompactCommand(machine.View.Revision));
            }
        }

        var backup = Write(machine.State);
        Assert.Equal(Summarize(machine.View), Try(backup, reader => Summarize(reader.ReadOutline())));
        int[] used = [.. Enumerable.Range(0, backup.Length).Where(i => backup[i] != 0)];
        var refused = 0;
        for (var step = 0; step < 500; step++)
        {
            byte[] damaged = [.. backup];
            damaged[used[random.Next(used.Length)]] ^= (byte)(1 << random.Next(8));
            var loaded = Try(damaged, reader => Summarize(reader.Load()));
            Assert.Equal(loaded, Try(damaged, reader => Summarize(reader.ReadOutline())));
            refused += loaded is null ? 1 : 0;
        }

        Assert.InRange(refused, 50, 450);

        static string? Try(byte[] bytes, Func<KvBackupReader, string> read)
        {
            try
            {
                return read(new KvBackupReader(From(bytes), bytes.Length));
            }
            catch (FormatException)
            {
                return null;
            }
        }
    }

    [Fact]
    public void A_restored_state_returns_the_same_results_as_the_original() =>
        Gen.Select(Gens.Batch.Array[0, 25], Gens.HistoricRange.Array[6])
            .Sample(
                (batches, queries) =>
                {
                    var machine = new StateMachineHarness();
                    foreach (var (seconds, commands) in batches)
                    {
                        machine.Time += TimeSpan.FromSeconds(seconds);
                        machine.RunAll(commands);
                    }

                    var backup = Write(machine.State);
                    var restored = Read(backup);
                    var old = machine.View;
                    var view = restored.View;
                    Assert.Equal(
                        (old.Revision, old.CompactRevision, old.AppliedSlot, old.DataBytes),
                        (view.Revision, view.CompactRevision, view.AppliedSlot, view.DataBytes)
                    );
                    foreach (var query in queries.Cast<RangeOp>())
                    {
                        Assert.Equal(Query(old, query), Query(view, query));
                    }

                    Assert.Equal(old.LeaseIds(), view.LeaseIds());
                    foreach (var id in old.LeaseIds())
                    {
                        Assert.Equal(old.Lease(id)!.Keys.Select(Bytes.Text), view.Lease(id)!.Keys.Select(Bytes.Text));
                    }

                    for (var start = Math.Max(1, old.CompactRevision); start <= old.Revision; start++)
                    {
                        Assert.Equal(EventsFrom(machine.State, start), EventsFrom(restored, start));
                    }

                    // Only the cluster that wrote a backup keeps the deadlines of its leases.
                    Assert.Equal(
                        backup,
                        Write(Read(backup, new(RevisionBump: 0) { Source = RestoreSource.OwnBackup }))
                    );

                    // The store frees compacted versions gradually, which must not change any result. Skip states with
                    // a zero-second lease, because the next batch would delete its keys.
                    if (old.LeaseIds().Any(id => old.Lease(id)!.GrantedTtlSeconds == 0))
                    {
                        return;
                    }

                    var after = machine.On(restored);
                    after.Time = restored.View.LogTime;
                    for (var i = 0; i < 3; i++)
                    {
                        after.Tick(0);
                    }

                    foreach (var query in queries.Cast<RangeOp>())
                    {
                        Assert.Equal(Query(old, query), Query(restored.View, query));
                    }

                    TreeChecks.AssertValid(restored.View.Root);
                },
                iter: Profile.Cases(2_000),
                threads: 2
            );

    [Fact]
    public void A_backup_of_a_later_level_is_refused()
    {
        var machine = new StateMachineHarness();
        machine.RaiseLevel(FeatureLevel.Latest + 1);
        var bytes = Write(machine.State);

        Assert.Throws<BackupTooNewException>(() => new KvBackupReader(From(bytes), bytes.Length));
    }

    [Theory]
    [InlineData(1, "")]
    [InlineData(2, "0000000000000002")]
    public void A_backup_passes_its_level_to_the_new_cluster(int level, string stored)
    {
        var machine = new StateMachineHarness();
        machine.RaiseLevel(level);
        var bytes = Write(machine.State);

        var entries = new BoltFile(From(bytes), bytes.Length)
            .Entries("meta")
            .Where(entry => Bytes.Text(entry.Key) == "paxosstoreFeatureLevel")
            .Select(entry => Convert.ToHexString(entry.Value.Span));
        Assert.Equal(stored, string.Concat(entries));
        Assert.Equal(level, Read(bytes).View.Cluster.Settings.FeatureLevel);
    }

    [Fact]
    public void Users_and_roles_are_restored()
    {
        var machine = new StateMachineHarness();
        machine.Run(new UserAddCommand("root", "$2a$10$hash"));
        machine.Run(new UserAddCommand("nobody", null));
        machine.Run(new RoleAddCommand("r"));
        KeyRange[] ranges =
        [
            KeyRange.SingleKey(Bytes.Of("k")),
            Bytes.Range("k", "l"),
            new KeyRange(Bytes.Of("k"), ReadOnlyMemory<byte>.Empty),
        ];
        Access[] accesses = [Access.Read, Access.Write, Access.ReadWrite];
        foreach (var (range, access) in ranges.Zip(accesses))
        {
            machine.Run(new RoleGrantCommand("r", new Permission(access, range)));
        }

        foreach (var role in (string[])["root", "r"])
        {
            machine.Run(new UserRoleCommand("root", role, Grant: true));
        }

        machine.Run(new AuthSwitchCommand(Enable: true));

        var old = machine.View.Auth;
        var auth = Read(Write(machine.State)).View.Auth;
        Assert.Equal((old.Enabled, old.Revision), (auth.Enabled, auth.Revision));
        Assert.Equal(["nobody", "root"], auth.Users.Keys);
        Assert.Equal(("$2a$10$hash", null), (auth.Users["root"].PasswordHash, auth.Users["nobody"].PasswordHash));
        Assert.Equal(["r", "root"], auth.Users["root"].Roles.AsEnumerable());
        Assert.Equal(old.Roles["r"].Permissions.Select(Show), auth.Roles["r"].Permissions.Select(Show));

        static string Show(Permission p) =>
            $"{p.Access} {Bytes.Text(p.Range.Start)} {(p.Range.End is { } end ? $"to '{Bytes.Text(end)}'" : "alone")}";
    }

    /// <summary>
    /// Covers values larger than a page, more keys than one branch page holds, and the precomputed backup length.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public void Large_values_and_many_keys_span_multiple_pages()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 3; i++)
        {
            machine.Put("large" + i, new string((char)('a' + i), 5_000 * i));
        }

        for (var batch = 0; batch < 200; batch++)
        {
            var keys = Enumerable
                .Range(batch * 100, 100)
                .Select(i => (KvCommand)new WriteCommand(new PutOp(Bytes.Of($"key{i:00000}"), new byte[100])))
                .ToArray();
            machine.RunAll(keys);
        }

        using var backup = new KvBackup(machine.State.PinView());
        var bytes = Join(backup);
        Assert.Equal(backup.Length, bytes.Length);
        var view = Read(bytes).View;
        Assert.Equal(machine.View.HashKv(0).HashRevision, view.Revision);
        Assert.Equal(20_003, view.Range(new RangeOp(Bytes.AllKeys) { CountOnly = true }).Count);
        for (var i = 0; i < 3; i++)
        {
            Assert.Equal(
                5_000 * i,
                view.Range(new RangeOp(KeyRange.SingleKey(Bytes.Of("large" + i)))).Kvs[0].Value.Length
            );
        }
    }

    [Fact]
    public void A_revision_bump_advances_the_revision_and_compacts_the_history()
    {
        var machine = new StateMachineHarness();
        machine.Put("a", "1");
        machine.Put("a", "2");
        var view = Read(Write(machine.State), new RestoreOptions(100, Slot: 7)).View;
        Assert.Equal((103L, 103L, 7L), (view.Revision, view.CompactRevision, view.AppliedSlot));
        Assert.Equal("2", Bytes.Text(view.Range(new RangeOp(KeyRange.SingleKey(Bytes.Of("a")))).Kvs[0].Value));
    }

    /// <summary>Otherwise an etcd restored from the backup would report alarms for unknown members.</summary>
    [Fact]
    public void A_backup_excludes_alarms()
    {
        var machine = new StateMachineHarness();
        machine.Run(new AlarmCommand(true, 1, AlarmKind.NoSpace));
        Assert.NotEmpty(machine.View.Alarms);
        var bytes = Write(machine.State);
        Assert.Empty(new BoltFile(From(bytes), bytes.Length).Entries("alarm"));
    }

    /// <summary><c>etcdutl snapshot restore --bump-revision</c> writes an empty entry at the new revision.</summary>
    [Fact]
    public void An_etcd_database_with_a_revision_bump_can_be_imported()
    {
        using var key = new ProtobufWriter();
        key.Bytes(1, Bytes.Of("k").Span);
        foreach (var (field, number) in ((int, long)[])[(2, 2), (3, 2), (4, 1)])
        {
            key.Varint(field, number);
        }

        var image = new BoltImage([
            new BoltBucket(
                EtcdBuckets.Keys,
                [
                    new BoltEntry(EtcdBuckets.Revision(2, 0), key.Written),
                    new BoltEntry(EtcdBuckets.Revision(1002, 0), default),
                ]
            ),
            new BoltBucket(
                EtcdBuckets.Meta,
                [new BoltEntry(Bytes.Of(EtcdBuckets.ScheduledCompaction), EtcdBuckets.Revision(1002, 0))]
            ),
        ]);
        var bytes = new MemoryStream();
        foreach (var piece in image.Chunks())
        {
            bytes.Write(piece.Span);
        }

        var view = Read(bytes.ToArray()).View;
        Assert.Equal((1002L, 1002L), (view.Revision, view.CompactRevision));
        Assert.Equal(1, view.Range(new RangeOp(Bytes.AllKeys)).Count);
    }

    /// <summary>
    /// The hash detects all corruption. A database from an etcd data directory has no hash, so corruption may go
    /// undetected, but it must not crash the reader.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public void Corrupt_truncated_and_random_files_are_rejected()
    {
        var machine = new StateMachineHarness();
        machine.Run(new LeaseGrantCommand(5, 60));
        for (var i = 0; i < 30; i++)
        {
            machine.Put("k" + (i % 7), new string('v', i * 100), lease: i % 2 * 5);
        }

        var good = Write(machine.State);
        KvBackupReader.CheckHash(From(good), good.Length);

        Gen.Select(Gen.Int[0, good.Length - 1], Gen.Int[0, 7])
            .Sample(
                (at, bit) =>
                {
                    var bytes = good.ToArray();
                    bytes[at] ^= (byte)(1 << bit);
                    Assert.Throws<FormatException>(() => KvBackupReader.CheckHash(From(bytes), bytes.Length));
                    ReadOrReject(bytes);
                },
                iter: Profile.Cases(5_000),
                threads: 2
            );
        Gen.Int[0, good.Length - 33]
            .Sample(
                length => Assert.Throws<FormatException>(() => Read(good[..length])),
                iter: Profile.Cases(1_000),
                threads: 2
            );
        Gen.Byte.Array[0, 9000]
            .Sample(bytes => Assert.Throws<FormatException>(() => Read(bytes)), iter: Profile.Cases(1_000), threads: 2);
        Assert.Throws<FormatException>(() => KvBackupReader.CheckHash(From(good), good.Length - 1));

        static void ReadOrReject(byte[] bytes)
        {
            try
            {
                Read(bytes);
            }
            catch (FormatException)
            {
                // Rejecting the file is a valid outcome.
            }
        }
    }

    internal static byte[] Write(KvStateMachine state)
    {
        using var backup = new KvBackup(state.PinView());
        return Join(backup);
    }

    private static string Summarize(KvView view)
    {
        var consulKeys = view.Range(new RangeOp(KeyRange.Prefix(view.Auth.Apis.UnderRoot([])))).Count;
        return Summarize(new BackupOutline(view, view.CountKeys(KeySpace.User), consulKeys));
    }

    private static string Summarize(BackupOutline outline) =>
        $"{outline.Keys} {outline.ConsulKeys} {outline.Rest.Revision} {outline.Rest.CompactRevision} "
        + $"{outline.Rest.LeaseIds().Count}";

    private static byte[] Join(KvBackup backup)
    {
        var bytes = new MemoryStream((int)backup.Length);
        foreach (var piece in backup.Chunks())
        {
            bytes.Write(piece.Span);
        }

        return bytes.ToArray();
    }

    /// <summary>Accepts every feature level, because random commands reach levels that no version has.</summary>
    internal static KvStateMachine Read(byte[] bytes, RestoreOptions? options = null) =>
        new KvBackupReader(From(bytes), bytes.Length, maxLevel: int.MaxValue).Restore(
            options ?? new RestoreOptions(RevisionBump: 0)
        );

    private static ReadAt From(byte[] bytes) => (offset, into) => bytes.AsSpan((int)offset, into.Length).CopyTo(into);

    private static string EventsFrom(KvStateMachine state, long start) =>
        string.Join(
            ' ',
            Bytes.AllSpaces.Select(range =>
            {
                using var watcher = state.Watches.Open(new WatchSpec(range, start));
                return Bytes.Hex(watcher.TryRead(int.MaxValue).Events);
            })
        );

    private static string Query(KvView view, RangeOp op)
    {
        try
        {
            return Bytes.Hex(view.Range(op));
        }
        catch (KvException e)
        {
            return e.Code.ToString();
        }
    }
}
