using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Simulator.FullSystem;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Simulator.Tests;

/// <summary>Tests each check of the checker with an invalid history, and verifies that valid histories pass.</summary>
public class HistoryCheckerTests
{
    private static readonly RangeOp Key = new(KeyRange.SingleKey("a1"u8.ToArray()));

    private readonly ModelBench _bench = new();

    [Fact]
    public void A_valid_history_passes()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        var result = _bench.Apply(put);
        _bench.Checker.OnAnswered(put, ReplyText.Of(result), result.Revision);
        _bench.Checker.OnReadAnswered(
            ModelBench.Read(Key, floorSlot: put.Slot),
            _bench.View.AppliedSlot,
            ReplyText.Of(_bench.View.Range(Key)),
            -1,
            fresh: true
        );

        Assert.Equal((put.Slot, result.Revision), (_bench.Checker.KnownSlot, _bench.Checker.KnownRevision));
    }

    [Fact]
    public void Detects_an_acknowledged_write_missing_from_the_log()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));

        Fails("acknowledged before it is in the log", () => _bench.Checker.OnAnswered(put, "put at 2 in 1", 2));
    }

    [Fact]
    public void Detects_a_write_response_with_the_wrong_revision()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        _bench.Apply(put);

        Fails("reply differs from the log", () => _bench.Checker.OnAnswered(put, "put at 3 in 1", 3));
    }

    [Fact]
    public void Detects_a_request_applied_twice()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        _bench.Apply(put);

        Fails("applied twice", () => _bench.Apply(put));
    }

    [Fact]
    public void Detects_a_retry_treated_as_a_new_request()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        var bytes = _bench.Encode(put.Command!, put);
        _bench.Again(bytes, bytes);

        Fails("applied twice", () => _bench.Again(bytes, bytes, applied => applied with { Repeat = false }));
    }

    [Fact]
    public void Detects_a_request_applied_after_it_was_denied()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        HistoryChecker.OnDenied(put);

        Fails("happened though denied", () => _bench.Apply(put));
    }

    [Fact]
    public void Detects_a_request_denied_after_it_was_applied()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        _bench.Apply(put);

        Fails("happened though denied", () => HistoryChecker.OnDenied(put));
    }

    [Fact]
    public void Detects_a_write_that_violates_real_time_order()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"), floorSlot: 5);
        var result = _bench.Apply(put);

        Fails("write before its past", () => _bench.Checker.OnAnswered(put, ReplyText.Of(result), result.Revision));
    }

    [Fact]
    public void Detects_a_decreasing_revision()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"), floorRevision: 9);
        var result = _bench.Apply(put);

        Fails("revision goes back", () => _bench.Checker.OnAnswered(put, ReplyText.Of(result), result.Revision));
    }

    [Fact]
    public void Detects_a_stale_read()
    {
        _bench.Apply(ModelBench.Put("a1", "one"));
        var slot = _bench.View.AppliedSlot;
        var read = ModelBench.Read(Key, floorSlot: slot + 1);

        Fails("stale read", () =>
            _bench.Checker.OnReadAnswered(read, slot, ReplyText.Of(_bench.View.Range(Key)), -1, fresh: true)
        );
        _bench.Checker.OnReadAnswered(read, slot, ReplyText.Of(_bench.View.Range(Key)), -1, fresh: false);
    }

    [Fact]
    public void Detects_a_read_of_a_state_that_never_existed() => Fails("read differs from the log", () =>
        {
            _bench.Apply(ModelBench.Put("a1", "one"));
            _bench.Checker.OnReadAnswered(
                ModelBench.Read(Key),
                _bench.View.AppliedSlot,
                ReplyText.Range(["a1=two@2/2v1"], false, 1),
                -1,
                fresh: true
            );
        });

    [Fact]
    public void Detects_a_store_that_applies_a_different_command()
    {
        var put = ModelBench.Write(ModelBench.Put("a1", "one"));
        var logged = _bench.Encode(put.Command!, put);
        var other = CommandCodec.Encode(
            7,
            2,
            2,
            new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey("a1"u8.ToArray())))
        );

        Fails("reply differs from the log", () => _bench.Again(logged, other));
    }

    // Leases.

    [Fact]
    public void Detects_a_lease_that_expires_early()
    {
        _bench.Apply(new LeaseGrantCommand(1, 10));

        Fails("lease ended early", () => _bench.Nothing(storesTime: TimeSpan.FromSeconds(10)));
    }

    [Fact]
    public void Detects_a_lease_that_expires_late()
    {
        _bench.Apply(new LeaseGrantCommand(1, 10));
        _bench.Pass(TimeSpan.FromSeconds(10));

        Fails("lease outlives its time", () => _bench.Nothing(storesTime: TimeSpan.FromSeconds(9)));
    }

    [Fact]
    public void Detects_a_lease_that_expires_before_its_acknowledged_TTL()
    {
        var keep = ModelBench.Write(new LeaseKeepAliveCommand([1]));
        _bench.Apply(new LeaseGrantCommand(1, 10));
        var result = _bench.Apply(keep);
        _bench.Checker.OnAnswered(keep, ReplyText.Of(result), result.Revision);
        _bench.Pass(TimeSpan.FromSeconds(10));
        _bench.Nothing(storesTime: TimeSpan.FromSeconds(10));

        Assert.Empty(_bench.View.LeaseIds());
    }

    /// <summary>The new lease does not inherit the deadline of the revoked lease.</summary>
    [Fact]
    public void A_lease_ID_reused_in_the_same_slot_does_not_inherit_the_old_deadline()
    {
        var grant = ModelBench.Write(new LeaseGrantCommand(1, 10));
        var keep = ModelBench.Write(new LeaseKeepAliveCommand([1]));
        var keepLate = ModelBench.Write(new LeaseKeepAliveCommand([1]));
        Answered(grant, _bench.Apply(grant));
        Answered(keep, _bench.Apply(keep));
        var late = _bench.Apply(keepLate);
        var again = ModelBench.Write(new LeaseGrantCommand(1, 2));
        var results = _bench.Together(ModelBench.Write(new LeaseRevokeCommand(1)), again);
        Answered(again, results[1]);
        Answered(keepLate, late);
        _bench.Pass(TimeSpan.FromSeconds(2));
        _bench.Nothing(storesTime: TimeSpan.FromSeconds(2));

        Assert.Empty(_bench.View.LeaseIds());
    }

    [Fact]
    public void A_regranted_lease_is_checked_against_its_own_deadline()
    {
        var again = ModelBench.Write(new LeaseGrantCommand(1, 10));
        _bench.Apply(new LeaseGrantCommand(1, 2));
        var results = _bench.Together(ModelBench.Write(new LeaseRevokeCommand(1)), again);
        Answered(again, results[1]);

        Fails("lease ended early", () => _bench.Nothing(storesTime: TimeSpan.FromSeconds(10)));
    }

    private void Answered(Call call, KvResult result) =>
        _bench.Checker.OnAnswered(call, ReplyText.Of(result), result.Revision);

    // Consul's API.

    [Fact]
    public void Detects_a_wrong_service_in_the_catalog() => Fails("catalog differs from the log", () =>
        {
            Registered(Service(port: 80), Service(port: 81));
            while (_bench.View.AppliedSlot < 8)
            {
                _bench.Nothing(TimeSpan.Zero);
            }
        });

    [Fact]
    public void Detects_a_check_with_the_wrong_deadline() =>
        Fails("next deadline differs from the log", () => Registered(Service(ttl: 5), Service(ttl: 6)));

    private void Registered(CatalogRegisterCommand logged, CatalogRegisterCommand applied) =>
        _bench.Again(_bench.Encode(logged, ModelBench.Write(logged)), CommandCodec.Encode(7, 2, 2, applied));

    private static CatalogRegisterCommand Service(int port = 80, int ttl = 5) =>
        new(
            new CatalogNode("n1", "", "10.0.0.1", Texts.Empty, Texts.Empty, IsImplied: false),
            KeepsNode: false,
            new CatalogService("n1", "web", "web", [], "", port, Texts.Empty, Texts.Empty, 1, 1, false),
            [
                new CatalogCheck(
                    "n1",
                    "c",
                    "",
                    "web",
                    "web",
                    CheckStatus.Passing,
                    "",
                    "",
                    CheckKind.Ttl,
                    "",
                    TimeSpan.FromSeconds(ttl),
                    TimeSpan.Zero
                ),
            ],
            KeepsStatus: false,
            ReplacesChecks: false
        );

    // Users and roles.

    [Fact]
    public void Detects_an_unauthorized_write()
    {
        var put = Forbidden();
        var allowed = CommandCodec.Encode(7, 100, 1, put.Command! with { Caller = Caller.Member });

        Fails("permission", () => _bench.Again(_bench.Encode(put.Command!, put), allowed));
    }

    [Fact]
    public void Detects_a_rejected_authorized_write()
    {
        Forbidden();
        var put = ModelBench.Write(
            ModelBench.Put("b1", "x") with
            {
                Caller = new Caller("ann", _bench.View.Auth.Revision),
            }
        );

        Fails("permission", () => _bench.Apply(put, a => a with { Result = new RefusedResult(
                        KvErrorCode.PermissionDenied
                    )
                    {
                        Revision = a.Result.Revision,
                        Term = a.Result.Term,
                    } }));
    }

    [Fact]
    public void Detects_an_unauthorized_read()
    {
        var caller = Forbidden().Caller;

        Fails("permission", () =>
            _bench.Checker.OnReadAnswered(
                ModelBench.Read(Key, caller),
                _bench.View.AppliedSlot,
                ReplyText.Of(_bench.View.Range(Key)),
                -1,
                fresh: true
            )
        );
        _bench.Checker.OnReadAnswered(
            ModelBench.Read(Key, caller),
            _bench.View.AppliedSlot,
            ReplyText.Refused(KvErrorCode.PermissionDenied),
            -1,
            fresh: true
        );
    }

    /// <summary>
    /// Enables authentication, grants ann access to the prefix "b", and returns a write by ann outside that prefix.
    /// </summary>
    private Call Forbidden()
    {
        _bench.Apply(ModelBench.Put("a1", "secret"));
        KvCommand[] setup =
        [
            new UserAddCommand("root", "hash"),
            new UserRoleCommand("root", "root", Grant: true),
            new UserAddCommand("ann", "hash"),
            new RoleAddCommand("writer"),
            new RoleGrantCommand("writer", new Permission(Access.ReadWrite, ModelBench.Prefix("b"))),
            new UserRoleCommand("ann", "writer", Grant: true),
            new AuthSwitchCommand(true),
        ];
        foreach (var command in setup)
        {
            Assert.IsType<DoneResult>(_bench.Apply(command));
        }

        return ModelBench.Write(
            ModelBench.Put("a1", "two") with
            {
                Caller = new Caller("ann", _bench.View.Auth.Revision),
            }
        );
    }

    private static void Fails(string invariant, Action act) =>
        Assert.Equal(invariant, Assert.Throws<ViolationException>(act).Invariant);
}
