using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Watch;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Tests;

/// <summary>Tests Consul nodes, services, checks, sessions and locks.</summary>
public class CatalogTests
{
    private static readonly CatalogCheck AgentLease = new("n1", CatalogCheck.NodeAlive, "")
    {
        Status = CheckStatus.Passing,
        Ttl = TimeSpan.FromSeconds(12),
        DeregisterAfter = TimeSpan.FromSeconds(100),
    };

    private readonly StateMachineHarness _machine = new();

    private CatalogView Catalog => new(_machine.View);

    [Fact]
    public void An_identical_registration_does_not_change_the_revision()
    {
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing));
        var revision = _machine.View.Revision;

        Register("N1", "web", Check("n1", "web", CheckStatus.Passing));
        Assert.NotEqual(revision, _machine.View.Revision);

        revision = _machine.View.Revision;
        Register("N1", "web", Check("n1", "web", CheckStatus.Passing));
        Assert.Equal(revision, _machine.View.Revision);
        Assert.Single(Catalog.Nodes);
        Assert.Single(Catalog.Instances("WEB"));
    }

    [Fact]
    public void A_prepared_query_expires_with_its_session_unless_an_update_detached_it()
    {
        Register("n1", "web");
        var bound = new PreparedQuery("1", "bound", IsTemplate: false, Session(lifetime: 10), "{}");
        var detached = bound with { Id = "2", Name = "detached" };
        _machine.Run(new QueryPutCommand(bound, IsNew: true));
        _machine.Run(new QueryPutCommand(detached, IsNew: true));
        _machine.Run(new QueryPutCommand(detached with { Session = 0 }, IsNew: false));
        Assert.Equal(
            bound,
            new CatalogView(ReadBackPropertyTests.AssertReadsBack(_machine)).QueryNamed("bound")?.Record
        );

        _machine.Time += TimeSpan.FromSeconds(11);
        var reuse = _machine.Run(new QueryPutCommand(bound with { Id = "3", Session = 0 }, IsNew: true));

        Assert.IsType<DoneResult>(reuse);
        Assert.Equal(["2", "3"], Catalog.Queries.Select(query => query.Record.Id));
    }

    [Fact]
    public void A_query_is_notified_only_of_changes_to_its_service()
    {
        Register("n1", "web");
        Register("n1", "db");
        using var web = _machine.State.Watches.Open(new WatchSpec(CatalogTopic.Health("web").Range, 0));
        var before = Catalog.LastChange(CatalogTopic.Health("web"));

        Register("n2", "db");
        Assert.Empty(web.TryRead(1000).Events);
        Assert.Equal(before, Catalog.LastChange(CatalogTopic.Health("web")));

        _machine.Run(new CatalogDeregisterCommand("n1", "web", ""));
        Assert.Single(web.TryRead(1000).Events);
        Assert.Equal(_machine.View.Revision, Catalog.LastChange(CatalogTopic.Health("web")));
        Assert.Empty(Catalog.Instances("web"));
    }

    [Fact]
    public void An_expired_ttl_check_becomes_critical_and_later_deregisters_its_service()
    {
        var check = Check("n1", "web", CheckStatus.Passing) with
        {
            Ttl = TimeSpan.FromSeconds(0.1),
            DeregisterAfter = TimeSpan.FromMinutes(1),
            Output = "fine",
        };
        Register("n1", "web", check);
        _machine.Tick(0.09);
        _machine.Run(new CheckStatusCommand("n1", "service:web", CheckStatus.Passing, "fine", 0));
        _machine.Tick(0.09);
        Assert.Equal(CheckStatus.Passing, Catalog.Check("n1", "service:web")!.Record.Status);

        _machine.Tick(0.01);
        var expired = Catalog.Check("n1", "service:web")!.Record;
        Assert.Equal(
            (CheckStatus.Critical, "TTL expired (last output before timeout follows): fine"),
            (expired.Status, expired.Output)
        );

        _machine.Tick(59.9);
        Assert.Single(Catalog.Instances("web"));
        _machine.Tick(0.2);
        Assert.Empty(Catalog.Instances("web"));
        Assert.Empty(Catalog.Checks);
        Assert.Null(_machine.View.NextLeaseDeadline);
    }

    [Fact]
    public void An_expired_session_releases_its_locks_in_one_revision_and_starts_the_lock_delay()
    {
        Register("n1", "web");
        var session = Session(lifetime: 20);
        Assert.Equal((true, 1L), Lock("a", session));
        Assert.Equal((true, 1L), Lock("b", session));
        var other = Session(lifetime: 0);
        Assert.False(Lock("a", other).Taken);
        var revision = _machine.View.Revision;

        _machine.Tick(20);

        Assert.Equal(revision + 1, _machine.View.Revision);
        Assert.Equal([0L, 0L], _machine.All().Kvs.Select(kv => kv.Lease));
        Assert.Null(Catalog.Session(session));
        Assert.False(Lock("a", other).Taken);
        _machine.Tick(15);
        Assert.Equal((true, 2L), Lock("a", other));
    }

    [Fact]
    public void A_lock_delay_lasts_at_most_a_minute()
    {
        Register("n1", "web");
        Lock("a", Session(lifetime: 20, delay: 3_600));
        var other = Session(lifetime: 0);

        _machine.Tick(20);
        _machine.Tick(59);
        Assert.False(Lock("a", other).Taken);
        _machine.Tick(1);
        Assert.True(Lock("a", other).Taken);
    }

    [Fact]
    public void A_session_is_invalidated_when_its_check_becomes_critical()
    {
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing));
        var session = Session(lifetime: 0, "service:web", deletes: true);
        Lock("a", session);

        _machine.Run(new CheckStatusCommand("n1", "service:web", CheckStatus.Warning, "", 0));
        Assert.NotNull(Catalog.Session(session));

        _machine.Run(new CheckStatusCommand("n1", "service:web", CheckStatus.Critical, "", 0));
        Assert.Null(Catalog.Session(session));
        Assert.Empty(_machine.Get("a").Kvs);
    }

    [Fact]
    public void A_stale_probe_result_is_ignored()
    {
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing));
        var probeRevision = Catalog.Check("n1", "service:web")!.ModRevision;
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing) with { Definition = "another" });

        _machine.Run(new CheckStatusCommand("n1", "service:web", CheckStatus.Critical, "", probeRevision));

        Assert.Equal(CheckStatus.Passing, Catalog.Check("n1", "service:web")!.Record.Status);
    }

    [Fact]
    public void An_implicit_node_is_removed_with_its_last_service()
    {
        Register("host", "web", implied: true);
        _machine.Run(new CatalogDeregisterCommand("host", "web", ""));

        Assert.Empty(Catalog.Nodes);
    }

    [Fact]
    public void A_failed_transaction_reports_all_errors_and_changes_nothing()
    {
        var result = (ConsulTxnResult)
            _machine.Run(
                new ConsulTxnCommand([
                    new(ConsulVerb.Set, Bytes.Of("a"), Bytes.Of("1")),
                    new(ConsulVerb.Get, Bytes.Of("b")),
                    new(ConsulVerb.Cas, Bytes.Of("a"), Bytes.Of("2"), Index: 99),
                ])
            );

        Assert.Equal(
            [(1L, ConsulError.KeyMissing), (2L, ConsulError.StaleIndex)],
            result.Failures.Select(f => (f.Op, f.Error))
        );
        Assert.Equal(1, _machine.View.Revision);
    }

    [Fact]
    public void Only_the_newest_events_are_kept()
    {
        for (var i = 0; i < 300; i++)
        {
            _machine.Run(new FireEventCommand(new CatalogEvent($"e{i}", default, "", "", "")));
        }

        Assert.Equal(Enumerable.Range(44, 256).Select(i => $"e{i}"), Catalog.Events.Select(entry => entry.Record.Name));
        Assert.Equal(_machine.View.Revision, Catalog.LastChange(CatalogTopic.Events));
    }

    [Fact]
    public void Adding_or_removing_a_node_notifies_all_affected_queries()
    {
        CatalogTopic[] topics =
        [
            CatalogTopic.Nodes,
            CatalogTopic.Node("n1"),
            CatalogTopic.Services,
            CatalogTopic.Checks,
            CatalogTopic.Instances("web"),
            CatalogTopic.Health("web"),
        ];
        var queries = topics.Select(topic => _machine.State.Watches.Open(new WatchSpec(topic.Range, 0))).ToList();

        Register("n1", "web");
        Assert.All(queries, query => Assert.Single(query.TryRead(1000).Events));
        _machine.Run(new CatalogDeregisterCommand("n1", "", ""));
        Assert.All(queries, query => Assert.Single(query.TryRead(1000).Events));
    }

    [Fact]
    public void Sessions_are_not_visible_as_etcd_leases()
    {
        Register("n1", "web");
        var session = Session(lifetime: 20);

        Assert.Empty(_machine.View.LeaseIds());
        Assert.IsType<RefusedResult>(_machine.Run(new LeaseRevokeCommand(session)));
        Assert.Equal(
            0,
            Assert.Single(((LeaseKeepAliveResult)_machine.Run(new LeaseKeepAliveCommand([session]))).TtlSeconds)
        );
        Assert.IsType<RefusedResult>(
            _machine.Run(new WriteCommand(new PutOp(Bytes.Of("a"), default) { Lease = session }))
        );
    }

    [Fact]
    public void The_node_of_an_agent_takes_no_more_than_the_agent_can_list()
    {
        var check = Check("n1", "web", CheckStatus.Passing);
        Register("n1", "web", AgentLease);
        Register("n1", "web", check);
        var node = Catalog.Node("n1")!.Record;
        var large = Catalog.Service("n1", "web")!.Record with { Tags = [new string('x', 400_000)] };
        var register = new CatalogRegisterCommand(node, KeepsNode: true, null, [], KeepsStatus: true, false);

        var refusal = _machine.RunUntilRefused(i => register with { Service = large with { Id = $"{i}" } });

        Assert.Equal(KvErrorCode.NodeFull, refusal);
        Assert.Equal(1 + 21, Catalog.ServicesOf("n1").Count());
        Assert.Equal(KvErrorCode.NodeFull, _machine.Try(register with { Checks = [check with { Id = "new" }] }));
        Assert.Equal(
            KvErrorCode.NodeFull,
            _machine.Try(new CatalogTxnCommand([new CatalogOp(ConsulVerb.Set, 0, large)]))
        );

        // What the host has registered goes on, also when it registers again. So do its lease and a maintenance.
        Register("n1", "web", check);
        Register("n1", "web", AgentLease with { Definition = "other files" });
        Register("n1", "web", new CatalogCheck("n1", CatalogCheck.NodeMaintenance, "", Kind: CheckKind.Maintenance));
        _machine.Run(new CheckStatusCommand("n1", check.Id, CheckStatus.Critical, "a longer output", 0));
        var stored = Catalog.Check("n1", check.Id)!.Record;
        Assert.Equal((CheckStatus.Critical, check.Output), (stored.Status, stored.Output));

        _machine.Run(new CatalogDeregisterCommand("n1", ServiceId: "", AgentLease.Id));
        Assert.Equal(KvErrorCode.None, _machine.Try(register with { Service = large }));
    }

    [Fact]
    public void A_node_leaves_when_its_agent_has_been_dead_for_the_set_time()
    {
        Register("n1", "web", AgentLease);
        _machine.Tick(12);
        _machine.Tick(99);

        // An agent that returns gets the whole time again.
        _machine.Run(new CheckStatusCommand("n1", AgentLease.Id, CheckStatus.Passing, "", 0));
        _machine.Tick(12);
        _machine.Tick(99);
        Assert.NotNull(Catalog.Node("n1"));
        Assert.Equal(Bytes.Digest(_machine.View), Bytes.Digest(Bytes.Restore(Bytes.Snapshot(_machine.View)).View));

        _machine.Tick(1);
        Assert.Null(Catalog.Node("n1"));
        Assert.Empty(Catalog.Instances("web"));
        Assert.Empty(_machine.View.Leases);
    }

    [Fact]
    public void A_restored_store_gives_a_dead_agent_the_whole_time_again()
    {
        Register("n1", "web", AgentLease);
        _machine.Tick(12);
        _machine.Tick(99);

        using var backup = new KvSnapshotReader();
        backup.Add([.. KvSnapshot.Write(_machine.View).SelectMany(chunk => chunk.ToArray())]);
        var restored = backup.Complete(RestoreOptions.ForRunningCluster).View;
        var image = new RestoreImage(restored, id: 1, isMigration: false);
        _machine.Run(
            new SequenceCommand([new RestoreBeginCommand(image.Offer), .. image.Pieces(), new RestoreCommitCommand(1)])
        );
        Assert.Equal(1UL, _machine.View.Cluster.RestoreId);

        _machine.Tick(99);
        Assert.NotNull(Catalog.Node("n1"));
        _machine.Tick(1);
        Assert.Null(Catalog.Node("n1"));
    }

    [Fact]
    public void A_frozen_store_removes_no_node_whose_agent_it_could_not_hear()
    {
        Register("n1", "web", AgentLease);
        _machine.Tick(12);
        _machine.Run(new AlarmCommand(true, 1, AlarmKind.Corrupt));
        _machine.Tick(200);
        Assert.IsType<AlarmResult>(_machine.Run(new AlarmCommand(false, 1, AlarmKind.Corrupt)));

        _machine.Tick(1);
        Assert.NotNull(Catalog.Node("n1"));
        _machine.Tick(100);
        Assert.Null(Catalog.Node("n1"));
    }

    [Fact]
    public void The_store_runs_the_timers_of_a_node_only_after_its_agent_has_died()
    {
        Register("n1", "web", AgentLease);
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing) with { Ttl = TimeSpan.FromSeconds(1) });
        _machine.Tick(11);
        Assert.Equal(CheckStatus.Passing, Catalog.Check("n1", "service:web")!.Record.Status);

        _machine.Tick(12);
        Assert.Equal(CheckStatus.Critical, Catalog.Check("n1", "service:web")!.Record.Status);
    }

    [Fact]
    public void A_ttl_on_the_node_of_a_dead_agent_runs_from_the_agents_last_renewal()
    {
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing) with { Ttl = TimeSpan.FromSeconds(60) });
        _machine.Tick(40);
        Register("n1", "web", AgentLease);
        _machine.Tick(12);

        _machine.Tick(47);
        Assert.Equal(CheckStatus.Passing, Catalog.Check("n1", "service:web")!.Record.Status);
        _machine.Tick(1);
        Assert.Equal(CheckStatus.Critical, Catalog.Check("n1", "service:web")!.Record.Status);
    }

    [Fact]
    public void A_service_of_an_agent_that_is_cut_off_leaves_only_with_its_node()
    {
        var limit = TimeSpan.FromSeconds(10);
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing) with { Ttl = limit, DeregisterAfter = limit });
        Register("n1", "web", AgentLease);

        for (var second = 0; second < 100; second++)
        {
            _machine.Tick(1);
        }

        Assert.Equal(CheckStatus.Critical, Catalog.Check("n1", "service:web")?.Record.Status);
        _machine.Tick(13);
        Assert.Empty(Catalog.Nodes);
    }

    // Regression tests for bugs that the simulator found.

    [Fact]
    public void A_critical_node_check_deregisters_nothing_and_survives_a_snapshot()
    {
        Register("n1", "web");
        var check = Check("n1", "", CheckStatus.Critical) with
        {
            Ttl = TimeSpan.FromSeconds(1),
            DeregisterAfter = TimeSpan.FromSeconds(10),
        };
        Register("n1", "web", check);
        _machine.Tick(11);
        Assert.Single(Catalog.Instances("web"));
        Assert.Equal(Bytes.Digest(_machine.View), Bytes.Digest(Bytes.Restore(Bytes.Snapshot(_machine.View)).View));

        _machine.Run(new CheckStatusCommand("n1", check.Id, CheckStatus.Passing, "", 0));
        _machine.Tick(1);
        Assert.Equal(CheckStatus.Critical, Catalog.Check("n1", check.Id)!.Record.Status);
    }

    [Fact]
    public void A_critical_service_uses_the_most_recent_deregistration_timeout()
    {
        var check = Check("n1", "web", CheckStatus.Critical) with { DeregisterAfter = TimeSpan.FromSeconds(1) };
        Register("n1", "web", check);
        Register("n1", "web", check with { DeregisterAfter = TimeSpan.FromSeconds(100) });
        _machine.Tick(50);

        Assert.Single(Catalog.Instances("web"));
    }

    [Fact]
    public void Renaming_a_service_does_not_reset_its_check_ttl()
    {
        Register("n1", "web", Check("n1", "web", CheckStatus.Passing) with { Ttl = TimeSpan.FromSeconds(2) });
        _machine.Tick(1);
        Register("n1", "web", name: "shop");
        _machine.Tick(1);

        Assert.Equal(
            ("shop", CheckStatus.Critical),
            (Catalog.Check("n1", "service:web")!.Record.ServiceName, Catalog.Check("n1", "service:web")!.Record.Status)
        );
    }

    [Fact]
    public void A_query_is_notified_when_its_check_moves_to_another_service()
    {
        Register("n1", "web", Check("n1", "web", CheckStatus.Critical) with { Id = "c" });
        Register("n1", "db", Check("n1", "db", CheckStatus.Critical) with { Id = "c" });

        Assert.Equal(_machine.View.Revision, Catalog.LastChange(CatalogTopic.Health("web")));
    }

    [Fact]
    public void Creating_a_session_fails_while_its_node_check_is_critical()
    {
        Register("n1", "web", Check("n1", "", CheckStatus.Critical) with { Id = CatalogCheck.NodeAlive });

        Assert.Equal(
            KvErrorCode.CheckCritical,
            Assert
                .IsType<RefusedResult>(
                    _machine.Run(
                        new SessionCreateCommand(
                            new CatalogSession(
                                Id: 0,
                                Name: "",
                                Node: "n1",
                                LockDelay: TimeSpan.Zero,
                                DeletesKeys: false,
                                Ttl: "",
                                Lifetime: TimeSpan.Zero,
                                NodeChecks: [CatalogCheck.NodeAlive],
                                ServiceChecks: []
                            )
                        )
                    )
                )
                .Code
        );
    }

    [Fact]
    public void Transaction_results_contain_the_stored_revision_of_the_key()
    {
        _machine.Run(new ConsulTxnCommand([new(ConsulVerb.Set, Bytes.Of("a"), Bytes.Of("1"))]));
        var result = (ConsulTxnResult)
            _machine.Run(
                new ConsulTxnCommand([
                    new(ConsulVerb.Set, Bytes.Of("a"), Bytes.Of("2")),
                    new(ConsulVerb.Set, Bytes.Of("a"), Bytes.Of("1")),
                ])
            );

        Assert.Equal([3L, 3L], result.Entries.Select(entry => entry.ModRevision));
        Assert.Equal(3, Catalog.Key(Bytes.Of("a"))!.ModRevision);
    }

    [Fact]
    public void An_etcd_lease_is_not_treated_as_a_session()
    {
        _machine.Run(new LeaseGrantCommand(5, 100));
        _machine.Put("consul/a", "1", lease: 5);
        var result = (ConsulTxnResult)
            _machine.Run(
                new ConsulTxnCommand([
                    new(ConsulVerb.Unlock, Bytes.Of("a"), Session: 5),
                    new(ConsulVerb.CheckSession, Bytes.Of("a")),
                    new(ConsulVerb.CheckSession, Bytes.Of("a"), Session: 5),
                ])
            );

        Assert.Equal(
            [(0L, ConsulError.NotHolder, 0L), (2L, ConsulError.OtherSession, 0L)],
            result.Failures.Select(f => (f.Op, f.Error, f.Found))
        );
    }

    [Fact]
    public void Revoking_a_session_as_a_lease_returns_LeaseNotFound_to_a_user()
    {
        Register("n1", "web");
        var session = Session(lifetime: 20);
        foreach (
            var command in new KvCommand[]
            {
                new UserAddCommand("root", "hash"),
                new UserRoleCommand("root", "root", Grant: true),
                new UserAddCommand("ann", "hash"),
                new AuthSwitchCommand(true),
            }
        )
        {
            Assert.IsType<DoneResult>(_machine.Run(command));
        }

        var refused = (RefusedResult)
            _machine.Run(new LeaseRevokeCommand(session) { Caller = new Caller("ann", _machine.View.Auth.Revision) });

        Assert.Equal(KvErrorCode.LeaseNotFound, refused.Code);
    }

    [Fact]
    public void A_restored_member_chooses_the_same_lock_delay_lease_as_the_original()
    {
        Register("n1", "web");
        Lock("a", Session(lifetime: 20));
        _machine.RunAll([new LeaseGrantCommand(1, 100), new LeaseGrantCommand(2, 100)]);
        var restored = _machine.On(Bytes.Restore(Bytes.Snapshot(_machine.View)));

        _machine.Tick(20);
        restored.Tick(20);

        Assert.Equal(Bytes.Digest(_machine.View), Bytes.Digest(restored.View));
    }

    [Fact]
    public void A_check_moves_between_services_whose_ids_are_equal_only_in_upper_case()
    {
        foreach (var service in (string[])["σ", "ς"])
        {
            Register("n1", service, Check("n1", service, CheckStatus.Passing) with { Id = "c" });
        }

        _machine.Run(new CatalogDeregisterCommand("n1", "", "c"));

        Assert.IsType<DoneResult>(_machine.Run(new CatalogDeregisterCommand("n1", "σ", "")));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_command_does_not_keep_all_records_that_it_has_decoded()
    {
        for (var number = 0; number < 10; number++)
        {
            Register("n1", $"s{number}", tags: 50_000);
        }

        var edit = new CatalogEdit(_machine.View);
        var first = edit.Service("n1", "s0");
        Assert.Same(first, edit.Service("n1", "s0"));

        Assert.Equal(10, edit.ServicesOf("n1").Sum(service => service.Tags.Length / 50_000));

        Assert.NotSame(first, edit.Service("n1", "s0"));
    }

    [Fact]
    public void A_read_is_charged_for_each_string_that_it_decodes()
    {
        Register("n1", "web", tags: 10_000);
        var budget = new CountingBudget();

        Assert.Single(new CatalogView(_machine.View.WithBudget(budget)).ServicesOf("n1"));

        Assert.InRange(budget.AllocatedBytes, 10_000 * 32, 10_000 * 64);
    }

    // Helpers.

    private void Register(
        string node,
        string service,
        CatalogCheck? check = null,
        bool implied = false,
        string? name = null,
        int tags = 0
    ) =>
        Assert.IsType<DoneResult>(
            _machine.Run(
                new CatalogRegisterCommand(
                    new CatalogNode(node, "", "10.0.0.1", Texts.Empty, Texts.Empty, implied),
                    KeepsNode: false,
                    new CatalogService(
                        Node: node,
                        Id: service,
                        Name: name ?? service,
                        Tags: [.. Enumerable.Repeat("a", tags)],
                        Address: "",
                        Port: 80,
                        TaggedAddresses: Texts.Empty,
                        Meta: Texts.Empty,
                        PassingWeight: 1,
                        WarningWeight: 1,
                        EnableTagOverride: false
                    ),
                    check is null ? [] : [check],
                    KeepsStatus: false,
                    ReplacesChecks: false
                )
            )
        );

    private static CatalogCheck Check(string node, string service, CheckStatus status) =>
        new(
            Node: node,
            Id: "service:" + service,
            Name: "",
            ServiceId: service,
            ServiceName: service,
            Status: status,
            Notes: "",
            Output: "",
            Kind: CheckKind.Ttl,
            Definition: "",
            Ttl: TimeSpan.Zero,
            DeregisterAfter: TimeSpan.Zero
        );

    private long Session(double lifetime, string? check = null, bool deletes = false, double delay = 15) =>
        (
            (SessionResult)
                _machine.Run(
                    new SessionCreateCommand(
                        new CatalogSession(
                            Id: 0,
                            Name: "",
                            Node: "n1",
                            LockDelay: TimeSpan.FromSeconds(delay),
                            DeletesKeys: deletes,
                            Ttl: "",
                            Lifetime: TimeSpan.FromSeconds(lifetime),
                            NodeChecks: [],
                            ServiceChecks: check is null ? [] : [check]
                        )
                    )
                )
        )
            .Session
            .Id;

    private (bool Taken, long LockIndex) Lock(string key, long session)
    {
        var result = (ConsulTxnResult)
            _machine.Run(new ConsulTxnCommand([new(ConsulVerb.Lock, Bytes.Of(key), Bytes.Of("v"), Session: session)]));
        return (result.Failures.IsEmpty, result.Entries.Select(entry => entry.LockIndex).FirstOrDefault());
    }

    private sealed class CountingBudget : IReadBudget
    {
        public long AllocatedBytes { get; private set; }

        public void Charge(long allocatedBytes, long scannedBytes) => AllocatedBytes += allocatedBytes;
    }
}
