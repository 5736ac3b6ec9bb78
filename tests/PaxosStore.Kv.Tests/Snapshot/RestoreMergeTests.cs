using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>No restore revives a credential, ends a lease early, or repeats a number.</summary>
public partial class RestoreMergeTests
{
    private static readonly ImmutableSortedDictionary<string, string> NoTexts = ExtremeCommandTests
        .RegisterNode
        .Node
        .Meta;
    private static readonly AclToken Token = new("a", "secret", "", [], false, 0, 0);
    private static readonly CatalogService Web = new("a", "web", "web", [], "", 80, NoTexts, NoTexts, 1, 1, false);
    private static readonly CatalogCheck Health = new("a", "health", "", "web", "web", CheckStatus.Passing);

    private StateMachineHarness _store = NewStore();
    private ulong _restores;

    public static TheoryData<string> Ways => ["own", "other cluster", "offline", "recovery"];

    [Theory]
    [MemberData(nameof(Ways))]
    public void A_lock_of_each_API_keeps_its_holder_its_revisions_and_its_time(string way)
    {
        Run(new LeaseGrantCommand(5, 30));
        _store.Put("lock", new string('v', 1_000), lease: 5);
        var session = OpenSession(TimeSpan.FromSeconds(30));
        Assert.True(TryLock(session));
        var zooKeeper = Connect();
        Create(zooKeeper, "/lock", CreateMode.Ephemeral);
        _store.Tick(10);
        var before = ListLocks();

        Restore(Save(), way);

        Assert.Equal(before, ListLocks());
        _store.Tick(19);
        Assert.Equal(before, ListLocks());
        Assert.False(TryLock(OpenSession(TimeSpan.Zero)));
        Assert.True(zooKeeper.IsHeld(_store.View));
        _store.Tick(12);
        Assert.Empty(ListLocks());
    }

    [Theory]
    [InlineData("own")]
    [InlineData("other cluster")]
    public void Locks_that_are_newer_than_the_backup_replace_what_it_has_in_their_place(string way)
    {
        var zooKeeper = Connect();
        _store.Put("lock", "data");
        Create(zooKeeper, "/lock");
        Create(zooKeeper, "/lock/child");
        Create(zooKeeper, "/app", CreateMode.Ephemeral);
        var backup = Save();
        Write(zooKeeper, new ZnodeDelete("/lock/child"), new ZnodeDelete("/lock"), new ZnodeDelete("/app"));
        Run(new LeaseGrantCommand(5, 30));
        _store.Put("lock", "holder", lease: 5);
        Assert.True(TryLock(OpenSession(TimeSpan.Zero)));
        Create(zooKeeper, "/lock", CreateMode.Ephemeral);
        Create(zooKeeper, "/app");
        Create(zooKeeper, "/app/locks", CreateMode.Container);
        Create(zooKeeper, "/app/locks/n", CreateMode.EphemeralSequential);
        var before = ListLocks();

        Restore(backup, way);

        Assert.Equal(4, before.Length);
        Assert.Equal(before, ListLocks());
        Assert.Equal("/app/locks/n0000000001", Create(zooKeeper, "/app/locks/n", CreateMode.Sequential));
    }

