using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>A revert puts entries back, and touches neither a lock nor a change that its sender has not seen.</summary>
public class RevertTests
{
    private static readonly EntryFilter Keys = new(KeySpace.User, default);
    private static readonly EntryFilter Znodes = new(KeySpace.Znodes, default);

    private readonly StateMachineHarness _machine = StateMachineHarness.WithSharedKeys();
    private ZnodeSession? _session;

    private ZnodeSession Session =>
        _session ??= ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, Bytes.Of("s"), 10_000))).Session;

    [Fact]
    public void Keys_come_back_with_their_flags_and_the_revert_can_be_reverted()
    {
        _machine.Run(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Set, Bytes.Of("gone"), Bytes.Of("1"), Flags: 7)]));
        _machine.Put("same", "1");
        var before = _machine.Put("changed", "1").Revision;
        _machine.Delete("gone");
        _machine.Put("changed", "2");
        var after = _machine.Put("new", "2").Revision;

        Revert(Plan(Keys, before));
        Assert.Equal(["changed=1", "gone=1", "same=1"], Contents(Keys));
        Assert.Equal(7UL, new CatalogView(_machine.View).Key("gone"u8.ToArray())!.Flags);
        Assert.Equal(after + 1, _machine.View.Revision);

        Revert(Plan(Keys, after));
        Assert.Equal(["changed=2", "new=2", "same=1"], Contents(Keys));
    }

    [Theory]
    [InlineData("gone")]
    [InlineData("changed")]
    [InlineData("new")]
    public void A_change_after_the_plan_stops_the_whole_step(string key)
    {
        _machine.Put("gone", "1");
        var before = _machine.Put("changed", "1").Revision;
        _machine.Delete("gone");
        _machine.Put("changed", "2");
        _machine.Put("new", "2");
        var command = Plan(Keys, before).Commands().Single();

        var revision = _machine.Put(key, "unseen").Revision;

        Assert.Equal(KvErrorCode.EntryChanged, Refusal(command));
        Assert.Equal(revision, _machine.View.Revision);
    }

    [Fact]
    public void The_holders_of_a_semaphore_stay()
    {
        var before = SetHolders("a");
        SetHolders("b");

        var plan = Plan(Keys, before);

        Assert.Equal((0, 1), (plan.Differences.Length, plan.Skipped));

        long SetHolders(string holders)
        {
            var set = new ConsulKvOp(ConsulVerb.Set, Bytes.Of(".lock"), Bytes.Of(holders), Flags: 0xe0f69a2baa414de0);
            return _machine.Run(new ConsulTxnCommand([set])).Revision;
        }
    }

    [Fact]
    public void A_lock_is_not_taken_from_its_holder_and_an_old_one_stays_away()
    {
        _machine.Run(new LeaseGrantCommand(1, 60));
        _machine.Put("taken", "free");
        var before = _machine.Put("released", "a", lease: 1).Revision;
        _machine.Delete("released");
        _machine.ClockOffsetMs += 61_000;
        _machine.Put("new", "b", lease: 1);
        var taken = _machine.Put("taken", "b", lease: 1).Revision;

        var plan = Plan(Keys, before);

        Assert.Equal((0, 3), (plan.Differences.Length, plan.Skipped));
        Assert.Equal(KvErrorCode.EntryChanged, Refusal(new(KeySpace.User, [new(Bytes.Of("taken"), taken, null)])));
    }

    [Fact]
    public void The_history_brings_a_key_back_only_while_its_lease_tells_the_time()
    {
        _machine.Run(new LeaseGrantCommand(1, 60));
        _machine.Put("leased", "a", lease: 1);
        var before = _machine.Run(new WriteCommand(new PutOp(Bytes.Of("ttl"), default) { TtlSeconds = 60 })).Revision;
        _machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));

        var plan = Plan(Keys, before);
        Revert(plan);

        Assert.Equal(new(LeftOutReason.UnknownTime, 1), Assert.Single(plan.LeftOut.Counts));
        _machine.Tick(59);
        _machine.Run(new LeaseKeepAliveCommand([1]));
        Assert.Equal(["leased=a"], Contents(Keys));
        _machine.Tick(1);

        // The same plan, confirmed too late, writes nothing.
        Revert(plan);
        Assert.Empty(Contents(Keys));
    }

    [Fact]
    public void A_large_revert_goes_in_steps_and_can_begin_again()
    {
        _machine.RunAll([
            .. Enumerable.Range(0, 1_200).Select(i => new WriteCommand(new PutOp(Bytes.Of($"k{i}"), default))),
        ]);
        var before = _machine.View.Revision;
        _machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));

        var commands = Plan(Keys, before).Commands().ToList();
        _machine.Run(commands[0]);
        var rest = Plan(Keys, before);
        Revert(rest);

        Assert.Equal((3, 700, 1_200), (commands.Count, rest.Differences.Length, _machine.All().Count));
        var tooMany = commands[0] with { Steps = commands[0].Steps.AddRange(commands[1].Steps) };
        Assert.Equal(KvErrorCode.TooCostly, Refusal(tooMany));
    }

    [Fact]
    public void A_tree_comes_back_with_its_acls_and_its_sequence_but_without_ephemerals()
    {
        ImmutableArray<AclEntry> acl = [new(ZnodeRights.All, new AclId("digest", "a:b"))];
        Write(new ZnodeCreate("/q", Bytes.Of("d"), acl, CreateMode.Persistent));
        Write(Create("/q/n-", CreateMode.Sequential), Create("/q/n-", CreateMode.Sequential));
        Write(new ZnodeDelete("/q/n-0000000000"), Create("/q/lock", CreateMode.Ephemeral));
        var before = _machine.View.Revision;
        Write(new ZnodeDelete("/q/n-0000000001"), new ZnodeDelete("/q/lock"), new ZnodeDelete("/q"));
        Write(Create("/new"), Create("/new/child"), Create("/busy"), Create("/busy/lock", CreateMode.Ephemeral));

        var plan = Plan(Znodes, before);
        Revert(plan);

        Assert.Equal(["/busy/lock=", "/busy=", "/q/n-0000000001=", "/q=d"], Contents(Znodes));
        Assert.Equal(3, plan.Skipped);
        Assert.Equal(acl, new ZnodeTree(_machine.View).Find("/q")!.Acl.Unpack().AsEnumerable());
        Write(Create("/q/n-", CreateMode.Sequential));
    }

    [Fact]
    public void Znodes_keep_their_rules()
    {
        Write(new ZnodeCreate("/a", null, [new(ZnodeRights.Read, AclId.Anyone)], CreateMode.Persistent));
        var revision = _machine.View.Revision;
        var content = new EntryContent(Bytes.Of("v")) { Acl = ZnodeAcl.Open };

        Assert.Equal(KvErrorCode.PermissionDenied, Refusal(Step("/a", revision)));
        Assert.Equal(KvErrorCode.EntryChanged, Refusal(Step("/a", revision - 1)));
        Assert.Equal(KvErrorCode.KeyNotFound, Refusal(Step("/b/c", 0)));
        Assert.Equal(KvErrorCode.EntryInvalid, Refusal(Step("/zookeeper/quota/a", 0)));
        Assert.Equal(KvErrorCode.EntryInvalid, Refusal(Step("/\u00ff", 0)));

        RevertCommand Step(string path, long seen) => new(KeySpace.Znodes, [new(Bytes.Of(path), seen, content)]);
    }

    [Fact]
    public void A_revert_needs_to_read_and_write_and_only_root_passes_all_acls()
    {
        _machine.RunAll([
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new UserAddCommand("u", null),
            new RoleAddCommand("r"),
            new RoleGrantCommand("r", new Permission(Access.Write, KeyRange.SingleKey(Bytes.Of("k")))),
            new UserRoleCommand("u", "r", Grant: true),
            new AuthSwitchCommand(Enable: true),
        ]);
        var revert = new RevertCommand(KeySpace.User, [new(Bytes.Of("k"), 0, null)])
        {
            Caller = new Caller("u", _machine.View.Auth.Revision),
        };

        Assert.Equal(KvErrorCode.PermissionDenied, Refusal(revert));
        Assert.Equal(
            KvErrorCode.PermissionDenied,
            Refusal(revert with { Space = KeySpace.Znodes, Ids = [AclId.Super] })
        );
    }

    [Theory]
    [InlineData("", "/a /a/b /a/b/c /ab /b")]
    [InlineData("/a", "/a /a/b /a/b/c /ab")]
    [InlineData("/a/", "/a/b /a/b/c")]
    [InlineData("a", "")]
    public void Pages_of_one_znode_list_the_prefix(string prefix, string expected)
    {
        Write(Create("/a"), Create("/a/b"), Create("/a/b/c"), Create("/ab"), Create("/b"));
        var reader = ChangeReader.Unrestricted(_machine.View);
        var filter = Znodes with { Name = Bytes.Of(prefix) };
        var names = new List<string>();

        while (
            reader.List(filter, _machine.View.Revision, Bytes.Of(names.LastOrDefault("")), maxBytes: 1) is [var only]
        )
        {
            names.Add(Bytes.Text(only.Name));
        }

        Assert.Equal(expected, string.Join(' ', names.Order(StringComparer.Ordinal)));
    }

    [Fact]
    public void An_undo_leaves_a_znode_alone_whose_earlier_version_the_caller_may_not_read()
    {
        var secret = ImmutableArray.Create(new AclEntry(ZnodeRights.Read, new AclId("digest", "bob:hash")));
        Write(new ZnodeCreate("/a", null, secret, CreateMode.Persistent));
        Write(new ZnodeSetAcl("/a", ZnodeAcl.Open));

        var plan = new ChangeReader(_machine.View, caller: null, znodeIds: [])
            .PlanUndo(Znodes, _machine.View.Revision)
            .Load(BlockingValues.Instance);

        Assert.Empty(plan.Differences);
    }

    [Fact]
    public void Only_root_reverts_beyond_a_hard_quota()
    {
        var limit = Bytes.Of("count=-1,bytes=-1=;countHardLimit=1");
        Write(Create("/q"), Create("/zookeeper/quota/q"));
        Write(new ZnodeCreate("/zookeeper/quota/q/zookeeper_limits", limit, ZnodeAcl.Open, CreateMode.Persistent));
        Write(Create("/zookeeper/quota/q/zookeeper_stats"));
        var step = new RevertStep(Bytes.Of("/q/child"), 0, new EntryContent(null) { Acl = ZnodeAcl.Open });
        var revert = new RevertCommand(KeySpace.Znodes, [step]);

        Assert.Equal(KvErrorCode.PermissionDenied, Refusal(revert));
        Assert.IsType<DoneResult>(_machine.Run(AsRoot(revert)));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Any_history_can_be_read_and_reverted()
    {
        var reverted = 0;
        foreach (var seed in Enumerable.Range(0, 42).Where(seed => seed % 7 is 0 or 3 or 5))
        {
            var machine = ReadBackPropertyTests.RunHistory(seed, accepted: []);
            var reader = ChangeReader.Unrestricted(machine.View);
            var revisions = reader.Newest(EntryFilter.All).Select(change => change.Revision).ToList();
            Assert.Equal(
                revisions,
                reader.After(Math.Max(0, machine.View.CompactRevision), 3).Select(c => c.Revision).Reverse()
            );
            foreach (var filter in (EntryFilter[])[Keys, Znodes])
            {
                var target = reader.List(
                    filter,
                    revisions.Count > 0 ? revisions[revisions.Count / 2] : machine.View.Revision
                );
                var commands = PlanFor(machine, filter, target).Commands();
                var results = commands.Select(command => machine.Run(AsRoot(command))).ToList();
                if (
                    results.Exists(result =>
                        result
                            is RefusedResult
                            {
                                Code: KvErrorCode.Corrupt
                                    or KvErrorCode.NoSpace
                                    or KvErrorCode.QuotaExceeded
                                    or KvErrorCode.Suspended
                            }
                    )
                )
                {
                    continue;
                }

                Assert.All(results, result => Assert.IsType<DoneResult>(result));
                Assert.Empty(PlanFor(machine, filter, target).Differences);
                ReadBackPropertyTests.AssertReadsBack(machine);
                reverted += results.Count;
            }
        }

        Assert.InRange(reverted, 3, int.MaxValue);
    }

    private static ZnodeCreate Create(string path, CreateMode mode = CreateMode.Persistent) =>
        new(path, null, ZnodeAcl.Open, mode);

    private static RevertCommand AsRoot(RevertCommand command) =>
        command with
        {
            Caller = Caller.Member,
            Ids = [AclId.Super],
        };

    private static RevertPlan PlanFor(StateMachineHarness machine, EntryFilter filter, List<EntryState> target) =>
        new(filter.Space!.Value, target, ChangeReader.Unrestricted(machine.View).List(filter, machine.View.Revision));

    private RevertPlan Plan(EntryFilter filter, long revision) =>
        PlanFor(_machine, filter, ChangeReader.Unrestricted(_machine.View).List(filter, revision));

    private void Revert(RevertPlan plan) =>
        Assert.All(plan.Commands(), command => Assert.IsType<DoneResult>(_machine.Run(AsRoot(command))));

    private KvErrorCode Refusal(RevertCommand command) => Assert.IsType<RefusedResult>(_machine.Run(command)).Code;

    private void Write(params ZnodeOp[] ops) =>
        Assert.Equal(
            ZnodeError.None,
            ((ZnodeWriteResult)_machine.Run(new ZnodeWriteCommand(Session, [AclId.Super], [.. ops]))).Error
        );

    private IEnumerable<string> Contents(EntryFilter filter) =>
        ChangeReader
            .Unrestricted(_machine.View)
            .List(filter, _machine.View.Revision)
            .Select(entry => $"{Bytes.Text(entry.Name)}={Bytes.Text(entry.Content.Value ?? default)}")
            .Order(StringComparer.Ordinal);
}
