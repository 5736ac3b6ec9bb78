using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>The value that every change of a stream is conditional on. It outlives the stream's events.</summary>
/// <param name="SequenceNr">The highest sequence number of any event that was stored.</param>
/// <param name="WriterId">The writer that last stored events or a snapshot.</param>
/// <param name="Version">The number of transactions that have stored events or a snapshot.</param>
internal readonly record struct Head(long SequenceNr, Guid WriterId, long Version)
{
    /// <summary>Parses the result of reading the head's key. A new stream has the default value.</summary>
    public static Head From(OperationResult read)
    {
        if (((RangeResult)read).Entries is not [var entry])
        {
            return default;
        }

        return
            entry.Value.ToString().Split(' ') is [var first, var second, var third]
            && long.TryParse(first, out var sequenceNr)
            && Guid.TryParse(second, out var writerId)
            && long.TryParse(third, out var version)
            ? new Head(sequenceNr, writerId, version)
            : throw StreamKeys.Foreign(entry);
    }

    public Bytes ToBytes() => $"{SequenceNr} {WriterId} {Version}";

    // Compare the value and not the revision. A recreated store counts its revisions from 1 again, so another writer's
    // head could have the revision that this writer remembers.
    public Condition IsStoredAt(string key) => Version == 0 ? Condition.Missing(key) : Condition.Value(key, ToBytes());
}
