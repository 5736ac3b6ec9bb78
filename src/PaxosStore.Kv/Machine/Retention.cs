using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>How much history automatic compaction keeps. A revision stays while either limit covers it.</summary>
/// <param name="Age">The minimum time to keep a revision, or zero to disable.</param>
/// <param name="Revisions">The minimum number of revisions to keep, or 0 to disable.</param>
public readonly record struct Retention(TimeSpan Age = default, long Revisions = 0)
{
    /// <summary>
    /// Gets whether automatic compaction is enabled. If not, history is kept until a client compacts it.
    /// </summary>
    public bool IsAutomatic => Age > TimeSpan.Zero || Revisions > 0;

    /// <inheritdoc/>
    public override string ToString() =>
        (Age > TimeSpan.Zero, Revisions > 0) switch
        {
            (true, true) => $"{Age.TotalSeconds}s,{Revisions}rev",
            (true, false) => $"{Age.TotalSeconds}s",
            (false, true) => $"{Revisions}rev",
            (false, false) => "unlimited",
        };

    internal static Retention Read(ref ByteReader reader) => new(new TimeSpan(reader.Signed()), reader.Signed());

    internal void Write(ByteWriter writer) => writer.Signed(Age.Ticks).Signed(Revisions);
}
