using System.Collections.Immutable;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Journal;

/// <summary>The readable contents of a journal.</summary>
internal sealed record JournalContents
{
    /// <summary>The writes before any damage, oldest first, without their identity records.</summary>
    public IReadOnlyList<JournalWrite> Writes { get; init; } = [];

    /// <summary>The distinct identities in the journal. An intact journal has exactly one.</summary>
    public IReadOnlyList<MemberIdentity> Owners { get; init; } = [];

    /// <summary>Describes the first damage; null if the journal shows none.</summary>
    public string? Damage { get; init; }

    /// <summary>Whether an unreadable write, torn or damaged, follows <see cref="Writes"/>.</summary>
    public bool HasUnreadableTail { get; init; }

    /// <summary>All readable records of a damaged journal, including those after the damage.</summary>
    public IReadOnlyList<JournalRecord>? Salvaged { get; init; }

    /// <summary>The length of each file, by the number of its first write.</summary>
    public IReadOnlyDictionary<long, long> Segments { get; init; } = ImmutableDictionary<long, long>.Empty;

    /// <summary>The slot through which the values lack their commands, because a snapshot covers them.</summary>
    public Slot OmittedThrough { get; init; }

    /// <summary>Whether a journal exists, even a damaged one.</summary>
    public bool Exists => Writes.Count > 0 || Segments.Count > 0 || Damage is not null;

    /// <summary>All readable records, oldest first.</summary>
    public IEnumerable<JournalRecord> Records => Salvaged ?? Writes.SelectMany(write => write.Records);

    /// <summary>Separates the identity records from the other records of consecutive writes.</summary>
    public static JournalContents From(IReadOnlyList<JournalWrite> writes) =>
        new()
        {
            Writes =
            [
                .. writes.Select(write => write with { Records = write.Records.RemoveAll(r => r is IdentityRecord) }),
            ],
            Owners = GetOwners(writes.SelectMany(write => write.Records)),
        };

    /// <summary>Reads the journal in a directory of segment files. Modifies no file.</summary>
    /// <param name="path">The directory.</param>
    /// <param name="omitThrough">The slot of a snapshot that has been loaded. Its commands are not kept.</param>
    /// <exception cref="FormatException">A record has a valid checksum but an unsupported format.</exception>
    public static JournalContents ReadFiles(string path, Slot omitThrough = default)
    {
        if (!Directory.Exists(path))
        {
            return new JournalContents();
        }

        var disk = new SegmentDirectory(path, FileAccess.Read);
        var segments = SegmentLog.Lengths(disk);
        var writes = new List<JournalWrite>();
        try
        {
            var hasUnreadableTail = SegmentLog.Read(disk, (number, bytes) =>
                writes.Add(new JournalWrite(number, Decode(bytes, omitThrough)))
            );
            return From(writes) with
            {
                Segments = segments,
                OmittedThrough = omitThrough,
                HasUnreadableTail = hasUnreadableTail,
            };
        }
        catch (JournalCorruptException e)
        {
            var salvaged = SegmentLog.Salvage(disk).SelectMany(bytes => Decode(bytes, omitThrough)).ToList();
            return From(writes) with
            {
                Segments = segments,
                OmittedThrough = omitThrough,
                Damage = e.Message,
                Salvaged = salvaged,
                Owners = GetOwners(salvaged),
            };
        }
    }

    private static MemberIdentity[] GetOwners(IEnumerable<JournalRecord> records) =>
        [.. records.OfType<IdentityRecord>().Select(MemberIdentity.From).Distinct()];

    private static ImmutableArray<JournalRecord> Decode(ReadOnlyMemory<byte> bytes, Slot omitThrough)
    {
        try
        {
            return [.. JournalCodec.Decode(bytes.Span).Records.Select(record => record.OmitCommands(omitThrough))];
        }
        catch (JournalCorruptException e)
        {
            // The segment's checksum is valid, so this is an unknown format rather than damage.
            throw new FormatException(e.Message, e);
        }
    }
}
