using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Small forms of the inputs with which one client could stop all members. The allocation meter checks each batch.
/// </summary>
public class NeighbourTests
{
    private static readonly ImmutableArray<AclEntry> LongAcl =
    [
        .. ZnodeAcl.Open,
        .. Enumerable.Range(1, 600).Select(i => new AclEntry((ZnodeRights)(32 * i), new AclId("x509", "="))),
    ];

    private readonly StateMachineHarness _machine = new();

    [Fact]
    public void The_end_of_a_session_decodes_no_acl()
    {
        var session = ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, new byte[32], 10_000))).Session;
        for (var i = 0; i < 100; i++)
        {
            string[] parents = [$"/p{i}", $"/zookeeper/quota/p{i}"];
            var creates = parents.Select(path => Create(path, LongAcl));
            var child = Create($"/p{i}/e", ZnodeAcl.Open) with { Mode = CreateMode.Ephemeral };
            var result = _machine.Run(new ZnodeWriteCommand(session, [], [.. creates, child]));
            Assert.Equal(ZnodeError.None, Assert.IsType<ZnodeWriteResult>(result).Error);
        }

        _machine.Tick(11);

        Assert.Null(new ZnodeTree(_machine.View).Find("/p99/e"));

        static ZnodeCreate Create(string path, ImmutableArray<AclEntry> acl) =>
            new(path, null, acl, CreateMode.Persistent);
    }

    [Fact]
    public void The_users_of_a_role_share_its_permissions()
    {
        EnableAuth();
        Run(new RoleAddCommand("hosts"));
        for (var i = 0; i < 500; i++)
        {
            Run(new RoleGrantCommand("hosts", new Permission(Access.ReadWrite, KeyRange.Prefix(Bytes.Of($"/{i}/")))));
        }

        for (var i = 0; i < 20; i++)
        {
            Run(new UserAddCommand($"host{i}", null), new UserRoleCommand($"host{i}", "hosts", Grant: true));
            var put = new WriteCommand(new PutOp(Bytes.Of("/0/seen"), default));
            Assert.IsType<WriteResult>(
                _machine.Run(put with { Caller = new($"host{i}", _machine.View.Auth.Revision) })
            );
        }
    }

    [Fact]
    public void The_merged_roles_of_a_user_follow_each_change_of_a_role_or_of_the_user()
    {
        EnableAuth();
        Run(new UserAddCommand("ann", null));
        foreach (var letter in "abcdefghijkl")
        {
            var permission = new Permission(Access.Read, KeyRange.Prefix(Bytes.Of($"{letter}")));
            Run(new RoleAddCommand($"{letter}"), new RoleGrantCommand($"{letter}", permission));
            Run(new UserRoleCommand("ann", $"{letter}", Grant: true));
        }

        Assert.Equal((true, false), (MayRead("a", "m"), MayRead("a", "n")));
        Run(new RoleRevokeCommand("l", KeyRange.Prefix(Bytes.Of("l"))));
        Assert.Equal((true, false), (MayRead("a", "l"), MayRead("a", "m")));
        Run(new UserRoleCommand("ann", "k", Grant: false));
        Assert.Equal((true, false), (MayRead("a", "k"), MayRead("a", "l")));

        bool MayRead(string start, string end) =>
            _machine.View.Auth.Check(
                new Caller("ann", _machine.View.Auth.Revision),
                Access.Read,
                Bytes.Range(start, end)
            ) == KvErrorCode.None;
    }

    [Fact]
    public void Expiries_of_a_check_add_no_bytes_to_a_full_store()
    {
        _machine.Configure(quotaBytes: 1 << 20, Retention.Default);
        var check = new CatalogCheck("a", "c", "c") { Status = CheckStatus.Passing, Ttl = TimeSpan.FromSeconds(1) };
        Run(ExtremeCommandTests.RegisterNode with { Checks = [check] });
        var session = new CatalogSession(0, new string('s', 20_000), "a", default, false, "", default, [], []);
        while (_machine.Run(new SessionCreateCommand(session)) is SessionResult) { }

        _machine.Configure(quotaBytes: 1 << 19, Retention.Default);
        var before = _machine.View.Charged;
        for (var i = 0; i < 10; i++)
        {
            _machine.Tick(2);
            Assert.Equal(CheckStatus.Critical, new CatalogView(_machine.View).Check("a", "c")!.Record.Status);
            Run(new CheckStatusCommand("a", "c", CheckStatus.Passing, "", 0));
        }

        Assert.Equal(before, _machine.View.Charged);
    }

    [Fact]
    public void The_end_of_a_large_session_is_one_revision_and_leaves_the_right_usage_of_a_quota()
    {
        const string stats = "/zookeeper/quota/q/zookeeper_stats";
        var session = ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, new byte[32], 10_000))).Session;
        string[] parents = ["/q", "/zookeeper/quota/q", "/zookeeper/quota/q/zookeeper_limits", stats];
        ZnodeOp[] creates =
        [
            .. parents.Select(path => new ZnodeCreate(path, null, ZnodeAcl.Open, CreateMode.Persistent)),
            .. Enumerable.Repeat(
                new ZnodeCreate("/q/e", new byte[3], ZnodeAcl.Open, CreateMode.EphemeralSequential),
                1_000
            ),
        ];
        var revision = _machine.Run(new ZnodeWriteCommand(session, [], [.. creates])).Revision;

        _machine.Tick(11);

        var tree = new ZnodeTree(_machine.View);
        Assert.Equal((revision + 1, 0), (tree.Revision, tree.Find("/q")!.Stat.NumChildren));
        Assert.Equal("count=1,bytes=0", Bytes.Text(tree.Find(stats)!.Data!.Value));
        Assert.Equal(2_000, ZnodeEvent.After(revision, _machine.View).Count);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void One_caller_cannot_take_all_sessions_and_gets_its_part_back_when_they_end()
    {
        _machine.Configure(quotaBytes: 32 << 20, Retention.Default);
        var opened = Enumerable.Range(1, 10_000).TakeWhile(i => Open("ann", i) is ZnodeConnectResult).Count();

        Assert.Equal(2_731, opened);
        Assert.IsType<ZnodeConnectResult>(Open("bob", 10_000));

        var view = Bytes.Restore(Bytes.Snapshot(_machine.View)).View;
        Run(
            new ZnodeCloseCommand(ZnodeSession.Find(view, 1)!.Value),
            new ZnodeCloseCommand(ZnodeSession.Find(view, 2)!.Value)
        );
        Assert.IsType<ZnodeConnectResult>(Open("ann", 10_001));

        KvResult Open(string owner, long id) =>
            _machine.Run(new ZnodeConnectCommand(id, default, 10_000) { Owner = owner });
    }

    [Fact]
    public void A_change_outdates_only_the_user_whose_password_it_changes()
    {
        EnableAuth();
        Run(new UserAddCommand("ann", "x"), new UserAddCommand("bob", "x"));
        var seen = _machine.View.Auth.Revision;

        Run(new RoleAddCommand("r"), new UserRoleCommand("ann", "r", Grant: true), new UserPasswordCommand("bob", "y"));

        Assert.All([_machine.View, Bytes.Restore(Bytes.Snapshot(_machine.View)).View], view =>
        {
            Assert.Equal(KvErrorCode.None, view.Auth.CheckUser(new Caller("ann", seen)));
            Assert.Equal(KvErrorCode.AuthOldRevision, view.Auth.CheckUser(new Caller("bob", seen)));
        });
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_user_who_signs_in_without_end_loses_only_its_own_tokens()
    {
        _machine.Configure(quotaBytes: 32 << 20, Retention.Default);
        EnableAuth();
        Run(new UserAddCommand("ann", "x"), new UserAddCommand("mallory", "x"));
        var seen = _machine.View.Auth.Revision;

        Run(new AuthenticateCommand("ann", seen, "ann", TtlSeconds: 10));
        Run([.. Enumerable.Range(0, 10_000).Select(i => new AuthenticateCommand("mallory", seen, $"{i}", 300))]);

        Assert.NotNull(_machine.View.Auth.Token("ann", default));
        Assert.Null(_machine.View.Auth.Token("0", default));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void An_address_that_registers_without_end_loses_only_its_own_results()
    {
        _machine.Configure(quotaBytes: 32 << 20, Retention.Default);
        for (var id = 1; id < 10_000; id++)
        {
            var origin = new Author(ChangeSource.Etcd, address: id == 1 ? "10.0.0.1" : "10.0.0.2");
            Assert.IsType<DoneResult>(_machine.Run(new RegisterClientCommand(id) { Origin = origin }));
        }

        var put = new PutOp(Bytes.Of("k"), default);
        Assert.IsType<WriteResult>(_machine.Run(new NumberedWriteCommand(1, 1, 1, put)));
        Assert.IsType<RefusedResult>(_machine.Run(new NumberedWriteCommand(2, 1, 1, put)));
    }

    [Fact]
    public void Other_writes_cannot_defer_a_renewal_and_an_address_has_its_own_share()
    {
        var large = new WriteCommand(new PutOp(Bytes.Of("large"), new byte[5 << 20]));
        var renewal = new LeaseKeepAliveCommand([1]);

        var applied = _machine.RunBatch([
            .. "112345".Select(host => large with { Origin = new Author(ChangeSource.Etcd, address: $"{host}") }),
            renewal with
            {
                Origin = new Author(ChangeSource.Etcd, address: "1"),
            },
        ]);

        Assert.Equal([false, true, false, false, false, true, false], applied.Select(command => command.IsDeferred));
    }

    [Fact]
    public void The_IDs_that_clients_choose_have_a_seeded_hash()
    {
        // The default hash of all these numbers is 0.
        var hashes = Enumerable.Range(0, 1_000).Select(i => IdEquality.Instance.GetHashCode(i * 0x1_0000_0001L));

        Assert.InRange(hashes.Distinct().Count(), 990, 1_000);
    }

    private void EnableAuth() =>
        Run(
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(true)
        );

    private void Run(params KvCommand[] commands)
    {
        foreach (var command in commands)
        {
            Assert.IsType<DoneResult>(_machine.Run(command with { Caller = Caller.Member }));
        }
    }
}
