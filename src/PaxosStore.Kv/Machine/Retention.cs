using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>How much history automatic compaction keeps. A revision stays while either limit covers it.</summary>
/// <param name="Age">Keeps revisions younger than this; zero if age does not count.</param>
/// <param name="Revisions">Keeps this many of the newest revisions; 0 if their number does not count.</param>
public readonly record struct Retention(TimeSpan Age = default, long Revisions = 0)
{
    /// <summary>Whether the store compacts by itself. Otherwise it keeps all history until a client compacts.</summary>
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
