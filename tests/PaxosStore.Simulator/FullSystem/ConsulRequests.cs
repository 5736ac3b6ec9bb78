using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Converts steps to Consul requests, which use the same keys as the etcd requests.</summary>
internal static class ConsulRequests
{
    public static readonly string[] ServiceNames = ["web", "db"];

    // Names are case-insensitive.
    public static readonly string[] NodeNames = ["n1", "n1", "N1", "n2"];

    private static readonly string[] ServiceIds = ["web", "WEB", "db"];
    private static readonly string[] CheckIds = ["c1", "c1", "C1", "c2", "c3", CatalogCheck.NodeAlive];

    /// <summary>Returns the command for a step, or null if it is not a Consul step.</summary>
    public static KvCommand? Command(Step step, KvView view, SplitMix r) =>
        step.Kind switch
        {
            StepKind.ConsulTxn => new ConsulTxnCommand([
                .. Enumerable.Range(0, r.Below(2) == 0 ? 1 : r.Below(5)).Select(_ => Op(step, view, r)),
            ]),
            StepKind.BeginSession => new SessionCreateCommand(NewSession(step, view, r)),
            StepKind.RenewSession => new SessionRenewCommand(Session(view, r)),
            StepKind.EndSession => new SessionDestroyCommand(Session(view, r)),
            StepKind.SessionAsLease => AsLease(step, Session(view, r)),
            StepKind.Register => Register(step, r),
            StepKind.Deregister => new CatalogDeregisterCommand(
                Pick(r, NodeNames),
                r.Below(4) > 0 ? Pick(r, ServiceIds) : "",
                r.Below(2) > 0 ? Pick(r, CheckIds) : ""
            ),
            StepKind.TellStatus => Status(step, view, r),
            StepKind.Probe => Probe(step, view, r),
            StepKind.CatalogTxn => new CatalogTxnCommand([
                .. Enumerable.Range(0, 1 + r.Below(3)).Select(_ => AnyOp(step, view, r)),
            ]),
            StepKind.FireEvent => new FireEventCommand(
                new CatalogEvent($"e{r.Below(2)}", ReplyText.Bytes($"v{step.Id}"), "", Pick(r, ServiceNames), "")
            ),
            StepKind.ConsulSequence => new SequenceCommand([
                .. Enumerable.Range(0, 2 + r.Below(3)).Select(_ => Part(step, view, r)),
            ]),
            _ => null,
        };

    /// <summary>Returns one write of a pipeline.</summary>
    private static KvCommand Part(Step step, KvView view, SplitMix r)
    {
        StepKind[] kinds =
        [
            StepKind.ConsulTxn,
            StepKind.TellStatus,
            StepKind.TellStatus,
            StepKind.RenewSession,
            StepKind.EndSession,
            StepKind.Register,
            StepKind.Deregister,
        ];
        return Command(step with { Kind = Pick(r, kinds) }, view, r)!;
    }

    // Keys.

    private static ConsulKvOp Op(Step step, KvView view, SplitMix r)
    {
        ConsulVerb[] verbs =
        [
            ConsulVerb.Lock,
            ConsulVerb.Lock,
            ConsulVerb.Lock,
            ConsulVerb.Lock,
            ConsulVerb.Set,
            ConsulVerb.Set,
            ConsulVerb.Unlock,
            ConsulVerb.Cas,
        ];
        var verb = r.Below(3) > 0 ? Pick(r, verbs) : (ConsulVerb)r.Below(13);
        var isTree = verb is ConsulVerb.GetTree or ConsulVerb.DeleteTree;
        var key = Requests.Key(r.Below(r.Below(4) == 0 ? 12 : 3));
        var now = new CatalogView(view).Key(key);
        var session = now is { Session: not 0 } && r.Below(2) == 0 ? now.Session : Session(view, r);
        var value = r.Below(4) == 0 && now is not null ? now.Value!.Value : ReplyText.Bytes($"v{step.Id}.{r.Below(3)}");
        return new ConsulKvOp(
            verb,
            isTree ? key[..1] : key,
            value,
            Flags: (ulong)r.Below(2),
            Index: r.Below(6) == 0 ? r.Below(9) : now?.ModRevision ?? 0,
            session
        );
    }

    // Sessions.

    /// <summary>Returns a session ID, or occasionally 0 or the ID of an etcd lease.</summary>
    private static long Session(KvView view, SplitMix r)
    {
        long[] sessions = [.. new CatalogView(view).Sessions.Select(s => s.Record.Id)];
        if (sessions.Length == 0 || r.Below(12) == 0)
        {
            return r.Below(2) == 0 ? 0 : Requests.Lease(r.Below(Requests.MaxLeases));
        }

        return Pick(r, sessions);
    }

    private static CatalogSession NewSession(Step step, KvView view, SplitMix r)
    {
        var node = Pick(r, NodeNames);
        string[] checks =
        [
            .. new CatalogView(view)
                .ChecksOf(node)
                .Where(c => c.Record.Status != CheckStatus.Critical || r.Below(6) == 0)
                .Select(c => c.Record.Id),
        ];
        ImmutableArray<string> bound = [];
        if (checks.Length > 0 && r.Below(3) > 0)
        {
            bound = [Pick(r, checks)];
        }
        else if (r.Below(8) == 0)
        {
            bound = [Pick(r, CheckIds)];
        }

        ImmutableArray<string> nodeChecks = r.Below(2) == 0 ? [CatalogCheck.NodeAlive] : [];
        return new CatalogSession(
            0,
            $"s{step.Id}",
            node,
            Time(r, 4, 600),
            r.Below(3) == 0,
            "",
            Time(r, 4, 900),
            nodeChecks,
            bound
        );
    }

