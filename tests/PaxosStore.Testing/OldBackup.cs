using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Testing;

/// <summary>Lets a cluster start as an old one, whose slots and revisions need more than 32 bits.</summary>
public static class OldBackup
{
    /// <summary>The least slot and the least revision of such a cluster.</summary>
    public const long Age = 5_000_000_000;

    /// <summary>Prepares data directories as <c>paxosctl offline restore</c> does. The backup holds no keys.</summary>
    public static void RestoreInto(IEnumerable<string> directories)
    {
        using var reader = new KvSnapshotReader();
        foreach (var chunk in KvSnapshot.Write(new KvStateMachine().View))
        {
            reader.Add(chunk.Span);
        }

        using var store = new InMemoryKvStore(reader.Complete(new RestoreOptions(0, Slot: Age)), client: 1);
        using var backup = store.OpenBackup();
        var bytes = backup.Chunks().SelectMany(chunk => chunk.ToArray()).ToArray();
        foreach (var directory in directories)
        {
            Directory.CreateDirectory(directory);
            File.WriteAllBytes(Path.Combine(directory, "restore.snapshot"), bytes);
            File.WriteAllText(Path.Combine(directory, "restore.json"), $$"""{"revisionBump":{{Age}}}""");
        }
    }
}
