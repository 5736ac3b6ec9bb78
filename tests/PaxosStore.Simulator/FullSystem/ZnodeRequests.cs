using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Converts a step to a ZooKeeper request. Clients share all sessions, so writes race with sessions being resumed and
/// closed.
/// </summary>
internal sealed class ZnodeRequests(Step step, KvView view, SplitMix r)
{
    // In ordinal order, "a-b" sorts between "a" and its children. The last name can collide with a sequential create.
    private static readonly string[] Names = ["a", "a", "a-b", "é", "a0000000001"];

    private static readonly string[] OddPaths =
    [
        "",
        "/",
        "a",
        "a/b",
        "//",
        "//a",
        "/a/",
        "/a//a",
        "/a/.",
        "/../a",
        "/..a",
        "/a\0a",
        "/\u0001",
        "/\U0001F600",
        "/zookeeper",
        "/zookeeper/config",
    ];

    private static readonly AclId[] Proved = [new("digest", "ann:x"), new("digest", "bob:y"), new("x509", "CN=ann")];
    private static readonly AclId[] Named =
    [
        .. Proved,
        AclId.Anyone,
        new("auth", ""),
        new("ip", "10.0.0.1"),
        new("ip", "10.0.0.0/23"),
        new("ip", "0.0.0.0/0"),
    ];
    private static readonly AclId[] Invalid =
    [
        new("world", "ann"),
        new("ip", "::1"),
        new("ip", "10.0.0.0/33"),
        new("digest", "ann"),
        AclId.Super,
    ];
    private static readonly string[] Addresses = ["10.0.0.1", "10.0.1.1", "10.0.2.1", "::1"];

    private readonly ZnodeTree _tree = new(view);
    private readonly List<(ZnodeSession Session, ReadOnlyMemory<byte> Secret)> _connections = ZnodeChecker.Connections(
        view
    );

    // The znodes that the client expects after the operations that it has generated so far.
    private readonly List<string> _paths =
    [
        .. ZnodeChecker.Walk(new ZnodeTree(view)).Where(p => p is not ("/" or "/zookeeper" or "/zookeeper/config")),
    ];

    /// <summary>Returns the command for the step, or null if it is not a ZooKeeper step.</summary>
    public KvCommand? Command() =>
        step.Kind is < StepKind.ZnodeWrite or > StepKind.ZnodeClose
            ? null
            : Command(_connections.Count == 0 ? StepKind.ZnodeConnect : step.Kind);

    private KvCommand Command(StepKind kind) =>
        kind switch
        {
            StepKind.ZnodeConnect => new ZnodeConnectCommand(0, ReplyText.Bytes($"s{step.Id}"), PickTime(1_500)),
            StepKind.ZnodeResume => Resume(),
            StepKind.ZnodeRenew => new ZnodeRenewCommand(PickSession(), PickTime(1_500)),
            StepKind.ZnodeClose => new ZnodeCloseCommand(PickSession()),
            StepKind.ZnodeSequence => new SequenceCommand(PickSeveral(2 + r.Below(5), () => Command(PickPartKind()))),
            StepKind.ZnodeMulti => new ZnodeWriteCommand(
                PickSession(),
                PickIds(),
                r.Below(6) == 0 ? Replace(PickPath()) : PickSeveral(r.Below(5), DrawOp)
            ),
            _ => new ZnodeWriteCommand(PickSession(), PickIds(), [SingleOp()]),
        };

    private ZnodeOp SingleOp()
    {
        if (r.Below(8) == 0)
        {
            return SetAcl(PickPath());
        }

        return r.Below(16) == 0 ? Restore() : DrawOp();
    }

    private StepKind PickPartKind() =>
        r.Below(40) switch
        {
            0 => StepKind.ZnodeClose,
            1 => StepKind.ZnodeResume,
            < 6 => StepKind.ZnodeRenew,
            < 14 => StepKind.ZnodeMulti,
            _ => StepKind.ZnodeWrite,
        };

    // Sessions.

    /// <summary>Returns a session, or occasionally one with an old epoch or with the ID of a client's lease.</summary>
    private ZnodeSession PickSession() =>
        (r.Below(40), Pick(_connections).Session) switch
        {
            (0, var session) => session with { Id = Requests.Lease(step.Key) },
            (1, var session) => session with { Epoch = session.Epoch - 1 },
            (_, var session) => session,
        };

    private ZnodeConnectCommand Resume()
    {
        var (session, secret) = Pick(_connections);
        return new ZnodeConnectCommand(
            r.Below(10) == 0 ? Requests.Lease(step.Key) : session.Id,
            r.Below(6) == 0 ? secret[1..] : secret,
            PickTime(1_500)
        );
    }

