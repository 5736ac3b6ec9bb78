using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Tests;

/// <summary>What commands cost to apply and to store.</summary>
public partial class ApplyCostTests
{
    private static readonly CatalogNode Node = new("n", "", "10.0.0.1", Texts.Empty, Texts.Empty, true);
    private static readonly CatalogDeregisterCommand Deregister = new("n", "", "");
    private readonly StateMachineHarness _machine = StateMachineHarness.WithSharedKeys();

    private CatalogView Catalog => new(_machine.View);

    [Fact]
    [Trait("Suite", "Long")]
    public void A_node_with_16400_locking_sessions_is_deregistered_at_one_revision()
    {
        AddLocks(_machine, 16_400);
        var revision = _machine.View.Revision;

        Assert.Equal(revision + 1, Assert.IsType<DoneResult>(_machine.Run(Deregister)).Revision);
        Assert.Empty(Catalog.Sessions);
        Assert.Equal(16_400, _machine.View.Leases.Count);
    }

    [Fact]
    public void A_limited_read_is_charged_for_every_key_that_it_may_compare_or_return()
    {
        _machine.Put("a", "");
        var revision = _machine.Put("b", new string('v', 1 << 20)).Revision;
        var first = new RangeOp(Bytes.AllKeys) { Limit = 1 };
        AssertTooCostly([new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of("a"))), .. Enumerable.Repeat(first, 200)]);

        var touch = new PutOp(Bytes.Of("b"), default) { IgnoreValue = true };
        AssertTooCostly([touch, .. Enumerable.Repeat(first with { MinModRevision = revision + 1 }, 200)]);

        _machine.Put(new string('k', 1 << 20), "");
        AssertTooCostly(Enumerable.Repeat(first with { Target = SortTarget.Version, KeysOnly = true }, 200));
    }

    [Fact]
    public void Reads_of_the_transactions_own_puts_are_charged()
    {
        var puts = Enumerable.Range(0, 2_000).Select(i => new PutOp(Bytes.Of($"k{i}"), default));
        AssertTooCostly([.. puts, .. Enumerable.Repeat(new RangeOp(Bytes.AllKeys), 2_000)]);

        var large = new PutOp(Bytes.Of("k"), new byte[1 << 20]);
        AssertTooCostly([large, .. Enumerable.Repeat(new RangeOp(KeyRange.SingleKey(large.Key)), 200)]);
    }

    [Fact]
    public void Returned_and_sorted_values_are_charged()
    {
        _machine.Put("k", new string('v', 2 << 20));
        AssertTooCostly(Enumerable.Repeat(new RangeOp(KeyRange.SingleKey(Bytes.Of("k"))), 200));
        AssertTooCostly(
            Enumerable.Repeat(new RangeOp(Bytes.AllKeys) { Target = SortTarget.Value, KeysOnly = true }, 200)
        );

        var trees = Enumerable.Repeat(new ConsulKvOp(ConsulVerb.GetTree, Bytes.Of("k")), 63);
        var result = _machine.Run(new ConsulTxnCommand([new(ConsulVerb.Set, Bytes.Of("x")), .. trees]));
        Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(result).Code);
    }

    [Fact]
    public void Reads_at_an_old_revision_are_charged_for_the_versions_that_they_skip()
    {
        for (var i = 0; i < 1_000; i++)
        {
            _machine.Put("k", "");
        }

        _machine.Delete("k");
        AssertTooCostly(Enumerable.Repeat(new RangeOp(Bytes.AllKeys) { Revision = 1, CountOnly = true }, 2_000));
        AssertTooCostly(Enumerable.Repeat(new RangeOp(KeyRange.SingleKey(Bytes.Of("k"))) { Revision = 1 }, 2_000));
    }

    private void AssertTooCostly(IEnumerable<KvOp> ops)
    {
        var revision = _machine.View.Revision;
        var result = _machine.Run(new WriteCommand(new TxnOp([], [new PutOp(Bytes.Of("x"), default), .. ops], [])));
        Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(result).Code);
        Assert.Equal(revision, result.Revision);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Transactions_that_repeat_a_large_scan_are_refused_without_effect()
    {
        AddKeys(_machine, 30_000);
        var revision = _machine.View.Revision;
        var put = new PutOp(Bytes.Of("x"), default);
        var comparison = new Comparison(Bytes.AllKeys, CompareTarget.Version, CompareResult.Equal, 1, default);
        var ranges = new TxnOp([], [.. Enumerable.Repeat(new RangeOp(Bytes.AllKeys), 8)], []);
        var tree = new ConsulKvOp(ConsulVerb.GetTree, Bytes.Of("k"));
        KvCommand[] commands =
        [
            new WriteCommand(new TxnOp([.. Enumerable.Repeat(comparison, 64)], [put], [put])),
            new WriteCommand(new TxnOp([], [put, .. Enumerable.Repeat(ranges, 8)], [])),
            new ConsulTxnCommand([new(ConsulVerb.Set, Bytes.Of("x")), .. Enumerable.Repeat(tree, 64)]),
        ];

        foreach (var command in commands)
        {
            Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(_machine.Run(command)).Code);
            Assert.Equal(revision, _machine.View.Revision);
        }

        Assert.Equal(
            revision + 1,
            _machine.Run(new ConsulTxnCommand([new(ConsulVerb.Set, Bytes.Of("x")), tree])).Revision
        );
    }

    [Fact]
    public void Services_that_came_and_went_leave_nothing_and_their_index_does_not_fall()
    {
        AddServices(_machine, 1);
        _machine.Run(Deregister);
        var bytes = _machine.View.DataBytes;
        AddServices(_machine, 500);
        var removed = _machine.Run(Deregister).Revision;
        Assert.Equal(removed, Catalog.LastChange(CatalogTopic.Health("s7")));
        Assert.Equal(bytes, _machine.View.DataBytes);
        Assert.Null(_machine.View.Find(CatalogTopic.Node("n").Key));

        _machine.Run(new CompactCommand(_machine.Put("a", "b").Revision));
        var restored = new CatalogView(Bytes.Restore(Bytes.Snapshot(_machine.View)).View);
        Assert.InRange(restored.LastChange(CatalogTopic.Health("s7")), removed, _machine.View.Revision);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_small_request_decodes_a_bounded_number_of_strings()
    {
        var services = Many(8, i => Registration($"s{i}").Service! with { Tags = Many(120_000, _ => "t") });
        _machine.RunAll([.. services.Select(service => Registration(service.Id) with { Service = service })]);
        var gets = Many(60, i => (ConsulOp)new CatalogOp(ConsulVerb.Get, 0, Registration($"s{i % 8}").Service!));

        Assert.Equal(KvErrorCode.TooCostly, ((RefusedResult)_machine.Run(new CatalogTxnCommand(gets))).Code);

        AddTokens(_machine, 1);
        var catalog = KeyRange.Prefix(default) with { Space = AclRule.KeyOf(AclResource.Service, "").Space };
        _machine.Run(
            new RoleGrantCommand("r", new Permission(Access: Access.ReadWrite, Range: catalog))
            {
                Caller = Caller.Member,
            }
        );
        var checks = Many(256, i => Check($"c{i}", $"s{i % 8}"));
        var user = new Caller(Token(0).Token.User, _machine.View.Auth.Revision);
        var registration = new CatalogRegisterCommand(Node, true, null, checks, true, false) { Caller = user };
        var before = _machine.View.Work;

        Assert.Equal(KvErrorCode.TooCostly, _machine.View.Check(user, registration));
        Assert.Equal(KvErrorCode.TooCostly, ((RefusedResult)_machine.Run(registration)).Code);
        Assert.InRange(_machine.View.Work - before, 1, 2 * Costs.MaxCommandUnits);
    }

    [Fact]
    public void A_transaction_copies_a_bounded_amount_of_stored_values()
    {
        var puts = Many(20, i => new PutOp(Bytes.Of($"k{i}"), new byte[1 << 20]));
        _machine.RunAll([.. puts.Select(put => new WriteCommand(put))]);

        AssertTooCostly(puts.Select(put => put with { Value = default, IgnoreValue = true }));
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public void Node_checks_that_expire_together_stay_within_a_share_and_the_quota(bool compactsAutomatically)
    {
        const long QuotaBytes = 16 << 20;
        var retention = compactsAutomatically ? Retention.Default : default;
        _machine.Run(new PublishSettingsCommand(1, new PublishedSettings(1, 1, QuotaBytes, retention)));
        _machine.Run(new ConfigureCommand([1]));
        var checks = Many(200, i => Check($"c{i}", "") with { Ttl = TimeSpan.FromSeconds(10) });
        _machine.Run(new CatalogRegisterCommand(Node, true, null, checks, false, false));
        AddServices(_machine, 1_000);

        while (_machine.View.LeaseCount > 0)
        {
            var before = _machine.View.Work;
            _machine.Tick(10);
            Assert.InRange(_machine.View.Work - before, 1, 2 * Costs.UnitsPerShare);

            // History that fills the quota is compacted at the start of the next batch.
            var batchBytes = (_machine.View.Work - before) * Costs.WrittenBytesPerUnit;
            Assert.InRange(
                _machine.View.Used.Bytes,
                1,
                QuotaBytes + (compactsAutomatically ? batchBytes : QuotaBytes / 8)
            );
        }

        Assert.Equal(200, Catalog.Checks.Count(check => check.Record.Status == CheckStatus.Critical));
        var marked = Math.Max(
            Catalog.LastChange(CatalogTopic.Health("s1")),
            Catalog.LastChange(CatalogTopic.AllHealth)
        );
        Assert.Equal(_machine.View.Revision, marked);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Trees_are_scanned_only_for_a_caller_who_may_read_some_of_them()
    {
        AddKeys(_machine, 30_000);
        AddTokens(_machine, 1);
        var tree = new ConsulKvOp(ConsulVerb.GetTree, Bytes.Of("k"));
        var trees = new CatalogTxnCommand([.. Enumerable.Repeat(tree, 64)]) { Caller = User() };
        Assert.Empty(Assert.IsType<CatalogTxnResult>(_machine.Run(trees)).Entries);

        var permission = new Permission(Access: Access.Read, Range: KeyRange.SingleKey(Bytes.Of("k7")));
        _machine.Run(new RoleGrantCommand("r", permission) { Caller = Caller.Member });
        Assert.Single(new CatalogTxnCommand([tree]).Evaluate(_machine.View, User()).Entries);

        Caller User() => new(Token(0).Token.User, _machine.View.Auth.Revision);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1_000, KvErrorCode.ShareExceeded)]
    [InlineData(100_000, KvErrorCode.TooCostly)]
    public void A_rename_that_multiplies_the_service_name_is_refused(int nameLength, KvErrorCode expected)
    {
        _machine.Run(ManyChecks(2_000, "c"));
        var quotaBytes = _machine.View.Used.Bytes + (1 << 20);
        _machine.Run(new PublishSettingsCommand(1, new PublishedSettings(1, 1, quotaBytes, default)));
        _machine.Run(new ConfigureCommand([1]));
        var revision = _machine.View.Revision;
        var renamed = Registration("s").Service! with { Name = new string('n', nameLength) };
        KvCommand[] commands =
        [
            Registration("s") with
            {
                Service = renamed,
                Checks = [],
            },
            new CatalogTxnCommand([new CatalogOp(ConsulVerb.Set, 0, renamed)]),
        ];

        Assert.All(commands, command =>
            Assert.Equal(expected, Assert.IsType<RefusedResult>(_machine.Run(command)).Code)
        );
        Assert.Equal(revision, _machine.View.Revision);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_policy_that_multiplies_over_its_tokens_is_refused_without_effect()
    {
        AddTokens(_machine, 200);
        var auth = _machine.View.Auth;
        var rule = new AclRule(AclResource.Key, new string('k', 500_000), IsPrefix: true, Access.Read);
        var command = new AclPolicyCommand(new AclPolicy("p", "p", "", "", [rule]), IsNew: true)
        {
            Caller = Caller.Member,
        };

        Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(_machine.Run(command)).Code);
        Assert.Same(auth, _machine.View.Auth);
    }

    /// <summary>Rules that deny take time to merge, but leave no permission that the write limit could count.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public void A_delete_that_merges_many_denying_rules_for_each_token_is_refused_without_effect()
    {
        _machine.ClockOffsetMs = 0;
        AddTokens(_machine, 0);
        var rules = Many(400, i => new AclRule(AclResource.Key, $"{i, 1000}", IsPrefix: false, Access.None));
        KvCommand[] setup =
        [
            new AclPolicyCommand(new AclPolicy("p", "p", "", "", rules), IsNew: true),
            new AclPolicyCommand(new AclPolicy("small", "small", "", "", []), IsNew: true),
            new AclRoleCommand(new AclRole("l", "l", "", ["small"], []), IsNew: true),
            .. Many(200, Token),
        ];
        var applied = _machine.RunAll([.. setup.Select(command => command with { Caller = Caller.Member })]);
        Assert.All(applied, command => Assert.IsType<DoneResult>(command.Result));
        var auth = _machine.View.Auth;

        AclCommand[] deletes = [new AclDeleteCommand(IsToken: false, "small"), new AclRoleDeleteCommand("l")];
        foreach (var delete in deletes)
        {
            var before = _machine.View.Work;
            var result = _machine.Run(delete with { Caller = Caller.Member });

            Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(result).Code);
            Assert.InRange(_machine.View.Work - before, 1, 2 * Costs.MaxCommandUnits);
            Assert.Same(auth, _machine.View.Auth);
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_policy_change_decodes_each_role_once_however_many_tokens_have_it()
    {
        _machine.ClockOffsetMs = 0;
        AddTokens(_machine, 0);
        var roles = Many(4, i => new AclRole($"l{i}", $"l{i}", new string('d', 500_000), [], []));
        var grants = Many(4, i => new AclGrant(AclGrantKind.Role, $"l{i}"));
        KvCommand[] setup =
        [
            .. roles.Select(role => new AclRoleCommand(role, IsNew: true)),
            .. Many(60, Token).Select(command => command with { Token = command.Token with { Grants = grants } }),
        ];
        var applied = _machine.RunAll([.. setup.Select(command => command with { Caller = Caller.Member })]);
        Assert.All(applied, command => Assert.IsType<DoneResult>(command.Result));
        var before = _machine.View.Work;

        var unrelated = new AclPolicyCommand(new AclPolicy("other", "other", "", "", []), IsNew: true);

        Assert.IsType<DoneResult>(_machine.Run(unrelated with { Caller = Caller.Member }));
        Assert.InRange(_machine.View.Work - before, 1, Costs.MaxCommandUnits / 8);
    }

    /// <summary>The four records exceed the edit's cache, so a read for each entry would exceed the budget.</summary>
    [Fact]
    public void A_session_reads_each_check_once_in_whatever_case_it_repeats_it()
    {
        const string Name = "abcdefghijk";
        var checks = Many(4, i => Check($"{Name}{i}", "s") with { Notes = new string('n', 500_000) });
        Assert.IsType<DoneResult>(_machine.Run(Registration("s") with { Checks = checks }));
        var session = BoundSession(0).Session with { ServiceChecks = Many(2_000, i => $"{Spell(i)}{i % 4}") };

        Assert.IsType<SessionResult>(_machine.Run(new SessionCreateCommand(session)));

        static string Spell(int capitals) =>
            string.Concat(
                Name.Select((letter, i) => ((capitals >> i) & 1) == 0 ? letter : char.ToUpperInvariant(letter))
            );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_session_whose_checks_exceed_the_budget_is_refused()
    {
        const int Checks = 150;
        var notes = new string('n', 500_000);
        foreach (var id in BoundSession(Checks).Session.ServiceChecks)
        {
            var check = Check(id, id) with { Notes = notes };
            Assert.IsType<DoneResult>(_machine.Run(Registration(id) with { Checks = [check] }));
        }

        var before = _machine.View.Work;

        var result = _machine.Run(BoundSession(Checks));

        Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(result).Code);

        // The command stops at the first check beyond the budget.
        Assert.InRange(_machine.View.Work - before, 1, Costs.MaxCommandUnits + (Costs.MaxCommandUnits / 32));
    }

    [Fact]
    public void The_end_of_a_session_measures_the_acl_of_a_parent_once()
    {
        var multi = Ephemerals(_machine, 0);
        var acl = Many(400, i => new AclEntry(ZnodeRights.All, new AclId("ip", $"10.0.{i / 256}.{i % 256}")));
        ZnodeOp[] ops =
        [
            new ZnodeCreate("/p", null, ZnodeAcl.Open, CreateMode.Persistent),
            new ZnodeCreate(ZnodePaths.Quotas + "/p", null, acl, CreateMode.Persistent),
            .. Many(1_000, i => new ZnodeCreate($"/p/e{i}", null, ZnodeAcl.Open, CreateMode.Ephemeral)),
        ];
        Assert.Equal(ZnodeError.None, ((ZnodeWriteResult)_machine.Run(multi with { Ops = [.. ops] })).Error);
        var before = _machine.View.Work;

        Assert.IsNotType<RefusedResult>(_machine.Run(new ZnodeCloseCommand(multi.Session)));

        // Each measurement of the ACL is more than 100 units, and each deletion writes about 30.
        Assert.InRange(_machine.View.Work - before, 1, 1_000 * 100);
    }

    [Fact]
    public void Each_check_of_a_long_acl_entry_is_charged()
    {
        var multi = Ephemerals(_machine, 0) with { Ids = [new AclId("ip", "10.0.0.1")] };
        var entry = new AclEntry(ZnodeRights.All, new AclId("ip", new string('0', 8_000) + ".0.0.0/0"));
        var create = new ZnodeCreate("/p", null, [entry], CreateMode.Persistent);
        var ops = Many<ZnodeOp>(20_000, _ => new ZnodeCheck("/p", -1)).Insert(0, create);

        Assert.Equal(ZnodeError.None, ((ZnodeWriteResult)_machine.Run(multi with { Ops = ops[..100] })).Error);
        Assert.Equal(ZnodeError.BadArguments, ((ZnodeWriteResult)_machine.Run(multi with { Ops = ops[1..] })).Error);
    }

    [Fact]
    public void A_corrected_clock_jump_does_not_delete_tokens()
    {
        _machine.ClockOffsetMs += 1_000_000;
        _machine.Apply();
        _machine.ClockOffsetMs -= 1_000_000;

        AddTokens(_machine, 2);

        Assert.NotNull(Catalog.Token("t0"));
    }

    [Fact]
    public void Only_root_may_raise_the_revision_by_restoring_a_znode()
    {
        var restore = new ZnodeRestore("/e0", new ZnodeStat { Czxid = 1_000_000 });
        var create = Ephemerals(_machine, 1);
        _machine.Run(create);
        AddTokens(_machine, 1);

        Assert.Equal(ZnodeError.NoAuth, RestoreAs(Token(0).Token.User).Error);
        Assert.True(RestoreAs("root").Revision > 1_000_000);

        ZnodeWriteResult RestoreAs(string user) =>
            (ZnodeWriteResult)
                _machine.Run(create with { Ops = [restore], Caller = new Caller(user, _machine.View.Auth.Revision) });
    }

    private static CatalogCheck Check(string id, string service) =>
        new(
            "n",
            id,
            "",
            service,
            service,
            CheckStatus.Passing,
            "",
            "",
            CheckKind.Ttl,
            "",
            TimeSpan.Zero,
            TimeSpan.Zero
        );

    private static CatalogRegisterCommand Registration(string name)
    {
        var service = new CatalogService("n", name, name, [], "", 80, Texts.Empty, Texts.Empty, 1, 1, false);
        return new(Node, true, service, [Check(name, name)], false, false);
    }

    private static void AddServices(StateMachineHarness machine, int count) =>
        machine.RunAll([.. Enumerable.Range(0, count).Select(i => Registration($"s{i}"))]);

    private static void AddKeys(StateMachineHarness machine, int count, long lease = 0)
    {
        var puts = Enumerable.Range(0, count).Select(i => new PutOp(Bytes.Of($"k{i}"), default) { Lease = lease });
        machine.Run(new WriteCommand(new TxnOp([], [.. puts], [])));
    }

    private static void AddLocks(StateMachineHarness machine, int count)
    {
        AddServices(machine, 1);
        var session = new CatalogSession(0, "", "n", TimeSpan.FromSeconds(15), false, "", TimeSpan.Zero, [], ["s0"]);
        var locks = machine
            .RunAll([.. Enumerable.Repeat(new SessionCreateCommand(session), count)])
            .Select(applied => ((SessionResult)applied.Result).Session.Id)
            .Select(id => new ConsulTxnCommand([new(ConsulVerb.Lock, Bytes.Of($"k{id}"), Session: id)]));
        machine.RunAll([.. locks]);
    }
}
