using System.Security.Cryptography;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Watch;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Kv.Tests;

/// <summary>A restore through the log replaces all data in one step, or changes nothing.</summary>
public class RestoreTests
{
    private const ulong Id = 9;

    private readonly StateMachineHarness _source = new();
    private readonly StateMachineHarness _store = new();

    public RestoreTests()
    {
        _source.Run(new LeaseGrantCommand(5, 10));
        _source.Put("new", "1");
        _source.Put("new", "2");
        _source.Put("lock", "holder", lease: 5);
    }

    [Fact]
    public void The_old_state_serves_until_the_commit()
    {
        _store.Put("old", "1");
        _store.Run(new PublishMemberCommand(3, "n1", ["url"]));
        var before = _store.View;

        Upload(ImageOf(_source));
        _store.Put("meanwhile", "1");
        Assert.Equal(["meanwhile", "old"], Keys(_store));
        _store.Tick(10);
        Accept(new RestoreCommitCommand(Id, IsOwnBackup: true));

        Assert.Equal(["new"], Keys(_store));
        Assert.Empty(_store.View.LeaseIds());
        Assert.Equal("n1", _store.View.Members[3].Name);
        Assert.NotEqual(before.Cluster.Incarnation, _store.View.Cluster.Incarnation);
        Assert.Equal(_store.View.DataBytes, _store.View.Used.Bytes);
    }

    [Theory]
    [InlineData(2, 1, KvErrorCode.FeatureLevelTooLow)]
    [InlineData(2, 2, KvErrorCode.None)]
    [InlineData(1, 2, KvErrorCode.None)]
    public void A_store_keeps_its_level_and_refuses_a_backup_of_a_higher_one(int backup, int store, KvErrorCode error)
    {
        _source.RaiseLevel(backup);
        _store.RaiseLevel(store);
        _store.Put("old", "1");

        Upload(ImageOf(_source));
        var attempts = _store.RunAll([new RestoreCommitCommand(Id), new RestoreCommitCommand(Id)]);

        Assert.All(attempts, each => Assert.Equal(error, (each.Result as RefusedResult)?.Code ?? KvErrorCode.None));
        Assert.Equal(error == KvErrorCode.None ? "new" : "old", Keys(_store)[^1]);
        Assert.Equal(store, _store.View.Cluster.Settings.FeatureLevel);
    }

    [Fact]
    public void A_watcher_learns_that_it_must_read_again_even_if_the_backup_is_far_behind()
    {
        Accept(new ConsulMigrationCommand(1L << 43));
        var revision = _store.Put("old", "1").Revision;
        using var open = _store.State.Watches.Open(new WatchSpec(KeyRange.SingleKey(Bytes.Of("other")), 0));
        var wakeUps = 0;
        open.OnReady(() => wakeUps++);

        Upload(ImageOf(_source));
        Accept(new RestoreCommitCommand(Id));

        using var resumed = _store.State.Watches.Open(new WatchSpec(Bytes.AllKeys, revision + 1));
        Assert.Equal(1, wakeUps);
        Assert.Equal(KvErrorCode.Compacted, Assert.Throws<KvException>(() => open.TryRead(1)).Code);
        Assert.Equal(KvErrorCode.Compacted, Assert.Throws<KvException>(() => resumed.TryRead(1)).Code);
        Assert.Equal(_store.View.Revision, _store.View.Cluster.IndexFloor);
    }

    [Fact]
    public void A_restore_of_its_own_backup_continues_from_the_revision_of_the_cluster()
    {
        _store.ClockOffsetMs = 1_800_000_000_000;
        _store.Run(new LeaseGrantCommand(5, 10));
        _store.Put("lock", "holder", lease: 5);
        for (var id = 1UL; id < 10; id++)
        {
            var image = ImageOf(_store, id);
            var before = id % 2 == 0 ? _store.Put("later", "1").Revision : _store.View.Revision;

            Upload(image);
            Accept(new RestoreCommitCommand(id, IsOwnBackup: true));

            Assert.InRange(_store.View.CompactRevision, before + 2, before + 5);
        }
    }

