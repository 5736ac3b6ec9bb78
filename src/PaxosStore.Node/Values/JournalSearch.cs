using PaxosStore.Consensus;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Node.Values;

/// <summary>Finds the writes of damaged values in a journal.</summary>
internal static class JournalSearch
{
    /// <summary>
    /// Reads a journal once, and returns the bytes of each value that it has. It searches only the entries with the
    /// time of the write, so a forged value of another write is never taken.
    /// </summary>
    /// <param name="journal">The readable writes, in any order.</param>
    /// <param name="names">The damaged values.</param>
    public static IEnumerable<(ValueName Name, ReadOnlyMemory<byte> Bytes)> Find(
        IEnumerable<JournalWrite> journal,
        IEnumerable<ValueName> names
    )
    {
        var byTime = names.Where(name => name.WrittenAtUnixMs is not null).ToLookup(name => name.WrittenAtUnixMs);
        if (byTime.Count == 0)
        {
            yield break;
        }

        var commands = journal
            .SelectMany(write => write.Records)
            .Select(record => (record as AcceptRecord)?.Value ?? (record as LearnRecord)?.Value)
            .OfType<Value>()
            .Where(entry => byTime.Contains(entry.WallClock))
            .SelectMany(entry => entry.Commands, (entry, command) => (entry.WallClock, Bytes: command))
            .ToLookup(command => command.WallClock, command => command.Bytes.ToArray());
        foreach (var sameTime in commands)
        {
            foreach (var name in byTime[sameTime.Key])
            {
                if (name.FindIn(sameTime.Select(bytes => (ReadOnlyMemory<byte>)bytes)) is { IsEmpty: false } found)
                {
                    yield return (name, found);
                }
            }
        }
    }
}
