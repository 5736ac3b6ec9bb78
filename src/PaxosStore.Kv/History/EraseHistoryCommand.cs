using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>
/// Compacts all history, and makes every member erase its history files and the older copies of the state.
/// </summary>
public sealed record EraseHistoryCommand : KvCommand
{
    internal const byte Tag = 59;

    internal override void Write(ByteWriter writer) => writer.Byte(Tag);

    internal override KvResult Apply(KvState state)
    {
        // Ignore the result: Compact fails here only if the history is already compacted up to this revision.
        state.Store.Compact(state.Store.Revision);
        state.Sessions.ForgetRecords(state.Store.Edit, state.Budget);
        state.RetryClients.ForgetRecords(state.Budget);
        state.Cluster = state.Cluster with { HistoryStart = state.Store.Revision, ErasedAtSlot = state.Slot };
        return new DoneResult();
    }
}