    [Fact]
    public void A_backup_that_is_ahead_of_the_cluster_takes_it_to_the_clock()
    {
        Upload(new RestoreImage(BackupTests.Read(BackupTests.Write(_source.State), new()).View, Id, false));
        _store.ClockOffsetMs = 1_800_000_000_000 - _store.NextSlot;
        Accept(new RestoreCommitCommand(Id));

        Assert.InRange(_store.View.Revision, 643_104_000_000, 643_104_000_002);
        Assert.Equal(_store.View.Revision, _store.View.Cluster.IndexFloor);
    }

    [Fact]
    public void A_backup_that_began_before_the_commit_holds_the_old_state()
    {
        _store.Put("old", "1");
        _store.Put("old", "2");
        Upload(ImageOf(_source));
        var digest = Bytes.Digest(_store.View);
        using var pin = _store.State.PinView();

        Accept(new RestoreCommitCommand(Id));
        _store.Put("new", "3");
        _store.Tick(1);

        Assert.Equal(digest, Bytes.Digest(Bytes.Restore(Bytes.Snapshot(pin.View)).View));
    }

    [Fact]
    public void Repeated_steps_have_no_further_effect()
    {
        var image = ImageOf(_source);
        KvCommand[] steps = [new RestoreBeginCommand(image.Offer), .. image.Pieces(50), new RestoreCommitCommand(Id)];
        foreach (var step in steps)
        {
            Accept(step);
            Accept(steps[0]);
            Accept(step);
        }

        _store.Put("later", "1");
        Accept(steps[^1]);
        Accept(new RestoreCancelCommand(Id));

        Assert.Equal(["later", "lock", "new"], Keys(_store));
        Assert.Null(_store.View.Restore);
    }

    [Theory]
    [InlineData("cancel")]
    [InlineData("silence")]
    [InlineData("another restore")]
    public void An_interrupted_restore_cannot_be_committed(string interruption)
    {
        _store.Put("old", "1");
        var usedBytes = _store.View.Used.Bytes;
        Upload(ImageOf(_source));

        switch (interruption)
        {
            case "cancel":
                Accept(new RestoreCancelCommand(Id));
                break;
            case "silence":
                _store.Tick(_store.View.NextLeaseDeadline!.Value.TotalSeconds);
                break;
            default:
                Accept(new RestoreBeginCommand(new RestoreOffer(Id + 1, 1, 0, IsMigration: false)));
                break;
        }

        Assert.Equal(KvErrorCode.RestoreNotFound, Refusal(new RestoreCommitCommand(Id)));
        Assert.Equal(["old"], Keys(_store));
        Assert.Equal(usedBytes, _store.View.Used.Bytes);
    }

    [Fact]
    public void An_incomplete_restore_is_refused()
    {
        var image = ImageOf(_source);
        Accept(new RestoreBeginCommand(image.Offer));
        _store.RunAll([.. image.Pieces(50).SkipLast(1)]);

        Assert.Equal(KvErrorCode.RestoreInvalid, Refusal(new RestoreCommitCommand(Id)));
        Assert.Empty(Keys(_store));
    }

    [Fact]
    public void A_restore_must_not_take_more_than_it_has_announced()
    {
        var image = ImageOf(_source);
        RestoreOffer[] offers =
        [
            image.Offer with
            {
                Length = image.Offer.Length - 1,
            },
            image.Offer with
            {
                StateBytes = image.Offer.StateBytes - 1,
            },
        ];
        foreach (var offer in offers)
        {
            Accept(new RestoreBeginCommand(offer));

            Assert.Equal(KvErrorCode.RestoreInvalid, Refusal(image.Pieces().Single()));
            Assert.Null(_store.View.Restore);
        }
    }

