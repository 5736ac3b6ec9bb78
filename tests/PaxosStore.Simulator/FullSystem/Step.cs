using PaxosStore.Consensus;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Kinds of steps.</summary>
internal enum StepKind
{
    Put,
    PutLeased,
    Delete,
    DeleteRange,
    Get,
    StaleGet,
    ReadTxn,
    Txn,
    Compact,
    Grant,
    KeepAlive,
    Revoke,
    Watch,
    EndWatch,
    AuthOn,
    AuthOff,
    AuthSetup,
    Permit,
    Forbid,
    GiveRole,
    TakeRole,
    Password,
    SignIn,
    Sequence,
    ConsulTxn,
    BeginSession,
    RenewSession,
    EndSession,
    SessionAsLease,
    Register,
    Deregister,
    TellStatus,
    Probe,
    CatalogTxn,
    ConsulSequence,
    FireEvent,
    ZnodeWrite,
    ZnodeMulti,
    ZnodeSequence,
    ZnodeConnect,
    ZnodeResume,
    ZnodeRenew,
    ZnodeClose,
    EraseHistory,
    DeleteAll,
    CompactAll,
}

/// <summary>
/// One step of a client. Plans list the steps, so that the shrinker can leave them out and a plan file can store them.
/// </summary>
/// <param name="Id">Unique in the plan. Makes values unique, and seeds the details that the step leaves open.</param>
/// <param name="Client">Index of the client.</param>
/// <param name="Think">Pause after the client's last step, in microseconds.</param>
/// <param name="Kind">Kind of step.</param>
/// <param name="Home">Index of the node to ask; if it is down, the client asks the next one.</param>
/// <param name="Key">Selects a key or range.</param>
/// <param name="Arg">Depends on the kind.</param>
internal readonly record struct Step(int Id, int Client, long Think, StepKind Kind, int Home, int Key, int Arg)
{
    /// <summary>Gets the length to which its values are padded.</summary>
    public int ValueBytes { get; init; }
}

/// <summary>Generates the steps of a plan.</summary>
internal static class Steps
{
    public const int MaxPerClient = 150;

    /// <summary>The number of steps that create users and roles before authentication can be enabled.</summary>
    public const int SetupSteps = 10;

    private static readonly (StepKind Kind, int Weight)[] Usual =
    [
        (StepKind.Put, 24),
        (StepKind.PutLeased, 8),
        (StepKind.Delete, 8),
        (StepKind.DeleteRange, 3),
        (StepKind.Get, 20),
        (StepKind.StaleGet, 6),
        (StepKind.ReadTxn, 3),
        (StepKind.Txn, 14),
        (StepKind.Compact, 5),
        (StepKind.Grant, 4),
        (StepKind.KeepAlive, 5),
        (StepKind.Revoke, 2),
        (StepKind.Watch, 5),
        (StepKind.EndWatch, 1),
        (StepKind.Sequence, 4),
    ];

    private static readonly (StepKind Kind, int Weight)[] Admin =
    [
        (StepKind.AuthOn, 6),
        (StepKind.AuthOff, 3),
        (StepKind.Permit, 5),
        (StepKind.Forbid, 4),
        (StepKind.GiveRole, 3),
        (StepKind.TakeRole, 2),
        (StepKind.Password, 1),
        (StepKind.SignIn, 3),
    ];

    private static readonly (StepKind Kind, int Weight)[] Consul =
    [
        (StepKind.ConsulTxn, 40),
        (StepKind.BeginSession, 12),
        (StepKind.RenewSession, 8),
        (StepKind.EndSession, 6),
        (StepKind.SessionAsLease, 1),
        (StepKind.Register, 14),
        (StepKind.Deregister, 4),
        (StepKind.TellStatus, 15),
        (StepKind.ConsulSequence, 4),
        (StepKind.FireEvent, 2),
    ];

    private static readonly (StepKind Kind, int Weight)[] ZooKeeper =
    [
        (StepKind.ZnodeWrite, 30),
        (StepKind.ZnodeMulti, 20),
        (StepKind.ZnodeSequence, 30),
        (StepKind.ZnodeConnect, 4),
        (StepKind.ZnodeResume, 6),
        (StepKind.ZnodeRenew, 7),
        (StepKind.ZnodeClose, 3),
    ];

    /// <summary>Draws the steps of all clients. With znodes, half of the steps are ZooKeeper operations.</summary>
    public static List<Step> Draw(SplitMix r, Plan plan, bool hasZnodes)
    {
        var steps = new List<Step>();
        var auth = r.Below(2) == 0;
        var compacts = r.Below(4) == 0;

        // In three of seven runs, most writes use the Consul API.
        var consul = r.Below(7) < 3;
        var probes = r.Below(6) == 0;
        for (var client = 0; client < plan.Clients; client++)
        {
            var count = 0;
            if (auth && client == 0)
            {
                count = DrawSetup(r, plan, steps);
            }

            for (var at = 0L; at < plan.FaultsEnd && count < MaxPerClient; count++)
            {
                var think = 200 + (long)(-Math.Log(1 - r.NextUnit()) * plan.ThinkMean);
                at += think + (2 * plan.DelayMean);
                StepKind kind;
                if (auth && r.Below(client == 0 ? 2 : 8) == 0)
                {
                    kind = Pick(r, Admin);
                }
                else
                {
                    kind = compacts && r.Below(8) == 0 ? StepKind.Compact : Pick(r, Usual);
                }

                if (consul && Writes(kind) && r.Below(4) > 0)
                {
                    kind = Pick(r, Consul);
                }

                if (probes && kind is StepKind.ConsulTxn or StepKind.TellStatus && r.Below(4) > 0)
                {
                    kind = r.Below(3) == 0 ? StepKind.CatalogTxn : StepKind.Probe;
                }

                steps.Add(
                    new Step(
                        steps.Count + 1,
                        client,
                        think,
                        kind,
                        r.Below(plan.Nodes),
                        r.Below(1 << 16),
                        r.Below(1 << 16)
                    )
                );
            }
        }

        return hasZnodes ? [.. steps.SelectMany(step => WithZnodeStep(step, steps.Count + step.Id, r))] : steps;
    }

    /// <summary>
    /// Adds a ZooKeeper step after a step. Shortens both pauses, so that few reads and watches are evicted.
    /// </summary>
    private static Step[] WithZnodeStep(Step step, int id, SplitMix r) =>
        [
            step with
            {
                Think = step.Think / 4,
            },
            step with
            {
                Id = id,
                Think = step.Think / 4,
                Kind = Pick(r, ZooKeeper),
            },
        ];

    private static bool Writes(StepKind kind) =>
        kind
            is StepKind.Put
                or StepKind.PutLeased
                or StepKind.Delete
                or StepKind.DeleteRange
                or StepKind.Txn
                or StepKind.Sequence;

    private static int DrawSetup(SplitMix r, Plan plan, List<Step> steps)
    {
        for (var i = 0; i < SetupSteps; i++)
        {
            steps.Add(new Step(steps.Count + 1, 0, 500, StepKind.AuthSetup, r.Below(plan.Nodes), 0, i));
        }

        return SetupSteps;
    }

    private static StepKind Pick(SplitMix r, (StepKind Kind, int Weight)[] kinds)
    {
        var at = r.Below(kinds.Sum(k => k.Weight));
        foreach (var (kind, weight) in kinds)
        {
            at -= weight;
            if (at < 0)
            {
                return kind;
            }
        }

        return kinds[0].Kind;
    }
}
