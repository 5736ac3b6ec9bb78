using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Tests;

/// <summary>Checks each operation for a user that may read under r/, write under w/ and do both under b/.</summary>
public class AuthorizationTests
{
    private static readonly Caller Ann = new("ann", long.MaxValue);

    private readonly StateMachineHarness _machine = new();

    public AuthorizationTests()
    {
        ApplyAsNode(
            new UserAddCommand("root", "h"),
            new UserRoleCommand("root", "root", true),
            new UserAddCommand("ann", "h"),
            new RoleAddCommand("hers"),
            new RoleAddCommand("other")
        );
        ApplyAsNode(new UserRoleCommand("ann", "hers", true));
        foreach (var (access, start) in new[] { (Access.Read, "r"), (Access.Write, "w"), (Access.ReadWrite, "b") })
        {
            ApplyAsNode(new RoleGrantCommand("hers", new Permission(access, PrefixRange(start))));
        }

        ApplyAsNode(
            new LeaseGrantCommand(1, 600),
            new LeaseGrantCommand(2, 600),
            new WriteCommand(Put("b/k") with { Lease = 1 }),
            new WriteCommand(Put("r/k") with { Lease = 2 })
        );
        ApplyAsNode(new AuthSwitchCommand(Enable: true));
    }

    [Theory]
    [InlineData("r", true, false, false)]
    [InlineData("w", false, true, false)]
    [InlineData("b", true, true, true)]
    [InlineData("x", false, false, false)]
    public void A_write_that_returns_or_reuses_existing_data_also_requires_read_access(
        string prefix,
        bool reads,
        bool writes,
        bool both
    )
    {
        var key = KeyRange.SingleKey(Bytes.Of(prefix + "/k"));
        var put = Put(prefix + "/k");
        Assert.Equal(reads, IsAllowed(new RangeOp(key)));
        Assert.Equal(writes, IsAllowed(put));
        Assert.Equal(both, IsAllowed(put with { PreviousKv = true }));
        Assert.Equal(both, IsAllowed(put with { IgnoreValue = true }));
        Assert.Equal(both, IsAllowed(put with { IgnoreLease = true }));
        Assert.Equal(writes, IsAllowed(new DeleteRangeOp(key)));
        Assert.Equal(both, IsAllowed(new DeleteRangeOp(key) { PreviousKvs = true }));
    }

    /// <summary>
    /// Revoking a lease deletes its keys, so the caller needs write access to them. A missing lease has no keys.
    /// </summary>
    [Fact]
    public void Attaching_a_key_to_a_lease_requires_write_access_to_all_its_keys()
    {
        Assert.True(IsAllowed(Put("w/n") with { Lease = 1 }));
        Assert.False(IsAllowed(Put("w/n") with { Lease = 2 }));
        Assert.False(IsAllowed(Put("r/n") with { Lease = 1 }));
        Assert.True(IsAllowed(Put("w/n") with { Lease = 3 }));
    }

    [Fact]
    public void One_forbidden_key_among_the_many_of_a_lease_denies_it()
    {
        var keys = Enumerable.Range(0, 100).Select(number => $"{"bw"[number % 2]}/{number}");
        ApplyAsNode([.. keys.Select(key => new WriteCommand(Put(key) with { Lease = 1 }))]);
        Assert.True(IsAllowed(Put("w/n") with { Lease = 1 }));

        ApplyAsNode(new WriteCommand(Put("c") with { Lease = 1 }));
        Assert.False(IsAllowed(Put("w/n") with { Lease = 1 }));
    }

    /// <summary>
    /// One forbidden operation in any position rejects the whole transaction, even if its branch does not run.
    /// </summary>
    [Fact]
    public void Every_part_of_a_transaction_is_authorized()
    {
        KvOp allowed = new RangeOp(KeyRange.SingleKey(Bytes.Of("b/k")));
        foreach (var (prefix, expected) in new[] { ("b", true), ("r", true), ("w", false), ("x", false) })
        {
            KvOp read = new RangeOp(KeyRange.SingleKey(Bytes.Of(prefix + "/k")));
            var compared = new Comparison(
                KeyRange.SingleKey(Bytes.Of(prefix + "/k")),
                CompareTarget.Version,
                CompareResult.Equal,
                0,
                default
            );
            var harmless = compared with { Range = KeyRange.SingleKey(Bytes.Of("b/k")) };
            Assert.Equal(expected, IsAllowed(new TxnOp([harmless, compared], [], [])));
            Assert.Equal(expected, IsAllowed(new TxnOp([compared, harmless], [allowed], [allowed])));
            Assert.Equal(expected, IsAllowed(new TxnOp([], [allowed, read], [allowed])));
            Assert.Equal(expected, IsAllowed(new TxnOp([], [read, allowed], [])));
            Assert.Equal(expected, IsAllowed(new TxnOp([], [allowed], [allowed, read])));
            Assert.Equal(
                expected,
                IsAllowed(new TxnOp([], [], [new TxnOp([], [allowed], [new TxnOp([compared], [], [])])]))
            );
            Assert.Equal(expected, IsAllowed(new TxnOp([], [new TxnOp([], [], [read])], [allowed])));
        }

        Assert.True(IsAllowed(new TxnOp(default, default, default)));
        Assert.Equal(KvErrorCode.UserEmpty, _machine.View.Check(null, new TxnOp([], [], [])));
    }