    [Fact]
    public void A_restore_that_exceeds_the_quota_is_refused_beforehand_and_raises_no_alarm()
    {
        SetQuota(64 << 20);
        var offer = new RestoreOffer(Id, Length: 1, _store.View.MaxRestore.Bytes + 1, IsMigration: false);

        Assert.Equal(72 << 20, _store.View.MaxRestore.Bytes);
        Assert.Equal(KvErrorCode.NoSpace, Refusal(new RestoreBeginCommand(offer)));
        Assert.Equal(
            KvErrorCode.NoSpace,
            Refusal(new RestoreBeginCommand(offer with { Length = offer.Size.Bytes, StateBytes = 0 }))
        );
        Assert.Empty(_store.View.Alarms);
    }

    [Theory]
    [InlineData(8 << 20)]
    [InlineData(1 << 20)]
    public void A_full_store_restores_its_own_backup_even_if_its_quota_was_lowered(long quotaBytes)
    {
        SetQuota(8 << 20);
        var keys = 0;
        while (_store.Run(new WriteCommand(new PutOp(Bytes.Of($"{keys}"), new byte[100_000]))) is WriteResult)
        {
            keys++;
        }

        SetQuota(quotaBytes);
        var image = ImageOf(_store);
        Accept(new RestoreBeginCommand(image.Offer));
        Assert.All(image.Pieces(), Accept);
        Accept(new RestoreCommitCommand(Id));

        Assert.Equal(keys, Keys(_store).Length);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_restore_opens_a_closed_API_only_if_its_sender_allows_that(bool allows)
    {
        EnableAuth(_source);
        EnableAuth(_store);
        Accept(new ApiSwitchCommand(ClientApi.Consul, true) { Caller = Caller.Member });
        Accept(new ApiSwitchCommand(ClientApi.ZooKeeper, true) { Caller = Caller.Member });

        Assert.IsType<DoneResult>(RestoreAsMember(allows));

        Assert.Equal(allows, _store.View.Auth.IsOpen(ClientApi.Consul));
        Assert.Equal(allows, _store.View.Auth.IsOpen(ClientApi.ZooKeeper));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("secrets/")]
    public void A_restore_that_disables_authentication_or_moves_an_open_root_needs_permission(string? root)
    {
        EnableAuth(_store);
        if (root is not null)
        {
            _source.Run(new ConsulRootCommand(root));
            EnableAuth(_source);
        }

        Assert.Equal(KvErrorCode.RestoreOpensAccess, Assert.IsType<RefusedResult>(RestoreAsMember(false)).Code);
        Assert.Empty(Keys(_store));
        Assert.IsType<DoneResult>(RestoreAsMember(mayOpenAccess: true));
    }

    [Fact]
    public void A_retired_store_takes_no_write_and_no_restore_until_a_switch_even_after_a_restart()
    {
        Migrate();
        Assert.Equal(KvErrorCode.Suspended, Refusal(new SuspendCommand(Retires: true)));
        Accept(new SwitchCommand(Id));
        Accept(new SuspendCommand(Retires: true));
        _store.Tick(600);

        var restarted = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));
        var put = new WriteCommand(new PutOp(Bytes.Of("k"), default));
        Assert.Equal(KvErrorCode.Suspended, Assert.IsType<RefusedResult>(restarted.Run(put)).Code);
        Assert.Equal(KvErrorCode.Suspended, Refusal(new RestoreBeginCommand(ImageOf(_source, Id + 1).Offer)));
        Assert.Equal(KvErrorCode.StoreInUse, Refusal(new SuspendCommand()));

