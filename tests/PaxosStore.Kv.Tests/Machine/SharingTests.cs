using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Znodes;
using static PaxosStore.Kv.Primitives.KvErrorCode;

namespace PaxosStore.Kv.Tests;

/// <summary>A limit refuses only the request that exceeds it, so one application can't stop another.</summary>
public sealed class SharingTests
{
    private const int MiB = 1 << 20;

    private static readonly Author Greedy = new(ChangeSource.Etcd, address: "10.0.0.1");
    private static readonly Author Modest = new(ChangeSource.Etcd, address: "10.0.0.2");
    private static readonly SessionCreateCommand CreateSession = new(
        new CatalogSession(0, "", "a", default, false, "", default, [], [])
    );

    private StateMachineHarness _store = new();

    public SharingTests() => _store.Configure(MiB, Retention.Default);

    [Fact]
    public void A_refused_write_does_not_close_the_store_for_one_that_fits()
    {
        Assert.Equal(NoSpace, _store.RunUntilRefused(i => Put($"large/{i}", 300_000)));

        Accept(Put("other", 100_000));
        Assert.True(_store.View.HasAlarm(AlarmKind.NoSpace));
    }

    [Theory]
    [InlineData(MiB, 0, NoSpace)]
    [InlineData(100 * MiB, 50_000, NoMemory)]
    public void Elections_of_all_APIs_go_on_in_a_store_without_a_free_byte(long quota, long memory, KvErrorCode full)
    {
        _store.Configure(quota, Retention.Default, memory);
        Accept(ExtremeCommandTests.RegisterNode, Put("kubernetes/lease", 100), Create(Connect(), "/election"));
        Assert.Equal(full, Fill());

        Accept(new LeaseGrantCommand(1, 30), Put("patroni/leader", 3, lease: 1), Put("kubernetes/lease", 110));
        Accept(Create(Connect(), "/election/n", mode: CreateMode.EphemeralSequential));
        var session = Assert.IsType<SessionResult>(_store.Run(CreateSession)).Session.Id;
        Accept(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Lock, Bytes.Of("lock")) { Session = session }]));

        Assert.Equal(1, _store.Get("consul/lock").Count);
        Assert.Equal(full, _store.Try(Put("permanent", 1)));
        Assert.Equal(full, _store.Try(Put("leased but large", 9_000, lease: 1)));
        Assert.Equal(full, _store.Try(Txn(Put("leased", 1, lease: 1), Put("permanent", 1))));
        Assert.Equal(full, _store.Try(Create(Connect(), "/permanent")));
    }

    [Theory]
    [InlineData(true, 100_000, MiB + (MiB / 4))]
    [InlineData(false, 7_000, MiB + (MiB / 2))]
    public void The_history_of_overwrites_in_a_full_store_is_bounded(bool compacts, int bytes, int maxBytes)
    {
        _store.Configure(MiB, compacts ? Retention.Default : default);
        Accept(Put("key", bytes));
        Fill();

        var errors = Enumerable.Range(0, 100).Select(_ => _store.Try(Put("key", bytes))).ToList();

        Assert.Equal((None, compacts), (errors[0], !errors.Contains(NoSpace)));
        Assert.InRange(_store.View.Used.Bytes, 0, maxBytes);
        Accept(new LeaseGrantCommand(1, 30), Put("leader", 3, lease: 1));
    }

    [Fact]
    public void The_events_of_several_writers_leave_space_for_the_locks_of_a_large_holder()
    {
        Accept(new LeaseGrantCommand(1, 30) { Origin = Greedy }, Put("large", 700_000, lease: 1));
        Fill();
        for (var id = 2; id < 6; id++)
        {
            Accept(new LeaseGrantCommand(id, 3_600) { Origin = new Author(ChangeSource.Etcd, address: $"{id}") });
            Assert.Equal(NoSpace, _store.RunUntilRefused(i => Put($"event/{id}/{i}", 700, lease: id)));
        }

        Accept(new LeaseGrantCommand(9, 30) { Origin = Greedy }, Put("leader", 3, lease: 9));
    }

    [Theory]
    [InlineData(15)]
    [InlineData(3_600)]
    public void A_Lease_of_Kubernetes_may_grow_after_a_flood_of_leased_keys_and_of_growing_objects(int ttl)
    {
        Accept([.. Enumerable.Range(0, 100).Select(i => Put($"object/{i}", 0))]);
        Accept(Put("kubernetes/lease", 500), new LeaseGrantCommand(1, ttl) { Origin = Greedy });
        Fill();
        Assert.Equal(NoSpace, _store.RunUntilRefused(i => Put($"object/{i}", 7_000)));
        Assert.Equal(NoSpace, _store.RunUntilRefused(i => Put($"event/{i}", 0, lease: 1)));

        Accept(Put("kubernetes/lease", 600), Put("kubernetes/lease", 700), Put("kubernetes/lease", 800));
    }

    [Fact]
    public void Sessions_and_released_locks_of_Consul_leave_half_of_the_reserve()
    {
        Accept(ExtremeCommandTests.RegisterNode);
        Fill();
        var session = Assert.IsType<SessionResult>(_store.Run(CreateSession with { Origin = Greedy })).Session.Id;
        var large = ExtremeCommandTests.RegisterNode.Node with { Name = "b", Address = new string('n', 9_000) };

        Assert.Equal(
            NoSpace,
            _store.Try(new SessionCreateCommand(CreateSession.Session with { Node = large.Name }, large))
        );
        Assert.Equal(NoSpace, _store.RunUntilRefused(i => Lock(i, i % 2 == 0 ? ConsulVerb.Lock : ConsulVerb.Unlock)));
        Assert.InRange(_store.View.Charged.Bytes, MiB, MiB + (MiB / 2));

        ConsulTxnCommand Lock(int step, ConsulVerb verb) =>
            new([new ConsulKvOp(verb, Bytes.Of($"lock/{step / 2}")) { Session = session, Value = new byte[7_000] }]);
    }

    [Theory]
    [InlineData(15)]
    [InlineData(3_600)]
    public void One_writer_of_small_leased_keys_leaves_half_of_the_reserve_also_after_a_snapshot(int ttl)
    {
        Accept(new LeaseGrantCommand(1, ttl) { Origin = Greedy });
        _store.RunUntilRefused(i => Put($"event/{i}", 7_000, lease: 1));
        _store = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));

        Assert.Equal(NoSpace, _store.RunUntilRefused(i => Put($"{i}", 0, lease: 1)));
        Assert.InRange(_store.View.Charged.Bytes, MiB, MiB + (MiB / 2));
        Accept(new LeaseGrantCommand(2, 30) { Origin = Modest }, Put("leader", 3, lease: 2));
    }

    [Fact]
    public void One_caller_gets_half_of_the_leases_and_a_crowd_a_quarter_of_the_store()
    {
        var grant = new LeaseGrantCommand(0, 60) { Origin = Greedy };
        Assert.Equal(ShareExceeded, _store.RunUntilRefused(_ => grant));
        Assert.Equal(512, _store.View.LeaseCount);

        _store = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));
        Assert.Equal(ShareExceeded, _store.Try(grant));
        _store.RunUntilRefused(i => grant with { Origin = new Author(ChangeSource.Etcd, address: $"{i}") });

        Assert.Equal(MiB / 4, _store.View.Charged.Bytes);
        Assert.Empty(_store.View.Alarms);
        _store.Tick(61);
        Accept(grant);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_caller_gets_its_first_leases_although_an_import_or_a_lowered_limit_has_used_up_the_share(
        bool hasOwner
    )
    {
        _store.Configure(4 * MiB, Retention.Default);
        var grant = new LeaseGrantCommand(0, 60) { Origin = hasOwner ? Greedy : null };
        Assert.Equal(ShareExceeded, _store.RunUntilRefused(_ => grant));
        _store.Configure(MiB, Retention.Default);
        _store = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));

        Assert.Equal(ShareExceeded, _store.Try(grant));
        Assert.Equal(ShareExceeded, _store.RunUntilRefused(_ => grant with { Origin = Modest }));

        Assert.Equal(2_048 + 256, _store.View.LeaseCount);
    }

    [Theory]
    [InlineData("locks")]
    [InlineData("containers")]
    [InlineData("critical checks")]
    [InlineData("suspected checks")]
    public void Elections_go_on_in_a_full_store_after_thousands_of_locks_or_checks_have_failed(string kind)
    {
        _store.Configure(16 * MiB, Retention.Default);
        Accept(ExtremeCommandTests.RegisterNode, Create(Connect(), "/election"));
        var failures = kind switch
        {
            "locks" => HoldLocks(),
            "containers" => HoldContainers(),
            _ => RegisterChecks(kind == "suspected checks"),
        };
        Assert.Equal(NoSpace, Fill());

        Accept(failures);
        var charged = _store.View.Charged;
        _store = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));

        Assert.Equal(charged, _store.View.Charged);
        Accept(new LeaseGrantCommand(1, 30), Put("patroni/leader", 3, lease: 1));
        Accept(Create(Connect(), "/election/n", mode: CreateMode.EphemeralSequential));
        var session = Assert.IsType<SessionResult>(_store.Run(CreateSession)).Session.Id;
        Accept(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Lock, Bytes.Of("lock")) { Session = session }]));
        Assert.Equal(NoSpace, _store.Try(Put("permanent", 1_000)));
    }

    [Fact]
    public void A_client_cannot_grow_a_full_store_by_stopping_and_starting_the_timers_of_checks()
    {
        var passing = new CatalogCheck("a", "", "c") { Status = CheckStatus.Passing, Ttl = TimeSpan.FromHours(1) };
        var checks = Enumerable.Range(0, 20).Select(i => passing with { Id = $"{i}" }).ToList();
        Accept(ExtremeCommandTests.RegisterNode with { Checks = [.. checks] });
        Accept([.. Enumerable.Range(0, 500).Select(i => Put($"consul/{i}", 0))]);
        Assert.Equal(NoSpace, Fill());

        for (var round = 0; round < 500; round++)
        {
            var stops = checks.Select(check => new CatalogOp(
                ConsulVerb.Set,
                0,
                check with
                {
                    Status = CheckStatus.Critical,
                }
            ));
            var grow = new ConsulKvOp(ConsulVerb.Set, Bytes.Of($"{round}")) { Value = new byte[5_000] };
            _store.Run(new CatalogTxnCommand([.. stops, grow]));
            Accept([.. checks.Select(check => new CheckStatusCommand("a", check.Id, CheckStatus.Passing, "", 0))]);
        }

        Assert.InRange(_store.View.Charged.Bytes, MiB, MiB + (MiB / 2));
    }

    [Fact]
    public void A_lock_pays_for_its_lock_delay_only_while_it_is_held()
    {
        Accept(ExtremeCommandTests.RegisterNode);
        var session = Assert.IsType<SessionResult>(_store.Run(CreateSession)).Session.Id;
        var acquire = new ConsulKvOp(ConsulVerb.Lock, Bytes.Of("lock")) { Session = session };
        var release = acquire with { Verb = ConsulVerb.Unlock };
        Accept(new ConsulTxnCommand([acquire]), new ConsulTxnCommand([release]));
        var unlocked = _store.View.Charged;

        Accept(new ConsulTxnCommand([acquire]), new ConsulTxnCommand([acquire]));
        var locked = _store.View.Charged;
        Assert.Equal(KeyVersion.SizeOf(CatalogKeys.Delay("consul/lock"u8), default), (locked - unlocked).Bytes);

        _store = _store.On(Bytes.Restore(Bytes.Snapshot(_store.View)));
        Assert.Equal(locked, _store.View.Charged);
        Accept(new ConsulTxnCommand([release]));
        Assert.Equal(unlocked, _store.View.Charged);
    }

    [Fact]
    public void A_full_catalog_leaves_half_of_the_store_and_still_takes_sessions()
    {
        var register = ExtremeCommandTests.RegisterNode;
        foreach (var output in (string[])[new('o', 50_000), ""])
        {
            var error = _store.RunUntilRefused(i =>
                register with
                {
                    Checks = [new CatalogCheck("a", $"{output.Length} {i}", "c") { Output = output }],
                }
            );
            Assert.Equal(ShareExceeded, error);
        }

        Assert.Empty(_store.View.Alarms);
        Accept(CreateSession, CreateSession, Put("key", 500_000));
    }

    [Theory]
    [InlineData(3_000, 3)]
    [InlineData(0, 9)]
    public void A_quota_bounds_bytes_and_memory_and_raises_no_alarm(int valueBytes, int keys)
    {
        Accept(new QuotaSetCommand(new(KeySpace.User, "a/", "", new Footprint(10_000, 2_000))));

        Assert.Equal(QuotaExceeded, _store.RunUntilRefused(i => Put($"a/{i}", valueBytes)));

        Assert.Equal(keys, _store.All().Count);
        Assert.Empty(_store.View.Alarms);
        Accept(Put("a", 50_000), Put("a0", 50_000));
        Assert.True(_store.View.MeasureQuotas()[0].HasRefused);
        _store.Delete("a/0");
        Assert.False(_store.View.MeasureQuotas()[0].HasRefused);
    }

    [Fact]
    public void No_kind_of_write_passes_a_quota_or_changes_anything()
    {
        var session = Connect();
        Accept(Set("a/", 500), Set("b/", 5_000), Set("consul/a/", 500), Set("/a", 1_000, KeySpace.Znodes));
        Accept(new LeaseGrantCommand(1, 60), new RegisterClientCommand(1), Create(session, "/a"));
        Accept(Create(session, "/a/b"), Create(session, "/ab", 5_000));
        var before = (_store.View.Checksum, string.Join(' ', _store.State.CountedUsage));
        KvCommand[] writes =
        [
            Put("a/k", 600, lease: 1),
            Txn(Put("b/k", 600), Put("a/k", 600), Put("c", 1)),
            new NumberedWriteCommand(1, 1, 1, Put("a/k", 600).Op),
            new RevertCommand(KeySpace.User, [new RevertStep(Bytes.Of("a/k"), 0, new EntryContent(new byte[600]))]),
            new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Set, Bytes.Of("a/k")) { Value = new byte[600] }]),
            Create(session, "/a/c", 600, CreateMode.Ephemeral),
            Create(session, "/a/b/c", 600),
            new ZnodeWriteCommand(session, [], [new ZnodeSetData("/a", new byte[600])]),
        ];

        Assert.All(writes, write => Assert.Equal(QuotaExceeded, _store.Try(write)));

        Assert.Equal(before, (_store.View.Checksum, string.Join(' ', _store.State.CountedUsage)));
    }

    [Fact]
    public void A_prefix_above_its_lowered_quota_takes_deletes_and_overwrites_that_do_not_grow_it()
    {
        var session = Connect();
        Accept(Put("a/1", 1_000), Put("a/2", 1_000), Create(session, "/a"), Create(session, "/a/b"));
        Accept(Set("a/", 1), Set("/", 1, KeySpace.Znodes));
        var delete = new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of("a/2"))));

        Assert.Equal(QuotaExceeded, _store.Try(Put("a/1", 1_001)));
        Assert.Equal(QuotaExceeded, _store.Try(Create(session, "/b")));
        Assert.Equal(QuotaExceeded, _store.Try(Txn(Put("a/3", 1_000), delete)));
        Accept(Put("a/1", 1_000), Put("a/1", 900), Txn(Put("a/1", 1_500), delete));
        Accept(new ZnodeWriteCommand(session, [], [new ZnodeDelete("/a/b")]));
        Accept(new QuotaRemoveCommand(KeySpace.User, "a/"), Put("a/1", 5_000));
        Assert.Equal(QuotaNotFound, _store.Try(new QuotaRemoveCommand(KeySpace.User, "a/")));
    }

    [Fact]
    public void An_overwrite_of_a_znode_does_not_grow_with_its_revision_or_its_version()
    {
        var session = Connect();
        Accept(Create(session, "/a", 10), Set("/a", 1, KeySpace.Znodes));

        Accept([.. Enumerable.Repeat(new ZnodeWriteCommand(session, [], [new ZnodeSetData("/a", new byte[10])]), 200)]);
    }

    [Fact]
    public void The_lock_delays_of_ended_sessions_count_against_the_quota_of_their_keys()
    {
        Accept(ExtremeCommandTests.RegisterNode, Set("consul/a/", 10_000));
        var create = new SessionCreateCommand(
            CreateSession.Session with
            {
                DeletesKeys = true,
                LockDelay = TimeSpan.FromSeconds(60),
            }
        );

        var errors = Enumerable.Range(0, 20).Select(LockAndEnd).ToList();

        Assert.Equal((None, QuotaExceeded), (errors[0], errors[^1]));
        Assert.InRange(_store.View.Charged.Bytes, 0, 20_000);
        _store.Tick(61);
        Assert.Equal(None, LockAndEnd(0));

        KvErrorCode LockAndEnd(int number)
        {
            var session = Assert.IsType<SessionResult>(_store.Run(create)).Session.Id;
            var op = new ConsulKvOp(ConsulVerb.Lock, Bytes.Of($"a/{number, 2_000}")) { Session = session };
            var error = _store.Try(new ConsulTxnCommand([op]));
            Accept(new SessionDestroyCommand(session));
            return error;
        }
    }

    [Fact]
    public void A_full_prefix_does_not_keep_a_failed_check_from_ending_a_session()
    {
        var check = new CatalogCheck("a", "alive", "c") { Status = CheckStatus.Passing };
        Accept(ExtremeCommandTests.RegisterNode with { Checks = [check] });
        var bound = CreateSession.Session with { LockDelay = TimeSpan.FromSeconds(15), NodeChecks = [check.Id] };
        var session = Assert.IsType<SessionResult>(_store.Run(new SessionCreateCommand(bound))).Session.Id;
        Accept(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Lock, Bytes.Of("lock")) { Session = session }]));
        Accept(Set("consul/", 1));

        Accept(ExtremeCommandTests.RegisterNode with { Checks = [check with { Status = CheckStatus.Critical }] });

        Assert.Equal(0, _store.Get("consul/lock").Kvs[0].Lease);
    }

    [Theory]
    [InlineData("consul/", 400_000)]
    [InlineData("other/", MiB)]
    public void Lock_delays_stay_bounded_when_each_round_replaces_the_keys_without_growing(string limited, int maxBytes)
    {
        Accept(ExtremeCommandTests.RegisterNode, Set(limited, 200_000));
        var create = new SessionCreateCommand(CreateSession.Session with { LockDelay = TimeSpan.FromSeconds(60) });
        var sessions = Enumerable.Range(0, 50).Select(_ => ((SessionResult)_store.Run(create)).Session.Id).ToList();

        foreach (var session in sessions)
        {
            var locks = Enumerable
                .Range(0, 20)
                .Select(i => new ConsulKvOp(ConsulVerb.Lock, Bytes.Of($"{session, 20}{i, 8_000}")));
            var clear = new ConsulKvOp(ConsulVerb.DeleteTree, Bytes.Of(""));
            _store.Run(new ConsulTxnCommand([clear, .. locks.Select(op => op with { Session = session })]));
            Accept(new SessionDestroyCommand(session));
        }

        Assert.InRange(_store.View.Charged.Bytes, maxBytes / 2, maxBytes);
        Assert.InRange(_store.View.CatalogBytes, 0, 10_000);
    }

    [Fact]
    public void A_store_beyond_its_reserve_lets_clients_of_ZooKeeper_resume_connect_and_delete()
    {
        _store.Configure(8 * MiB, Retention.Default);
        var old = Connect();
        Accept([.. Enumerable.Range(0, 4).Select(i => Create(old, $"/{i}", 900_000))]);
        _store.Configure(MiB, Retention.Default);

        Accept(new ZnodeConnectCommand(old.Id, new byte[32], 10_000) { IsUnadmitted = true });
        var session = Connect();
        Assert.Equal(NoSpace, _store.RunUntilRefused(_ => new ZnodeConnectCommand(0, new byte[32], 10_000)));

        Assert.InRange(_store.View.LeaseCount, 300, 400);
        Accept(new ZnodeRenewCommand(session, 10_000) { IsUnadmitted = true });
        Accept(new ZnodeWriteCommand(session, [], [new ZnodeDelete("/0")]));
    }

    [Theory]
    [InlineData(KeySpace.User, "/a/b", None)]
    [InlineData(KeySpace.User, "/a/c", None)]
    [InlineData(KeySpace.User, "/a/bc", QuotaOverlaps)]
    [InlineData(KeySpace.User, "/a", QuotaOverlaps)]
    [InlineData(KeySpace.User, "", QuotaInvalid)]
    [InlineData(KeySpace.Znodes, "/a/bc", None)]
    [InlineData(KeySpace.Znodes, "/a/b/c/d", QuotaOverlaps)]
    [InlineData(KeySpace.Znodes, "/a", QuotaOverlaps)]
    [InlineData(KeySpace.Znodes, "/", QuotaOverlaps)]
    [InlineData(KeySpace.Znodes, "/c/", QuotaInvalid)]
    [InlineData(KeySpace.Znodes, "/zookeeper", QuotaInvalid)]
    [InlineData(KeySpace.Catalog, "n", QuotaInvalid)]
    public void A_prefix_must_be_valid_and_overlap_no_other(KeySpace space, string prefix, KvErrorCode error)
    {
        Accept(Set("/a/b", 1), Set("/a/b", 1, KeySpace.Znodes));

        Assert.Equal(error, _store.Try(Set(prefix, 2, space)));
    }

    [Fact]
    public void A_restore_brings_the_quotas_of_its_backup()
    {
        Accept(Set("a/", 1_000), Put("a/1", 500));
        var image = RestoreTests.ImageOf(_store, 1);
        Accept(new QuotaRemoveCommand(KeySpace.User, "a/"), Set("b/", 1));

        Accept([new RestoreBeginCommand(image.Offer), .. image.Pieces(), new RestoreCommitCommand(1)]);

        Assert.Equal(QuotaExceeded, _store.Try(Put("a/2", 500)));
        Accept(Put("b/1", 500));
    }

    private static WriteCommand Put(string key, int bytes, long lease = 0) =>
        new(new PutOp(Bytes.Of(key), new byte[bytes]) { Lease = lease });

    private static WriteCommand Txn(params WriteCommand[] writes) =>
        new(new TxnOp([], [.. writes.Select(write => write.Op)], []));

    private static QuotaSetCommand Set(string prefix, long bytes, KeySpace space = KeySpace.User) =>
        new(new PrefixQuota(space, prefix, "", Footprint.InMemory(bytes)));

    private static ZnodeWriteCommand Create(
        ZnodeSession session,
        string path,
        int bytes = 0,
        CreateMode mode = CreateMode.Persistent
    ) => new(session, [], [new ZnodeCreate(path, new byte[bytes], ZnodeAcl.Open, mode)]);

    private ZnodeSession Connect() =>
        Assert.IsType<ZnodeConnectResult>(_store.Run(new ZnodeConnectCommand(0, new byte[32], 10_000))).Session;

    /// <summary>Returns the command that ends the locks. The next two methods do the same for their records.</summary>
    private KvCommand[] HoldLocks()
    {
        var create = new SessionCreateCommand(CreateSession.Session with { LockDelay = TimeSpan.FromSeconds(60) });
        var session = Assert.IsType<SessionResult>(_store.Run(create)).Session.Id;
        var locks = Enumerable
            .Range(0, 6_000)
            .Select(i => new ConsulKvOp(ConsulVerb.Lock, Bytes.Of($"a/{i}")) { Session = session });
        Accept([.. locks.Chunk(60).Select(ops => new ConsulTxnCommand([.. ops]))]);
        return [new SessionDestroyCommand(session)];
    }

    private KvCommand[] HoldContainers()
    {
        var session = Connect();
        var paths = Enumerable.Range(0, 8_000).Select(i => $"/{i}").ToList();
        Accept([.. paths.Select(path => Create(session, path, mode: CreateMode.Container))]);
        Accept([.. paths.Select(path => Create(session, $"{path}/lock", mode: CreateMode.Ephemeral))]);
        return [.. paths.Select(path => new ZnodeWriteCommand(session, [], [new ZnodeDelete($"{path}/lock")]))];
    }

    private KvCommand[] RegisterChecks(bool areSuspected)
    {
        var passing = new CatalogCheck("a", "", "c")
        {
            Status = CheckStatus.Passing,
            ServiceId = "web",
            DeregisterAfter = TimeSpan.FromMinutes(1),
        };
        var checks = Enumerable.Range(0, 6_000).Select(i => passing with { Id = $"{i}" }).ToList();
        var none = ExtremeCommandTests.RegisterNode.Node.Meta;
        var service = new CatalogService("a", "web", "web", [], "", 0, none, none, 1, 1, false);
        Accept(ExtremeCommandTests.RegisterNode with { Service = service });
        Accept([.. checks.Chunk(60).Select(some => ExtremeCommandTests.RegisterNode with { Checks = [.. some] })]);
        Accept(new RunnerAliveCommand(1, TimeSpan.FromHours(1)));
        var runner = new CatalogRunner(1, _store.View.Find(CatalogKeys.Runner(1))!.CreateRevision);
        return [.. checks.Select(Fail)];

        KvCommand Fail(CatalogCheck check)
        {
            var definition = _store.View.Find(CatalogKeys.Of(CatalogKeys.Checks, "a", check.Id))!.ModRevision;
            var status = areSuspected ? CheckStatus.Passing : CheckStatus.Critical;
            var result = new CheckStatusCommand("a", check.Id, status, "", definition);
            return new ProbeCommand(runner, areSuspected ? ProbeVerdict.Suspected : ProbeVerdict.Final, result);
        }
    }

    private KvErrorCode Fill()
    {
        _store.RunUntilRefused(i => Put($"large/{i}", 20_000));
        return _store.RunUntilRefused(i => Put($"{i}", 0));
    }

    private void Accept(params KvCommand[] commands) => Assert.All(commands, command =>
        {
            var result = _store.Run(command);
            Assert.Null((result as RefusedResult)?.Code);
            Assert.Equal(ZnodeError.None, (result as ZnodeWriteResult)?.Error ?? ZnodeError.None);
        });
}