    [Fact]
    public void Only_root_can_read_other_users_and_their_roles()
    {
        var auth = _machine.View.Auth;
        foreach (
            var (caller, own, other) in new (Caller?, KvErrorCode, KvErrorCode)[]
            {
                (Ann, KvErrorCode.None, KvErrorCode.PermissionDenied),
                (new Caller("root", long.MaxValue), KvErrorCode.None, KvErrorCode.None),
                (Caller.Member, KvErrorCode.None, KvErrorCode.None),
                (null, KvErrorCode.UserEmpty, KvErrorCode.UserEmpty),
                (new Caller("ann", 0), KvErrorCode.AuthOldRevision, KvErrorCode.AuthOldRevision),
            }
        )
        {
            Assert.Equal((own, other), (auth.CheckUserGet(caller, "ann"), auth.CheckUserGet(caller, "root")));
            Assert.Equal((own, other), (auth.CheckRoleGet(caller, "hers"), auth.CheckRoleGet(caller, "other")));
        }

        ApplyAsNode(new AuthSwitchCommand(Enable: false));
        auth = _machine.View.Auth;
        Assert.Equal(
            (KvErrorCode.None, KvErrorCode.None),
            (auth.CheckUserGet(null, "root"), auth.CheckRoleGet(null, "other"))
        );
    }

    /// <summary>As in etcd, both ends of a reversed range must lie within one granted range.</summary>
    [Theory]
    [InlineData("b5", "b3", true)]
    [InlineData("b3", "b3", true)]
    [InlineData("b8", "b3", false)]
    [InlineData("b9", "b3", false)]
    [InlineData("b5", "b/", false)]
    [InlineData("x5", "x3", false)]
    [InlineData("y5", "y3", true)]
    [InlineData("z", "y3", true)]
    public void A_reversed_range_requires_both_ends_within_one_granted_range(string start, string end, bool allowed)
    {
        foreach (
            var range in new[] { Bytes.Range("b1", "b8"), new KeyRange(Bytes.Of("y"), ReadOnlyMemory<byte>.Empty) }
        )
        {
            ApplyAsNode(new RoleGrantCommand("hers", new Permission(Access.Read, range)));
        }

        Assert.Equal(allowed, IsAllowed(new RangeOp(Bytes.Range(start, end))));
    }

    [Fact]
    public void Tokens_expire_in_deadline_order_with_a_limit_per_batch()
    {
        var auth = _machine.View.Auth;
        for (var i = 1; i <= Costs.MaxTokenExpiriesPerBatch + 5; i++)
        {
            Assert.Equal(
                KvErrorCode.None,
                new AuthenticateCommand("ann", auth.Revision, $"t{i}", 300).Change(ref auth, TimeSpan.FromSeconds(i))
            );
        }

        Assert.Same(auth, auth.Expire(TimeSpan.FromSeconds(300)));
        var without = auth.Expire(TimeSpan.FromSeconds(303));
        Assert.Null(without.Token("t3", default));
        Assert.NotNull(without.Token("t4", default));
        Assert.Equal(Costs.MaxTokenExpiriesPerBatch + 2, without.Tokens.Count);

        without = auth.Expire(TimeSpan.MaxValue);
        Assert.Equal(5, without.Tokens.Count);
        Assert.NotNull(without.Token($"t{Costs.MaxTokenExpiriesPerBatch + 1}", default));
        Assert.Equal(0, without.Expire(TimeSpan.MaxValue).Tokens.Count);
    }

    private static KeyRange PrefixRange(string start) => Bytes.Range(start + "/", start + "0");

    private static PutOp Put(string key) => new(Bytes.Of(key), Bytes.Of("v"));

    private bool IsAllowed(KvOp op)
    {
        var code = _machine.View.Check(Ann, op);
        Assert.Contains(code, new[] { KvErrorCode.None, KvErrorCode.PermissionDenied });
        return code == KvErrorCode.None;
    }

    private void ApplyAsNode(params KvCommand[] commands)
    {
        foreach (var command in commands)
        {
            Assert.IsNotType<RefusedResult>(_machine.Run(command with { Caller = Caller.Member }));
        }
    }
}