        Accept(new SwitchCommand(Id));
        _store.Put("k", "1");
        Assert.Equal(["k", "lock", "new"], Keys(_store));
    }

    [Fact]
    public void A_retired_store_changes_no_user_or_role_but_lets_root_sign_in_and_switch()
    {
        _store.Put("k", "1");
        EnableAuth(_store);
        var root = new Caller("root", _store.View.Auth.Revision);
        Accept(new SuspendCommand(Retires: true) { Caller = root });
        KvCommand[] changes =
        [
            new UserAddCommand("u", "hash"),
            new UserPasswordCommand("u", "other"),
            new RoleAddCommand("r"),
            new UserRoleCommand("u", "r", Grant: true),
            new RoleGrantCommand("r", new Permission(Access.Read, Bytes.AllKeys)),
            new RoleRevokeCommand("r", Bytes.AllKeys),
            new RoleDeleteCommand("r"),
            new UserDeleteCommand("u"),
            new ApiSwitchCommand(ClientApi.Consul, Close: true),
            new AuthSwitchCommand(Enable: false),
        ];

        Assert.All(changes, change => Assert.Equal(KvErrorCode.Suspended, Refusal(change with { Caller = root })));

        Accept(new AuthenticateCommand("root", root.AuthRevision, "token", 300));
        Accept(new TouchTokensCommand(["token"]) { Caller = Caller.Member });
        Accept(new SwitchCommand(0) { Caller = root });
        Assert.All(changes, change => Accept(change with { Caller = new Caller("root", _store.View.Auth.Revision) }));
    }

    [Fact]
    public void The_members_of_a_retired_store_can_turn_authentication_off_after_the_loss_of_a_password()
    {
        EnableAuth(_store);
        Accept(new SuspendCommand(Retires: true) { Caller = Caller.Member });

        Accept(new AuthSwitchCommand(Enable: false) { Caller = Caller.Member });

        Assert.False(_store.View.Auth.Enabled);
    }

    [Fact]
    public void The_timeline_survives_a_restart_and_an_alarm_that_flaps()
    {
        var author = new Author(ChangeSource.Etcd, "ann", "10.0.0.9");
        Accept(new PublishMemberCommand(3, "n3", ["url"]));
        Accept(new RecordPromotionCommand(3));
        Accept(new RecordPromotionCommand(3));
        Accept(new ForgetMemberCommand(3));
        Upload(ImageOf(_source));
        Accept(new RestoreCommitCommand(Id) { Origin = author });
        for (var i = 0; i < 100; i++)
        {
            _store.Run(new AlarmCommand(Raise: i % 2 == 0, MemberId: 1, AlarmKind.NoSpace));
        }

        var timeline = Bytes.Restore(Bytes.Snapshot(_store.View)).View.Cluster.Timeline;

        Assert.Equal(
            [
                (ClusterEventKind.MemberJoined, "n3", null),
                (ClusterEventKind.MemberPromoted, "n3", null),
                (ClusterEventKind.MemberRemoved, "n3", null),
                (ClusterEventKind.Restored, "", author),
                (ClusterEventKind.AlarmRaised, "NOSPACE", null),
                (ClusterEventKind.AlarmEnded, "NOSPACE", null),
            ],
            timeline.Take(6).Select(happened => (happened.Kind, happened.Subject, happened.Author))
        );
        Assert.Equal(4 + (2 * TimelineRecorder.MaxEventsPerKind), timeline.Length);
    }

    [Fact]
    public void The_snapshot_of_a_running_cluster_is_no_restore()
    {
        var image = new RestoreImage(_source.View, Id, isMigration: false);
        Accept(new RestoreBeginCommand(image.Offer));

        Assert.Equal(KvErrorCode.RestoreInvalid, Refusal(image.Pieces().Single()));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Damage_under_a_valid_hash_never_stops_a_member()
    {
        _source.Run(new UserAddCommand("u", "hash"));
        _source.Run(new RoleAddCommand("r"));
        var image = ImageOf(_source, isMigration: true);
        var good = image.Pieces().Single().Bytes;
        const int endRecordBytes = 5 + SHA256.HashSizeInBytes;
        var refusals = 0;
        for (var bit = 0; bit < 8 * (good.Length - endRecordBytes); bit++)
        {
            var bytes = good.ToArray();
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
            SHA256.HashData(bytes.AsSpan(..^endRecordBytes)).CopyTo(bytes.AsSpan(^SHA256.HashSizeInBytes..));
            var store = new StateMachineHarness();

            store.Run(new RestoreBeginCommand(image.Offer with { IsMigration = false }));
            store.Run(new RestorePieceCommand(Id, 0, bytes));
            refusals += store.Run(new RestoreCommitCommand(Id)) is RefusedResult ? 1 : 0;
            store.Tick(100);

            Assert.Equal(Bytes.Digest(store.View), Bytes.Digest(Bytes.Restore(Bytes.Snapshot(store.View)).View));
        }

        Assert.InRange(refusals, 4 * good.Length, 8 * good.Length);
    }

    [Fact]
    public void Only_root_restores_and_nobody_stays_signed_in()
    {
        EnableAuth(_source);
        EnableAuth(_store);
        _store.Run(new UserAddCommand("other", "hash") { Caller = Caller.Member });
        var root = new Caller("root", _store.View.Auth.Revision);
        Accept(new AuthenticateCommand("root", root.AuthRevision, "token", 300));
        var image = ImageOf(_source);
        KvCommand[] steps =
        [
            new RestoreBeginCommand(image.Offer),
            .. image.Pieces(),
            new RestoreCommitCommand(Id, TakesUsers: true),
        ];

        foreach (var step in steps)
        {
            Assert.Equal(KvErrorCode.PermissionDenied, Refusal(step with { Caller = root with { User = "other" } }));
            Accept(step with { Caller = root });
        }

        Assert.Equal(["root"], _store.View.Auth.Users.Keys);
        Assert.Null(_store.View.Auth.Token("token", _store.Time));
        Assert.Null(_store.View.Auth.Refresh(root));
        Assert.Equal(KvErrorCode.AuthOldRevision, _store.View.Auth.CheckUser(root));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Members_that_restart_at_any_step_agree_with_one_that_never_does()
    {
        var commits = 0;
        for (var seed = 0; seed < 48; seed++)
        {
            var image = ImageOf(ReadBackPropertyTests.RunHistory(seed, accepted: []));
            var steady = ReadBackPropertyTests.RunHistory(seed + 100, accepted: []);
            var restarting = steady.On(Bytes.Restore(Bytes.Snapshot(steady.View)));
            var generator = new CommandGenerator(new Random(seed), () => steady.View);
            var pieces = image.Pieces((int)(image.Offer.Length / 5) + 1);
            KvCommand[] steps = [new RestoreBeginCommand(image.Offer), .. pieces, new RestoreCommitCommand(Id)];
            foreach (var step in steps.Concat(Enumerable.Range(0, 5).Select(_ => Other())))
            {
                KvCommand[] batch = [Other(), step with { Caller = Caller.Member }, Other()];
                steady.Time += TimeSpan.FromSeconds(5);
                restarting.Time = steady.Time;

                Assert.Equal(Results(steady.RunAll(batch)), Results(restarting.RunAll(batch)));
                Assert.Equal(Bytes.Digest(steady.View), Bytes.Digest(restarting.View));
                restarting = restarting.On(Bytes.Restore(Bytes.Snapshot(restarting.View)));
            }

            commits += steady.View.Cluster.RestoreId == Id ? 1 : 0;

            KvCommand Other() => generator.NextCommand(typeof(KvCommand));
        }

        // Random alarms, quotas and other restores end many of them.
        Assert.InRange(commits, 14, 48);

        static string[] Results(IReadOnlyList<AppliedCommand> applied) => [.. applied.Select(a => Bytes.Hex(a.Result))];
    }

    [Fact]
    public void A_migration_keeps_revisions_history_and_leases()
    {
        Migrate();
        Accept(new SwitchCommand(Id));

        Assert.Equal(
            ReadBackPropertyTests.BackupContent(_source.View).Skip(1),
            ReadBackPropertyTests.BackupContent(_store.View).Skip(1)
        );
        using var watcher = _store.State.Watches.Open(new WatchSpec(Bytes.AllKeys, 3));
        Assert.Equal(5, _store.Put("next", "1").Revision);
        Assert.Equal([3, 4, 5], watcher.TryRead(int.MaxValue).Events.Select(change => change.Kv.ModRevision));
    }

    [Fact]
    public void A_suspended_store_takes_no_write_and_expires_no_lease()
    {
        Migrate();
        _store.Tick(600);

        Assert.Equal(["lock", "new"], Keys(_store));
        Assert.Null(_store.View.NextLeaseDeadline);
        KvCommand[] writes =
        [
            new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)),
            new LeaseKeepAliveCommand([5]),
            new LeaseRevokeCommand(5),
            new CompactCommand(3),
            ExtremeCommandTests.RegisterNode,
        ];
        Assert.All(writes, write => Assert.Equal(KvErrorCode.Suspended, Refusal(write)));
    }

    [Fact]
    public void After_the_switch_a_lease_outlasts_the_last_keep_alive_of_a_stopping_etcd()
    {
        Migrate();
        _store.Tick(600);
        Accept(new SwitchCommand(Id));

        _store.Tick(10 + 7);
        Accept(new SwitchCommand(Id));
        Assert.Equal(["lock", "new"], Keys(_store));
        _store.Tick(10);
        Assert.Equal(["new"], Keys(_store));
    }

    [Fact]
    public void Either_the_switch_or_the_withdrawal_of_a_copy_succeeds()
    {
        Migrate();
        Accept(new SuspendCommand());
        Assert.Equal(KvErrorCode.RestoreNotFound, Refusal(new SwitchCommand(Id)));

        _source.Put("after the thaw", "1");
        Migrate(Id + 1);
        Assert.Equal(KvErrorCode.RestoreNotFound, Refusal(new SwitchCommand(Id)));
        Accept(new SwitchCommand(Id + 1));
        Assert.Equal(KvErrorCode.StoreInUse, Refusal(new SuspendCommand()));
        Assert.Contains("after the thaw", Keys(_store));
    }

    [Fact]
    public void A_migration_replaces_no_data_and_lowers_no_revision()
    {
        var image = ImageOf(_source, isMigration: true);
        for (var i = 0; i < 5; i++)
        {
            _store.Put("old", "1");
        }

        Assert.Equal(KvErrorCode.StoreInUse, Refusal(new SuspendCommand()));
        Assert.Equal(KvErrorCode.StoreInUse, Refusal(new RestoreBeginCommand(image.Offer)));

        _store.Delete("old");
        Accept(new SuspendCommand());
        Upload(image);
        Assert.Equal(KvErrorCode.StoreInUse, Refusal(new RestoreCommitCommand(Id)));
    }

    /// <summary>Makes the image as paxosctl does, from a backup.</summary>
    internal static RestoreImage ImageOf(StateMachineHarness source, ulong id = Id, bool isMigration = false)
    {
        var options = isMigration ? new RestoreOptions(RevisionBump: 0) : RestoreOptions.ForRunningCluster;
        return new RestoreImage(BackupTests.Read(BackupTests.Write(source.State), options).View, id, isMigration);
    }

    private static string[] Keys(StateMachineHarness store) => [.. store.All().Kvs.Select(kv => Bytes.Text(kv.Key))];

    private static void EnableAuth(StateMachineHarness store) =>
        store.RunAll([
            new UserAddCommand("root", "hash"),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(Enable: true),
        ]);

    private void Migrate(ulong id = Id)
    {
        Accept(new SuspendCommand());
        Upload(ImageOf(_source, id, isMigration: true));
        Accept(new RestoreCommitCommand(id));
    }

    private KvResult RestoreAsMember(bool mayOpenAccess)
    {
        var image = ImageOf(_source);
        Accept(new RestoreBeginCommand(image.Offer with { MayOpenAccess = mayOpenAccess }) { Caller = Caller.Member });
        Assert.All(image.Pieces(), piece => Accept(piece with { Caller = Caller.Member }));
        return _store.Run(new RestoreCommitCommand(Id, TakesUsers: true) { Caller = Caller.Member });
    }

    private void Upload(RestoreImage image)
    {
        Accept(new RestoreBeginCommand(image.Offer));
        foreach (var piece in image.Pieces(50))
        {
            Accept(piece);
        }
    }

    private void SetQuota(long bytes)
    {
        Accept(new PublishSettingsCommand(1, new PublishedSettings(1, 1, bytes, default)));
        Accept(new ConfigureCommand([1]));
    }

    private void Accept(KvCommand command) => Assert.IsType<DoneResult>(_store.Run(command));

    private KvErrorCode Refusal(KvCommand command) => Assert.IsType<RefusedResult>(_store.Run(command)).Code;
}
