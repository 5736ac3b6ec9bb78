using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// Suspends an unused store, or withdraws the copy of one that is suspended. After this command no
/// <see cref="SwitchCommand"/> for an earlier copy succeeds, so the other store may take writes again.
/// </summary>
/// <param name="Retires">
/// Whether the store retires instead, whatever it holds, so that its data can be migrated to another store.
/// </param>
public sealed record SuspendCommand(bool Retires = false) : KvCommand
{
    internal const byte Tag = 48;

    internal override bool RunsWhenSuspended => true;

    internal static SuspendCommand Read(ref ByteReader reader) => new(reader.Flag());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Flag(Retires);

    internal override KvResult Apply(KvState state)
    {
        var isUnused = state.Store.Data.Bytes == 0 && state.Store.Leases.Table.IsEmpty;
        var refusal = (Retires, state.Cluster.Migration) switch
        {
            // A store cannot retire while it is the target of a migration. SwitchCommand makes a retired store serve
            // again, and it would then serve a copy that is incomplete or was withdrawn.
            (true, MigrationPhase.Waiting or MigrationPhase.Copied) => KvErrorCode.Suspended,
            (true, _) or (false, MigrationPhase.Waiting or MigrationPhase.Copied) => KvErrorCode.None,
            (false, MigrationPhase.None) when isUnused => KvErrorCode.None,
            _ => KvErrorCode.StoreInUse,
        };
        if (refusal != KvErrorCode.None)
        {
            return new RefusedResult(refusal);
        }

        state.DropRestore();
        state.Cluster = state.Cluster with { Migration = Retires ? MigrationPhase.Retired : MigrationPhase.Waiting };
        return new DoneResult();
    }
}

/// <summary>
/// Makes the store serve in the place of another one, which has stopped. It ends a suspension, and then restarts all
/// leases. It is idempotent.
/// </summary>
/// <param name="RestoreId">The restore that brought the copy.</param>
public sealed record SwitchCommand(ulong RestoreId) : KvCommand
{
    internal const byte Tag = 49;

    // A stopping etcd closes its ports at once, but confirms keep-alives on open streams for about seven more seconds.
    // Without this extra time, a lease could expire here while its holder still trusts such a confirmation.
    private static readonly TimeSpan LeaseGrace = TimeSpan.FromSeconds(Costs.LeaseGraceSeconds);

    internal override bool RunsWhenSuspended => true;

    internal static SwitchCommand Read(ref ByteReader reader) => new(reader.Fixed64());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(RestoreId);

    internal override KvResult Apply(KvState state)
    {
        var hasCopy =
            state.Cluster.Migration == MigrationPhase.None
                ? state.Store.Data.Bytes > 0
                : state.Cluster.Migration != MigrationPhase.Waiting;
        if (state.Cluster.RestoreId != RestoreId || !hasCopy)
        {
            return new RefusedResult(KvErrorCode.RestoreNotFound);
        }

        if (state.Cluster.IsSuspended)
        {
            state.Budget.Record(state.Store.Leases.Table.Count);
            state.Store.Leases.Restart(state.LogTime + LeaseGrace);
        }

        state.Cluster = state.Cluster with { Migration = MigrationPhase.Switched };
        return new DoneResult();
    }
}
