using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.Whole;

/// <summary>Injects ZooKeeper bugs by altering commands before they are applied.</summary>
internal static class ZnodeTampering
{
    /// <summary>Returns the command to apply instead of the original.</summary>
    public static KvCommand Command(WholeDefect defect, KvCommand command, KvView before) =>
        (defect, command) switch
        {
            (WholeDefect.MovedSessionWrites, ZnodeWriteCommand c) when Holder(before, c.Session.Id) is { } now => c with
            {
                Session = now.Session,
            },
            (WholeDefect.ResumeIgnoresPassword, ZnodeConnectCommand c) when Holder(before, c.Id) is { } now => c with
            {
                Secret = now.Secret,
            },
            (WholeDefect.ResumeOpensSession, ZnodeConnectCommand c) when Holder(before, c.Id) is null => c with
            {
                Id = 0,
            },
            (WholeDefect.CloseLeavesEphemerals, ZnodeCloseCommand c)
                when ZnodeSession.Ephemerals(before, c.Session.Id).Any() => Nothing(c, c.Session, before),
            (WholeDefect.PingDoesNotExtend, ZnodeRenewCommand c) => Nothing(c, c.Session, before),
            (WholeDefect.DeleteIgnoresAcl, ZnodeWriteCommand { Ops: [ZnodeDelete] } c) => c with
            {
                Ids = [AclId.Super],
            },
            (WholeDefect.MultiFiresOutOfOrder, ZnodeWriteCommand { Ops: [ZnodeDelete a, ZnodeDelete b, .. var rest] } c)
                when Succeeds(before, c, a) && Succeeds(before, c, b) => c with
            {
                Ops = [b, a, .. rest],
            },
            (_, ZnodeWriteCommand c) => c with
            {
                Ops = [.. c.Ops.Select(op => Operation(defect, op, c.Ops.Length, new ZnodeTree(before)))],
            },
            _ => command,
        };

    private static ZnodeOp Operation(WholeDefect defect, ZnodeOp op, int ops, ZnodeTree tree) =>
        (defect, op) switch
        {
            (WholeDefect.MultiSkipsChecks, ZnodeCheck o) when ops > 1 => o with { Version = ZnodeOp.AnyVersion },
            (WholeDefect.SequenceFromCversion, ZnodeCreate { Mode: CreateMode.Sequential } o)
                when ops == 1 && ModelZnodes.Parent(o.Path) is not "/" and var path && tree.Find(path) is { } parent =>
                o with
                {
                    Mode = CreateMode.Persistent,
                    Path = $"{o.Path}{parent.Stat.Cversion:D10}",
                },
            (WholeDefect.EqualDataSkipped, ZnodeSetData o)
                when tree.Find(o.Path) is { } node && ModelZnodes.Text(node.Data) == ModelZnodes.Text(o.Data) =>
                new ZnodeCheck(o.Path, o.Version),
            (WholeDefect.NullDataBecomesEmpty, ZnodeCreate { Data: null } o) => o with
            {
                Data = ReadOnlyMemory<byte>.Empty,
            },
            (WholeDefect.ContainerStays, ZnodeCreate { Mode: CreateMode.Container } o) => o with
            {
                Mode = CreateMode.Persistent,
            },
            (WholeDefect.TtlInWholeSeconds, ZnodeCreate { TtlMs: > 1_000 and < int.MaxValue } o) => o with
            {
                TtlMs = o.TtlMs / 1_000 * 1_000,
            },
            _ => op,
        };

    /// <summary>Replaces a command that would succeed with a no-op that has the same reply.</summary>
    private static KvCommand Nothing(KvCommand command, ZnodeSession session, KvView view) =>
        Holder(view, session.Id)?.Session == session ? new TouchTokensCommand([]) { Caller = command.Caller } : command;

    private static (ZnodeSession Session, ReadOnlyMemory<byte> Secret)? Holder(KvView view, long id) =>
        ZnodeJudge.Connections(view).FindAll(c => c.Session.Id == id) is [var holder] ? holder : null;

    private static bool Succeeds(KvView view, ZnodeWriteCommand command, ZnodeDelete op) =>
        new ZnodeTree(view).Find(op.Path)?.Stat is { Czxid: > 0, NumChildren: 0 } stat
        && (op.Version == ZnodeOp.AnyVersion || op.Version == stat.Version)
        && new ZnodeTree(view).Find(ModelZnodes.Parent(op.Path))!.Acl.Allows(command.Ids, ZnodeRights.Delete);
}