    /// <summary>Returns an etcd command that uses a session ID as a lease ID.</summary>
    private static KvCommand AsLease(Step step, long session) =>
        (step.Arg % 4) switch
        {
            0 => new LeaseRevokeCommand(session),
            1 => new LeaseKeepAliveCommand([session]),
            2 => new LeaseGrantCommand(session, 1),
            _ => new WriteCommand(new PutOp(Requests.Key(step.Key), default) { Lease = session }),
        };

    // Nodes, services and checks.

    private static CatalogRegisterCommand Register(Step step, SplitMix r)
    {
        var name = Pick(r, NodeNames);
        var node = new CatalogNode(
            name,
            "",
            $"10.0.0.{r.Below(2)}",
            Texts.Empty,
            Texts.Empty,
            IsImplied: r.Below(3) == 0
        );
        var service =
            r.Below(4) == 0
                ? null
                : new CatalogService(
                    name,
                    Pick(r, ServiceIds),
                    Pick(r, ServiceNames),
                    [$"v{r.Below(2)}"],
                    "",
                    r.Below(2),
                    Texts.Empty,
                    Texts.Empty,
                    1,
                    1,
                    false
                );
        var checks = Enumerable
            .Range(0, r.Below(3))
            .Select(_ => Check(step, name, r.Below(4) == 0 ? "" : service?.Id ?? Pick(r, ServiceIds), r));
        return new CatalogRegisterCommand(
            node,
            KeepsNode: r.Below(3) > 0,
            service,
            [.. checks],
            KeepsStatus: r.Below(2) == 0,
            ReplacesChecks: r.Below(3) == 0
        );
    }

    private static CatalogCheck Check(Step step, string node, string service, SplitMix r)
    {
        var status = r.Below(4) == 0 ? CheckStatus.Critical : (CheckStatus)r.Below(2);
        return new CatalogCheck(
            node,
            Pick(r, CheckIds),
            "check",
            service,
            "",
            status,
            "",
            r.Below(3) == 0 ? $"o{step.Id}" : "",
            CheckKind.Ttl,
            "",
            Time(r, 2, 500),
            Time(r, 2, 700)
        );
    }

    /// <summary>Returns a check status update from a client or a probe. A probe result may be stale.</summary>
    private static CheckStatusCommand Status(Step step, KvView view, SplitMix r)
    {
        Recorded<CatalogCheck>[] checks = [.. new CatalogView(view).Checks];
        var status = r.Below(4) == 0 ? CheckStatus.Critical : (CheckStatus)(r.Below(4) / 3);
        if (checks.Length == 0 || r.Below(10) == 0)
        {
            return new CheckStatusCommand(Pick(r, NodeNames), Pick(r, CheckIds), status, "", 0);
        }

        var check = Pick(r, checks);
        var probed = r.Below(2) == 0 ? 0 : check.ModRevision - (r.Below(3) == 0 ? 1 : 0);
        return new CheckStatusCommand(
            check.Record.Node,
            check.Record.Id,
            status,
            r.Below(3) == 0 ? $"o{step.Id}" : check.Record.Output,
            probed
        );
    }

    /// <summary>
    /// Returns a check runner's heartbeat or probe result, occasionally from an expired runner registration.
    /// </summary>
    private static CatalogCommand Probe(Step step, KvView view, SplitMix r)
    {
        CatalogRunner[] runners = [.. new CatalogView(view).Runners];
        if (runners.Length == 0 || r.Below(5) == 0)
        {
            return new RunnerAliveCommand((ulong)(1 + r.Below(3)), TimeSpan.FromMilliseconds(100 * (1 + r.Below(9))));
        }

        var runner = Pick(r, runners);
        var result = Status(step, view, r);
        if (result.Definition == 0)
        {
            result = result with
            {
                Definition = new CatalogView(view).Check(result.Node, result.CheckId)?.ModRevision ?? 0,
            };
        }

        return new ProbeCommand(
            r.Below(4) == 0 ? runner with { Since = runner.Since - 1 } : runner,
            (ProbeVerdict)r.Below(3),
            result
        );
    }

    private static ConsulOp AnyOp(Step step, KvView view, SplitMix r)
    {
        var catalog = new CatalogView(view);
        var drawn = Register(step, r);
        var verb = Pick(
            r,
            [
                ConsulVerb.Set,
                ConsulVerb.Set,
                ConsulVerb.Set,
                ConsulVerb.Cas,
                ConsulVerb.Get,
                ConsulVerb.Delete,
                ConsulVerb.DeleteCas,
            ]
        );
        return (r.Below(4), drawn) switch
        {
            (0, _) => Op(step, view, r),
            (1, { Service: { } service }) => new CatalogOp(
                verb,
                catalog.Service(service.Node, service.Id)?.ModRevision ?? 0,
                service
            ),
            (2, { Checks: [var check, ..] }) => new CatalogOp(
                verb,
                catalog.Check(check.Node, check.Id)?.ModRevision ?? 0,
                check
            ),
            _ => new CatalogOp(verb, catalog.Node(drawn.Node.Name)?.ModRevision ?? 0, drawn.Node),
        };
    }

    // Helpers.

    /// <summary>
    /// Returns a random duration, coarse enough that some deadlines coincide. One in <c>zeros</c> results is zero.
    /// </summary>
    private static TimeSpan Time(SplitMix r, int zeros, int maxMilliseconds) =>
        r.Below(zeros) == 0 ? TimeSpan.Zero : TimeSpan.FromMilliseconds(50 + (50 * r.Below(maxMilliseconds / 50)));

    private static T Pick<T>(SplitMix r, IReadOnlyList<T> choices) => choices[r.Below(choices.Count)];
}
