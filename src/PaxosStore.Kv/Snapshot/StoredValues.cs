using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Snapshot;

/// <summary>Finds the large values of a state, for the member that stores them.</summary>
public static class StoredValues
{
    /// <summary>
    /// Enumerates every large value that a read of a pinned view, or a later command, can need. A value may repeat.
    /// </summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.Compacted"/>: the pin has ended.</exception>
    public static IEnumerable<LargeValue> Of(KvView view)
    {
        var results = view.Sessions.Values.SelectMany(session => session.Results());
        var retryResults = view.RetryClients.Values.SelectMany(client => client.Results.Values);
        return SnapshotVersions
            .All(view)
            .Select(version => version.Value)
            .Concat(view.Restore?.Pieces ?? [])
            .Select(value => value.Large)
            .OfType<LargeValue>()
            .Concat(view.Restore?.LoadedValues ?? [])
            .Concat(results.SelectMany(cached => cached.Result.FindLargeValues()))
            .Concat(retryResults.SelectMany(result => result?.FindLargeValues() ?? []));
    }

    /// <summary>Returns whether a piece of an unfinished restore is damaged. It reads them all.</summary>
    public static bool HasDamagedRestore(KvView view) => view.Restore?.Pieces.Exists(IsDamaged) == true;

    /// <summary>Drops the unfinished restore of a stopped member's state, and returns its ID.</summary>
    public static ulong DropRestore(this KvStateMachine machine)
    {
        var id = machine.View.Restore?.Offer.Id ?? 0;
        machine.Rebuild(static state => state.DropRestore());
        return id;
    }

    /// <summary>
    /// Reads the pieces of an unfinished restore again, which can take long. Call it after a snapshot was loaded, once
    /// its values have their locations. Otherwise the restore's next command does it.
    /// </summary>
    /// <exception cref="FormatException">The pieces are damaged.</exception>
    public static void ResumeRestore(this KvStateMachine machine) =>
        machine.Rebuild(static state =>
        {
            if (state.Restore is not null)
            {
                RestoreLoader.Resume(state);
            }
        });

    /// <summary>
    /// Prepares the state of a stopped member for a rescue. If a value is damaged, it deletes the key that has it now,
    /// and compacts the history. Returns the deleted keys, and whether the history is gone.
    /// </summary>
    public static (List<ReadOnlyMemory<byte>> Keys, bool HasLostHistory) DropDamaged(this KvStateMachine machine)
    {
        var view = machine.View;
        var damaged = SnapshotVersions.All(view).Where(version => IsDamaged(version.Value)).ToList();
        var live = damaged.FindAll(version => KeyTree.IsHead(view.Root, version));
        machine.Rebuild(state =>
        {
            var store = state.Store;
            store.BeginBatch(store.WallClockUnixMs);
            state.DropRestore();
            state.Sessions.ForgetRecords(store.Edit, state.Budget);
            state.RetryClients.ForgetRecords(state.Budget);
            if (damaged.Count > 0)
            {
                store.Begin();
                live.ForEach(version => store.Delete(version));
                store.Commit();
                store.CompactAll(revisionBump: 1);
            }
        });
        return (live.ConvertAll(version => version.Name), damaged.Count > 0);
    }

    private static bool IsDamaged(StoredValue value) => value.Large?.TryCopyTo(new byte[value.Length]) == false;
}
