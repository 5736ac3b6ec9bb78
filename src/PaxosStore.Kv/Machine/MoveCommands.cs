using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// Puts an unused store on standby, or withdraws the copy of one that is on standby. After this command no
/// <see cref="SwitchCommand"/> for an earlier copy succeeds, so the other store may take writes again.
/// </summary>
public sealed record StandbyCommand : KvCommand
{
    internal const byte Tag = 114;

    internal override bool RunsOnStandby => true;

    internal override void Write(ByteWriter writer) => writer.Byte(Tag);

    internal override KvResult Apply(KvState state)
    {
        var isUnused = state.Store.DataBytes == 0 && state.Store.Leases.Table.IsEmpty;
        if (!state.Cluster.IsStandby && !(state.Cluster.Move == MovePhase.None && isUnused))
        {
            return new RefusedResult(KvErrorCode.StoreInUse);
        }

        state.DropRestore();
        state.Cluster = state.Cluster with { Move = MovePhase.Waiting };
        return new DoneResult();
    }
}

/// <summary>Ends the standby, and restarts all leases. It is the last step of a move, and is idempotent.</summary>
/// <param name="RestoreId">The restore that brought the copy.</param>
public sealed record SwitchCommand(ulong RestoreId) : KvCommand
{
    internal const byte Tag = 115;

    // A stopping etcd closes its ports at once, but confirms keep-alives on open streams for about seven more seconds.
    private static readonly TimeSpan LeaseGrace = TimeSpan.FromSeconds(15);

    internal override bool RunsOnStandby => true;

    internal static SwitchCommand Read(ref ByteReader reader) => new(reader.Fixed64());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(RestoreId);

    internal override KvResult Apply(KvState state)
    {
        if (state.Cluster.RestoreId != RestoreId || state.Cluster.Move is MovePhase.None or MovePhase.Waiting)
        {
            return new RefusedResult(KvErrorCode.RestoreNotFound);
        }

        if (state.Cluster.Move == MovePhase.Copied)
        {
            state.Budget.Record(state.Store.Leases.Table.Count);
            state.Store.Leases.Restart(state.LogTime + LeaseGrace);
            state.Cluster = state.Cluster with { Move = MovePhase.Switched };
        }

        return new DoneResult();
    }
}
