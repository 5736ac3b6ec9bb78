using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Injects Consul bugs by altering commands before they are applied. Also alters a result if the result alone would
/// reveal the bug.
/// </summary>
internal static class ConsulTampering
{
    /// <summary>Returns the command to apply instead of the original.</summary>
    public static KvCommand Command(FullSystemDefect defect, KvCommand command, KvView before) =>
        (defect, command) switch
        {
            (FullSystemDefect.EndedSessionKeepsLocks, SessionDestroyCommand c) => c with { Id = 0 },
            (FullSystemDefect.SessionForgetsChecks, SessionCreateCommand c) when MayBegin(before, c.Session) => c with
            {
                Session = c.Session with { NodeChecks = [], ServiceChecks = [] },
            },
            (FullSystemDefect.RenewalChangesNothing, SessionRenewCommand c) when Session(before, c.Id) is not null =>
                new SessionDestroyCommand(0) { Caller = c.Caller },
            (FullSystemDefect.LateProbeCounts, CheckStatusCommand c) => c with { Definition = 0 },
            (FullSystemDefect.LapsedRunnerCounts, ProbeCommand c) => c with
            {
                Runner = new CatalogView(before).Runners.FirstOrDefault(
                    r => r.Member == c.Runner.Member && r.Since > c.Runner.Since,
                    c.Runner
                ),
            },
            (FullSystemDefect.PassDoesNotExtend, CheckStatusCommand c) when IsStatusUnchanged(before, c) => c with
            {
                Definition = -1,
            },
            (FullSystemDefect.RegistrationForgetsStatus, CatalogRegisterCommand c) => c with { KeepsStatus = false },
            (FullSystemDefect.TransactionInParts, ConsulTxnCommand c)
                when c.Ops.Skip(1).Any(op => MustFail(before, op)) => new SequenceCommand([
                c with
                {
                    Ops = c.Ops[..1],
                },
                c with
                {
                    Ops = c.Ops[1..],
                },
            ])
            {
                Caller = c.Caller,
            },
            (_, ConsulTxnCommand c) => c with
            {
                Ops = [.. c.Ops.Select(op => Operation(defect, op, c.Ops.Length, before))],
            },
            _ => command,
        };

    private static ConsulKvOp Operation(FullSystemDefect defect, ConsulKvOp op, int ops, KvView before) =>
        (defect, op.Verb) switch
        {
            (FullSystemDefect.LockGivenInDelay, ConsulVerb.Lock)
                when Session(before, op.Session) is not null && HasLockDelay(before, op.Key) => op with
            {
                Verb = ConsulVerb.Set,
            },
            (FullSystemDefect.WriteTakesLock, ConsulVerb.Set)
                when new CatalogView(before).Key(op.Key) is { Session: not 0 and var holder } => op with
            {
                Verb = ConsulVerb.Unlock,
                Session = holder,
            },
            (FullSystemDefect.StaleWriteWins, ConsulVerb.Cas) => op with { Verb = ConsulVerb.Set },
            (FullSystemDefect.TransactionLosesFlags, _) when ops > 1 => op with { Flags = 0 },
            _ => op,
        };

    /// <summary>Returns the result that a correct store would give.</summary>
    public static KvResult Result(FullSystemDefect defect, KvCommand asked, KvView before, KvResult result) =>
        (defect, asked, result) switch
        {
            (FullSystemDefect.SessionForgetsChecks, SessionCreateCommand c, SessionResult r) => r with
            {
                Session = r.Session with { NodeChecks = c.Session.NodeChecks, ServiceChecks = c.Session.ServiceChecks },
            },
            (FullSystemDefect.RenewalChangesNothing, SessionRenewCommand c, DoneResult r)
                when Session(before, c.Id) is { } session => new SessionResult(session)
            {
                Revision = r.Revision,
                Term = r.Term,
            },
            (
                FullSystemDefect.TransactionInParts,
                _,
                SequenceResult { Results: [ConsulTxnResult first, ConsulTxnResult rest] }
            ) => rest with
            {
                Entries = first.Failures.Length + rest.Failures.Length > 0 ? [] : first.Entries.AddRange(rest.Entries),
                Failures = first.Failures.AddRange(rest.Failures.Select(f => f with { Op = f.Op + 1 })),
            },
            _ => result,
        };

    private static CatalogSession? Session(KvView view, long id) => new CatalogView(view).Session(id)?.Record;

    private static bool MayBegin(KvView view, CatalogSession session) =>
        session
            .NodeChecks.Concat(session.ServiceChecks)
            .All(id => new CatalogView(view).Check(session.Node, id) is { Record.Status: not CheckStatus.Critical });

    private static bool MustFail(KvView view, ConsulKvOp op) =>
        op.Verb is ConsulVerb.Lock or ConsulVerb.Unlock && Session(view, op.Session) is null;

    private static bool IsStatusUnchanged(KvView view, CheckStatusCommand c) =>
        new CatalogView(view).Check(c.Node, c.CheckId)?.Record is { } check
        && (check.Status, check.Output) == (c.Status, c.Output);

    private static bool HasLockDelay(KvView view, ReadOnlyMemory<byte> key) =>
        view.Range(
            new RangeOp(KeyRange.SingleKey((byte[])[(byte)'d', .. key.Span]) with { Space = KeySpace.Catalog })
        ).Count > 0;
}