    private ImmutableArray<AclId> PickIds() =>
        [
            new("ip", Pick(Addresses)),
            .. Proved.Where(_ => r.Below(2) == 0),
            .. PickSeveral(r.Below(6) / 5, () => AclId.Super),
        ];

    // Operations.

    private ZnodeOp DrawOp()
    {
        var path = PickPath();
        var version = PickVersion(_tree.Find(path)?.Stat.Version);
        switch (r.Below(10))
        {
            case < 5 when r.Below(24) >= _paths.Count:
                return Create(r.Below(12) == 0 ? path : $"{(r.Below(_paths.Count + 1) < 2 ? "" : path)}/{Pick(Names)}");
            case < 7:
                _paths.Remove(path);
                return new ZnodeDelete(path, version);
            case < 9:
                return new ZnodeSetData(path, PickData(), version);
            default:
                return new ZnodeCheck(path, version);
        }
    }

    /// <summary>
    /// Deletes a subtree and re-creates its root, so that one revision has two znodes at the same path.
    /// </summary>
    private ImmutableArray<ZnodeOp> Replace(string path) =>
        [
            .. _paths
                .Where(p => $"{p}/".StartsWith($"{path}/", StringComparison.Ordinal))
                .Reverse()
                .Select(p => new ZnodeDelete(p)),
            Create(path),
        ];

    private ZnodeCreate Create(string path)
    {
        var flags = r.Below(40) == 0 ? Pick([-1, 7]) : Pick([0, 0, 1, 1, 2, 3, 3, 4, 4, 5, 5, 6]);
        var ttl = -1L;
        if (r.Below(30) == 0)
        {
            ttl = Pick([-1, 0, 1, 1L << 40]);
        }
        else if (flags >= 5)
        {
            ttl = PickTime(1_200);
        }

        if (flags is 0 or 1 or 4 or 5)
        {
            _paths.Add(path);
        }

        return new ZnodeCreate(path, PickData(), r.Below(4) == 0 ? PickAcl() : ZnodeAcl.Open, (CreateMode)flags, ttl);
    }

    private ZnodeSetAcl SetAcl(string path) =>
        new(path, r.Below(3) == 0 ? ZnodeAcl.Open : PickAcl(), PickVersion(_tree.Find(path)?.Stat.Aversion));

    /// <summary>
    /// Returns a restore operation, sometimes with the maximum version so that the next write overflows it.
    /// </summary>
    private ZnodeRestore Restore() =>
        new(
            PickPath(),
            new ZnodeStat
            {
                // The model has no jump of the revision, so the zxids lie in the past.
                Czxid = 1,
                Mzxid = 2,
                Aversion = 3,
                Ctime = step.Key,
                Mtime = step.Arg,
                Version = Pick([0, 3, int.MaxValue]),
                Cversion = 1 + (2 * r.Below(4)),
                NumChildren = 1,
            }
        );

    // Helpers.

    private string PickPath()
    {
        if (_paths.Count == 0 || r.Below(16) == 0)
        {
            return Pick(OddPaths);
        }

        return r.Below(4) == 0 ? _paths[^1] : Pick(_paths);
    }

    private int PickVersion(int? now)
    {
        if (r.Below(8) == 0)
        {
            return r.Below(5) - 2;
        }

        return r.Below(2) == 0 ? -1 : now ?? 0;
    }

    private ReadOnlyMemory<byte>? PickData() =>
        r.Below(6) == 0 ? default(ReadOnlyMemory<byte>?) : ReplyText.Bytes(Pick(["", "v", $"v{step.Id}"]));

    private ImmutableArray<AclEntry> PickAcl() =>
        PickSeveral(r.Below(16) == 0 ? 0 : 1 + r.Below(3), () =>
            new AclEntry((ZnodeRights)(r.Below(2) == 0 ? 31 : r.Below(64)), Pick(r.Below(16) == 0 ? Invalid : Named))
        );

    /// <summary>Returns a duration in milliseconds, coarse enough that some deadlines coincide.</summary>
    private int PickTime(int maxMilliseconds) => 100 + (100 * r.Below(maxMilliseconds / 100));

    private T Pick<T>(IReadOnlyList<T> choices) => choices[r.Below(choices.Count)];

    private static ImmutableArray<T> PickSeveral<T>(int count, Func<T> draw) =>
        [.. Enumerable.Range(0, count).Select(_ => draw())];
}