    [Theory]
    [InlineData("own", true)]
    [InlineData("other cluster", false)]
    [InlineData("offline", false)]
    public void A_session_without_a_TTL_that_was_destroyed_after_the_backup_ends(string way, bool endsAtOnce)
    {
        var dead = OpenSession(TimeSpan.Zero);
        Assert.True(TryLock(dead));
        var backup = Save();
        Run(new SessionDestroyCommand(dead));
        _store.Tick(15);

        Restore(backup, way);

        var rival = OpenSession(TimeSpan.Zero);
        Assert.Equal(endsAtOnce, TryLock(rival));
        _store.Tick(OutdatedState.ClaimTime.TotalSeconds);
        Assert.Equal(endsAtOnce, TryLock(rival));
        _store.Tick(15);
        Assert.True(TryLock(rival));
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public void A_session_without_a_TTL_lasts_while_its_holder_runs(string way)
    {
        var holder = OpenSession(TimeSpan.Zero);
        Assert.True(TryLock(holder));

        Restore(Save(), way);
        if (way == "offline")
        {
            Run(new SessionRenewCommand(holder));
        }

        _store.Tick(3_600);
        Assert.NotEmpty(ListLocks());
    }

    [Fact]
    public void A_lock_delay_runs_on()
    {
        var backup = Save();
        var holder = OpenSession(TimeSpan.Zero);
        Assert.True(TryLock(holder));
        Run(new SessionDestroyCommand(holder));

        Restore(backup);

        var rival = OpenSession(TimeSpan.Zero);
        _store.Tick(14);
        Assert.False(TryLock(rival));
        _store.Tick(1);
        Assert.True(TryLock(rival));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_session_follows_its_present_check_and_not_that_of_the_backup(bool backupHasCheck)
    {
        var register = ExtremeCommandTests.RegisterNode with { Service = Web, Checks = [Health] };
        var failing = Health with { Status = CheckStatus.Critical, DeregisterAfter = TimeSpan.FromSeconds(5) };
        if (backupHasCheck)
        {
            Run(register with { Checks = [failing, failing with { Id = "other" }] });
        }

        var backup = Save();
        Run(new CatalogDeregisterCommand("a", "", ""));
        Run(register);
        Assert.True(TryLock(OpenSession(TimeSpan.Zero, "health")));

        Restore(backup);

        _store.Tick(600);
        Assert.NotEmpty(ListLocks());
        Run(register with { Checks = [failing] });
        Assert.Empty(ListLocks());
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public void Revisions_and_sequential_znodes_only_grow(string way)
    {
        var zooKeeper = Connect();
        Create(zooKeeper, "/queue");
        Create(zooKeeper, "/queue/n", CreateMode.Sequential);
        var backup = Save();
        var last = Enumerable.Range(0, 50).Select(_ => Create(zooKeeper, "/queue/n", CreateMode.Sequential)).ToList();
        var revision = _store.View.Revision;
        if (way == "other cluster")
        {
            // The new cluster is ahead of the backup, and behind the lost cluster.
            _store = NewStore();
            Assert.All(Enumerable.Range(0, 20), i => _store.Put("key", $"{i}"));
        }

        Restore(backup, way);

        Assert.True(_store.View.Revision > revision);
        Assert.True(string.CompareOrdinal(Create(Connect(), "/queue/n", CreateMode.Sequential), last[^1]) > 0);
    }

    [Fact]
    public void The_versions_of_znodes_and_the_lock_indexes_of_keys_only_grow()
    {
        var (zooKeeper, session) = (Connect(), OpenSession(TimeSpan.Zero));
        var unlock = new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Unlock, Bytes.Of("lock"), Session: session)]);
        Create(zooKeeper, "/config");
        Run(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Set, Bytes.Of("lock"))]));
        var backup = Save();
        var lost = Write(zooKeeper, new ZnodeSetData("/config", Bytes.Of("lost"))).Stat;
        Assert.True(TryLock(session));
        Run(unlock);

        Restore(backup);

        var restored = new ZnodeTree(_store.View).Find("/config")!;
        Assert.Null(restored.Data);
        Assert.True(restored.Stat.Version > lost.Version && restored.Stat.Mzxid > lost.Mzxid);
        Assert.Equal(1, _store.View.Find(Bytes.InternalKey("consul/lock"))!.Attributes!.LockIndex);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Revoked_credentials_return_only_on_request(bool takesUsers)
    {
        var zooKeeper = Connect();
        var query = new PreparedQuery("q", "q", false, 0, "{}") { Token = Token.Secret };
        Create(zooKeeper, "/secret");
        EnableAuth();
        Run(new UserAddCommand("gone", "hash"));
        Run(new AclTokenCommand(AclTokenMode.Create, [], Token));
        Run(new QueryPutCommand(query, IsNew: true));
        var backup = Save();
        Run(new UserDeleteCommand("gone"));
        Run(new UserPasswordCommand("root", "new"));
        Run(new AclDeleteCommand(IsToken: true, Token.Accessor));
        Run(new AclTokenCommand(AclTokenMode.Create, [], Token with { Accessor = "b", Secret = "later" }));
        Run(new QueryDeleteCommand("q"));
        Write(zooKeeper, new ZnodeSetAcl("/secret", [new AclEntry(ZnodeRights.Read, AclId.Anyone)]));

        Restore(backup, takesUsers: takesUsers);

        var (auth, catalog) = (_store.View.Auth, new CatalogEdit(_store.View));
        Assert.Equal(takesUsers, auth.Users.ContainsKey("gone"));
        Assert.Equal(takesUsers ? "hash" : "new", auth.Users["root"].PasswordHash);
        Assert.Equal((takesUsers, !takesUsers), (HasToken("a"), HasToken("b")));
        Assert.Equal(takesUsers, auth.Users.ContainsKey(Token.User));
        Assert.Equal(takesUsers ? Token.Secret : "", catalog.Query("q")!.Token);
        Assert.Equal(takesUsers, new ZnodeTree(_store.View).Find("/secret")!.Acl.Allows([], ZnodeRights.Write));

        bool HasToken(string accessor) => _store.View.Find(CatalogKeys.Of(CatalogKeys.Tokens, accessor)) is not null;
    }

    [Theory]
    [InlineData(null, "hash")]
    [InlineData("ann", "hash")]
    [InlineData("root", "own")]
    public void An_open_store_closes_with_a_closed_backup_and_takes_its_users_unless_it_has_a_root(
        string? user,
        string password
    )
    {
        var zooKeeper = Connect();
        Create(zooKeeper, "/secret");
        Write(zooKeeper, new ZnodeSetAcl("/secret", [new AclEntry(ZnodeRights.Read, new AclId("ip", "10.0.0.1"))]));
        EnableAuth();
        Run(new ApiSwitchCommand(ClientApi.Consul, Close: true));
        var backup = Save();
        _store = NewStore();
        Create(Connect(), "/secret");
        if (user is not null)
        {
            Run(new UserAddCommand(user, "own"));
            Run(new UserRoleCommand(user, "root", Grant: true));
        }

        Restore(backup, "other cluster");

        Assert.False(_store.View.Auth.IsOpen(ClientApi.Etcd) || _store.View.Auth.IsOpen(ClientApi.Consul));
        Assert.Equal(password, _store.View.Auth.Users["root"].PasswordHash);
        Assert.False(new ZnodeTree(_store.View).Find("/secret")!.Acl.Allows([], ZnodeRights.Read));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_lease_stays_with_its_user(bool takesUsers)
    {
        EnableAuth();
        Run(new UserAddCommand("ann", "hash"));
        var backup = Save();
        _store.Run(new LeaseGrantCommand(5, 30) { Caller = new Caller("ann", _store.View.Auth.Revision) });

        Restore(backup, takesUsers: takesUsers);

        Assert.Single(LeaseOwners.List(_store.View, new Caller("ann", _store.View.Auth.Revision), []));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Consuls_root_moves_neither_under_a_lock_nor_under_the_roles_that_stay(bool hasUsers)
    {
        _store.Put("consul/key", "saved");
        var backup = Save();
        Run(new ConsulRootCommand("apps/"));
        if (hasUsers)
        {
            EnableAuth();
        }
        else
        {
            Assert.True(TryLock(OpenSession(TimeSpan.Zero)));
        }

        Assert.Equal(KvErrorCode.RestoreMovesRoot, TryRestore(_store, ImageOf(backup, "own")));
    }

    [Fact]
    public void A_full_store_restores_its_own_backup_but_not_one_that_leaves_no_space_for_its_leases()
    {
        Run(new PublishSettingsCommand(1, new PublishedSettings(3, 3, 8 << 20, Retention.Default)));
        Run(new ConfigureCommand([1]));
        Run(new LeaseGrantCommand(5, 3_600));
        Fill("old", lease: 0);
        var withoutLeases = Save();
        Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        Fill("new", lease: 5);
        var keys = _store.All().Count;

        Assert.False(Preview(withoutLeases).Size.IsWithin(_store.View.MaxRestore));
        Assert.True(Preview(Save()).Size.IsWithin(_store.View.MaxRestore));
        Assert.Equal(KvErrorCode.NoSpace, TryRestore(_store, ImageOf(withoutLeases, "own")));
        Restore(Save());

        Assert.Equal(keys, _store.All().Count);

        void Fill(string prefix, long lease) =>
            _store.RunUntilRefused(i => new WriteCommand(
                new PutOp(Bytes.Of($"{prefix}{i}"), new byte[100_000]) { Lease = lease }
            ));
    }

    [Fact]
    public void Any_backup_merges_into_any_state_with_the_same_result_after_a_restart()
    {
        var merges = 0;
        for (var seed = 0; seed < 60; seed++)
        {
            var backup = BackupTests.Write(ReadBackPropertyTests.RunHistory(seed, accepted: []).State);
            _store = ReadBackPropertyTests.RunHistory(seed % 3 == 0 ? seed : seed + 100, accepted: []);
            _store.Tick(0);
            var image = ImageOf(backup, seed % 2 == 0 ? "own" : "other cluster");
            var restarted = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));
            var before = ListLocks();

            var error = TryRestore(_store, image, takesUsers: seed % 5 == 0);

            Assert.Equal(error, TryRestore(restarted, image, takesUsers: seed % 5 == 0));
            Assert.Equal(Bytes.Digest(_store.View), Bytes.Digest(restarted.View));
            Assert.Empty(before.Except(ListLocks()));
            ReadBackPropertyTests.AssertReadsBack(_store);
            _store.Tick(3_600);
            ReadBackPropertyTests.AssertReadsBack(_store);
            merges += error == KvErrorCode.None ? 1 : 0;
        }

        // Random alarms and quotas refuse the others.
        Assert.InRange(merges, 25, 60);
    }

    private static StateMachineHarness NewStore()
    {
        var store = new StateMachineHarness { ClockOffsetMs = 1_800_000_000_000 };
        store.RaiseLevel(FeatureLevel.Latest);
        return store;
    }

    private static KvErrorCode TryRestore(StateMachineHarness store, RestoreImage image, bool takesUsers = false)
    {
        KvCommand[] steps =
        [
            new RestoreBeginCommand(image.Offer),
            .. image.Pieces(),
            new RestoreCommitCommand(image.Offer.Id, takesUsers, IsOwn(image)),
        ];
        return steps
            .Select(step => store.Try(step with { Caller = Caller.Member }))
            .FirstOrDefault(error => error != KvErrorCode.None);
    }

    private static bool IsOwn(RestoreImage image) => !image.View.Cluster.AwaitsRevisionJump;

    private byte[] Save() => BackupTests.Write(_store.State);

    private RestoreImage ImageOf(byte[] backup, string way)
    {
        var options = way == "own" ? RestoreOptions.ForRunningCluster : new RestoreOptions();
        return new RestoreImage(BackupTests.Read(backup, options).View, ++_restores, isMigration: false);
    }

    private void Restore(byte[] backup, string way = "own", bool takesUsers = false)
    {
        if (way is "offline" or "recovery")
        {
            var source = way == "offline" ? RestoreSource.Backup : RestoreSource.Survivor;
            var options = new RestoreOptions(Slot: _store.NextSlot - 1) { Source = source };
            _store = _store.On(BackupTests.Read(backup, options));
            _store.Time = TimeSpan.Zero;
            _store.Apply(CommandCodec.Encode(StateMachineHarness.Client, 0, 0, new OpenClientSessionCommand()));
        }
        else
        {
            Assert.Equal(KvErrorCode.None, TryRestore(_store, ImageOf(backup, way), takesUsers));
        }

        ReadBackPropertyTests.AssertReadsBack(_store);
    }

    /// <summary>
    /// Describes the keys and znodes that hang on a lease, with the revisions that their clients know.
    /// </summary>
    private string[] ListLocks() =>
        [
            .. from key in KeyTree.Heads(_store.View.Root)
            where
                key.Lease != 0
                && (key.Space == KeySpace.User || key.Key is [(byte)KeySpace.Znodes, ZnodeKeys.Nodes, ..])
            let revisions = key.Space == KeySpace.User
                ? $"{key.CreateRevision} {key.ModRevision} {key.Version} {key.Attributes} {key.Value.Hash}"
                : $"{Znode.Decode(key.Value.Read()).Stat}"
            select $"{Bytes.Text(key.Key)} {key.Lease} {revisions}",
        ];

    private KvResult Run(KvCommand command)
    {
        var result = _store.Run(command with { Caller = Caller.Member });
        Assert.IsNotType<RefusedResult>(result);
        return result;
    }

    private void EnableAuth()
    {
        Run(new UserAddCommand("root", "hash"));
        Run(new UserRoleCommand("root", "root", Grant: true));
        Run(new AuthSwitchCommand(Enable: true));
    }

    private long OpenSession(TimeSpan lifetime, params ImmutableArray<string> checks)
    {
        var session = new CatalogSession(0, "", "a", TimeSpan.FromSeconds(15), false, "", lifetime, [], checks);
        var node = ExtremeCommandTests.RegisterNode.Node with { IsImplied = true };
        return ((SessionResult)Run(new SessionCreateCommand(session, node))).Session.Id;
    }

    private bool TryLock(long session) =>
        Run(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Lock, Bytes.Of("lock"), Session: session)]))
            is ConsulTxnResult { Failures.IsEmpty: true };

    private ZnodeSession Connect() => ((ZnodeConnectResult)Run(new ZnodeConnectCommand(0, default, 30_000))).Session;

    private string Create(ZnodeSession session, string path, CreateMode mode = CreateMode.Persistent) =>
        Write(session, new ZnodeCreate(path, null, ZnodeAcl.Open, mode)).Path;

    private ZnodeOutcome Write(ZnodeSession session, params ImmutableArray<ZnodeOp> ops)
    {
        var result = (ZnodeWriteResult)Run(new ZnodeWriteCommand(session, [], ops));
        Assert.Equal(ZnodeError.None, result.Error);
        return result.Outcomes[^1];
    }
}
