using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Injects ZooKeeper bugs by altering commands before they are applied.</summary>
internal static class ZnodeTampering
{
    /// <summary>Returns the command to apply instead of the original.</summary>
    public static KvCommand Command(FullSystemDefect defect, KvCommand command, KvView before) =>
        (defect, command) switch
        {
            (FullSystemDefect.MovedSessionWrites, ZnodeWriteCommand c) when Holder(before, c.Session.Id) is { } now =>
                c with
                {
                    Session = now.Session,
                },
            (FullSystemDefect.ResumeIgnoresPassword, ZnodeConnectCommand c) when Holder(before, c.Id) is { } now =>
                c with
                {
                    Secret = now.Secret,
                },
            (FullSystemDefect.ResumeOpensSession, ZnodeConnectCommand c) when Holder(before, c.Id) is null => c with
            {
                Id = 0,
            },
            (FullSystemDefect.CloseLeavesEphemerals, ZnodeCloseCommand c)
                when ZnodeSession.Ephemerals(before, c.Session.Id).Any() => CreateNoOp(c, c.Session, before),
            (FullSystemDefect.PingDoesNotExtend, ZnodeRenewCommand c) => CreateNoOp(c, c.Session, before),
            (FullSystemDefect.DeleteIgnoresAcl, ZnodeWriteCommand { Ops: [ZnodeDelete] } c) => c with
            {
                Ids = [AclId.Super],
            },
            (
                FullSystemDefect.MultiFiresOutOfOrder,
                ZnodeWriteCommand { Ops: [ZnodeDelete a, ZnodeDelete b, .. var rest] } c
            ) when Succeeds(before, c, a) && Succeeds(before, c, b) => c with
            {
                Ops = [b, a, .. rest],
            },
            (_, ZnodeWriteCommand c) => c with
            {
                Ops = [.. c.Ops.Select(op => TamperWithOperation(defect, op, c.Ops.Length, new ZnodeTree(before)))],
            },
            _ => command,
        };

    private static ZnodeOp TamperWithOperation(FullSystemDefect defect, ZnodeOp op, int ops, ZnodeTree tree) =>
        (defect, op) switch
        {
            (FullSystemDefect.MultiSkipsChecks, ZnodeCheck o) when ops > 1 => o with { Version = ZnodeOp.AnyVersion },
            (FullSystemDefect.SequenceFromCversion, ZnodeCreate { Mode: CreateMode.Sequential } o)
                when ops == 1 && ModelZnodes.Parent(o.Path) is not "/" and var path && tree.Find(path) is { } parent =>
                o with
                {
                    Mode = CreateMode.Persistent,
                    Path = $"{o.Path}{parent.Stat.Cversion:D10}",
                },
            (FullSystemDefect.EqualDataSkipped, ZnodeSetData o)
                when tree.Find(o.Path) is { } node && ModelZnodes.Text(node.Data) == ModelZnodes.Text(o.Data) =>
                new ZnodeCheck(o.Path, o.Version),
            (FullSystemDefect.NullDataBecomesEmpty, ZnodeCreate { Data: null } o) => o with
            {
                Data = ReadOnlyMemory<byte>.Empty,
            },
            (FullSystemDefect.ContainerStays, ZnodeCreate { Mode: CreateMode.Container } o) => o with
            {
                Mode = CreateMode.Persistent,
            },
            (FullSystemDefect.TtlInWholeSeconds, ZnodeCreate { TtlMs: > 1_000 and < int.MaxValue } o) => o with
            {
                TtlMs = o.TtlMs / 1_000 * 1_000,
            },
            _ => op,
        };

    /// <summary>Replaces a command that would succeed with a no-op that has the same reply.</summary>
    private static KvCommand CreateNoOp(KvCommand command, ZnodeSession session, KvView view) =>
        Holder(view, session.Id)?.Session == session ? new TouchTokensCommand([]) { Caller = command.Caller } : command;

    private static (ZnodeSession Session, ReadOnlyMemory<byte> Secret)? Holder(KvView view, long id) =>
        ZnodeChecker.Connections(view).FindAll(c => c.Session.Id == id) is [var holder] ? holder : null;

    private static bool Succeeds(KvView view, ZnodeWriteCommand command, ZnodeDelete op) =>
        new ZnodeTree(view).Find(op.Path)?.Stat is { Czxid: > 0, NumChildren: 0 } stat
        && (op.Version == ZnodeOp.AnyVersion || op.Version == stat.Version)
        && new ZnodeTree(view).Find(ModelZnodes.Parent(op.Path))!.Acl.Allows(command.Ids, ZnodeRights.Delete);
}
