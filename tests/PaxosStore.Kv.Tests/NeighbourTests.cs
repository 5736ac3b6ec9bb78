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

    [Theory]
    [InlineData("/p{0}")]
    [InlineData("/zookeeper/quota/p{0}")]
    public void The_end_of_a_session_decodes_no_acl(string withLongAcl)
    {
        var session = ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, new byte[32], 10_000))).Session;
        for (var i = 0; i < 100; i++)
        {
            string[] parents = [$"/p{i}", $"/zookeeper/quota/p{i}"];
            var longPath = string.Format(null, withLongAcl, i);
            var creates = parents.Select(path => Create(path, path == longPath ? LongAcl : ZnodeAcl.Open));
            var child = Create($"/p{i}/e", ZnodeAcl.Open) with { Mode = CreateMode.Ephemeral };
            var result = _machine.Run(new ZnodeWriteCommand(session, [], [.. creates, child]));
            Assert.Equal(ZnodeError.None, Assert.IsType<ZnodeWriteResult>(result).Error);
        }

        var before = GC.GetAllocatedBytesForCurrentThread();
        _machine.Tick(11);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100 * 8_000);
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
            Assert.IsType<WriteResult>(_machine.Run(put with { Caller = new($"host{i}", _machine.View.Auth.Revision) }));
        }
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
