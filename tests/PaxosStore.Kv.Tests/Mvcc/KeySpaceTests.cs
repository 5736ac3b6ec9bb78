using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Tests the isolation of key spaces. The randomized tests cover the behavior that the key spaces share.
/// </summary>
public class KeySpaceTests
{
    private static readonly PutOp User = new(Bytes.Of("k"), Bytes.Of("user"));
    private static readonly PutOp Znode = new(Bytes.Of("k"), Bytes.Of("znode")) { Space = KeySpace.Znodes };
    private static readonly KeyRange Znodes = Bytes.AllKeys with { Space = KeySpace.Znodes };

    [Fact]
    public void Key_spaces_have_separate_keys_but_share_revisions()
    {
        var machine = new StateMachineHarness();
        machine.Run(new WriteCommand(User));
        machine.Run(new WriteCommand(Znode));
        Assert.Equal(["user"], machine.All().Kvs.Select(kv => Bytes.Text(kv.Value)));
        Assert.Equal(["znode"], machine.View.Range(new RangeOp(Znodes)).Kvs.Select(kv => Bytes.Text(kv.Value)));
        machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        Assert.Equal(
            (4L, 0L, 1L),
            (machine.View.Revision, machine.All().Count, machine.View.Range(new RangeOp(Znodes)).Count)
        );
        machine.Run(new CompactCommand(4));
        Assert.Throws<KvException>(() => machine.View.Range(new RangeOp(Znodes) { Revision = 3 }));
    }

    [Fact]
    public void Revoking_a_lease_deletes_its_keys_in_all_spaces_in_one_revision()
    {
        var machine = new StateMachineHarness();
        machine.Run(new LeaseGrantCommand(5, 10));
        machine.Run(new WriteCommand(new TxnOp([], [User with { Lease = 5 }, Znode with { Lease = 5 }], [])));
        Assert.Equal(["k"], machine.View.Lease(5)!.Keys.Select(Bytes.Text));
        Assert.Equal(2, ((LeaseRevokeResult)machine.Run(new LeaseRevokeCommand(5))).DeletedKeys);
        Assert.Equal((3L, 0L), (machine.View.Revision, machine.View.DataBytes));
    }

    [Fact]
    public void A_permission_applies_to_only_one_key_space()
    {
        var machine = new StateMachineHarness();
        KvCommand[] setup =
        [
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", true),
            new UserAddCommand("ann", null),
            new RoleAddCommand("r"),
            new RoleGrantCommand("r", new Permission(Access.ReadWrite, Bytes.AllKeys)),
            new UserRoleCommand("ann", "r", true),
            new AuthSwitchCommand(true),
        ];
        foreach (var command in setup)
        {
            Assert.IsType<DoneResult>(machine.Run(command));
        }

        Caller Ann() => new("ann", machine.View.Auth.Revision);
        Assert.Equal(
            (KvErrorCode.None, KvErrorCode.PermissionDenied),
            (machine.View.Check(Ann(), User), machine.View.Check(Ann(), Znode))
        );
        machine.Run(new RoleGrantCommand("r", new Permission(Access.Write, Znodes)) { Caller = Caller.Member });
        Assert.Equal(
            (KvErrorCode.None, KvErrorCode.None),
            (machine.View.Check(Ann(), User), machine.View.Check(Ann(), Znode))
        );
        Assert.Equal(KvErrorCode.PermissionDenied, machine.View.Check(Ann(), new RangeOp(Znodes)));
    }
}
