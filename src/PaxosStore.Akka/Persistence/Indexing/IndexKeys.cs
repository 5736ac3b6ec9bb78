using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>The keys of the index that the queries by tag and over all events read.</summary>
/// <remarks>
/// <code>
/// {prefix}%index/cursor                                  see <see cref="IndexCursor"/>
/// {prefix}%index/all/{offset}                            see <see cref="IndexEntry"/>
/// {prefix}%index/tags/{tag}/{offset}                     the same, if one of the write's events has the tag
/// {prefix}%index/ids/{ID}/{last sequence number}-{stamp} see <see cref="ReverseEntry"/>
/// {prefix}%index/gaps/{to}-{from}                        no event has an offset between these two, both included
/// </code>
/// The index has no copy of an event, so an entry that outlives its events shows nothing and only costs space.
/// </remarks>
internal sealed class IndexKeys(string journalPrefix)
{
    private const int MaxTagLength = 64;

    public string Prefix { get; } = $"{journalPrefix}%index/";

    public string Cursor => $"{Prefix}cursor";

    /// <summary>
    /// Returns a tag as keys spell it. A long one is hashed, or a write that barely fits into a request would have
    /// entries that don't, and no query would ever get past it.
    /// </summary>
    public static string NameOf(string tag) =>
        tag.Length <= MaxTagLength
            ? StreamKeys.Escape(tag)
            : $"%sha-{Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(tag)))}";

    public static bool GapContains(Entry gap, long offset) =>
        StreamKeys.NumbersOf(gap) is [var to, var from]
            ? from <= offset && offset <= to
            : throw StreamKeys.Foreign(gap);

    /// <param name="tagName">The result of <see cref="NameOf"/>, or null for the list of all writes.</param>
    /// <param name="offset">The offset of the write's last event.</param>
    public string Entry(string? tagName, long offset) =>
        tagName is null ? $"{Prefix}all/{offset:D19}" : $"{Prefix}tags/{tagName}/{offset:D19}";

    /// <summary>Selects the entries with an offset above the first one, up to and including the second one.</summary>
    public KeyRange Entries(string? tagName, long after, long to) =>
        new($"{Entry(tagName, after)}.", $"{Entry(tagName, to)}.");

    public string Reverse(WriteRef write, long stamp) => $"{Reverse(write.PersistenceId, write.Last)}-{stamp}";

    /// <summary>Selects the reverse entries of the writes that end between two numbers, both included.</summary>
    public KeyRange Reverses(string persistenceId, long from, long to) =>
        new(Reverse(persistenceId, from), $"{Reverse(persistenceId, to)}.");

    public string Gap(long from, long to) => $"{Prefix}gaps/{to:D19}-{from}";

    /// <summary>Selects the gaps that end at an offset or later.</summary>
    public KeyRange Gaps(long offset) =>
        KeyRange.Prefix($"{Prefix}gaps/") with
        {
            Start = $"{Prefix}gaps/{offset:D19}",
        };

    private string Reverse(string persistenceId, long last) =>
        $"{Prefix}ids/{StreamKeys.Escape(persistenceId)}/{last:D19}";
}

/// <summary>Names an atomic write, with its first and last sequence number, and the bytes of its value.</summary>
internal sealed record WriteRef(string PersistenceId, long First, long Last, long Size);

/// <summary>The place of a write in the journal's order.</summary>
/// <param name="Offset">
/// The offset of its last event. Offsets and keys count from that event, because a delete inside a write keeps it.
/// </param>
/// <param name="Write">The write, as it was when it was indexed.</param>
/// <param name="Stamp">
/// The timestamp of its last event. A persistence ID whose keys were deleted uses its sequence numbers again, and the
/// stamp keeps the new write from passing for the old one.
/// </param>
internal sealed record IndexEntry(long Offset, WriteRef Write, long Stamp)
{
    public static IndexEntry From(Entry entry) =>
        StreamKeys.NumbersOf(entry) is [var offset]
        && entry.Value.ToString().Split(' ', 5) is [var first, var last, var size, var stamp, var id]
            ? new IndexEntry(offset, new(StreamKeys.Unescape(id), Parse(first), Parse(last), Parse(size)), Parse(stamp))
            : throw StreamKeys.Foreign(entry);

    public Bytes ToBytes() =>
        $"{Write.First} {Write.Last} {Write.Size} {Stamp} {StreamKeys.Escape(Write.PersistenceId)}";

    private static long Parse(string number) => long.Parse(number, CultureInfo.InvariantCulture);
}

/// <summary>Leads from a write to its entries, so that they are written only once, and deleted with it.</summary>
internal sealed record ReverseEntry(long Offset, string[] TagNames)
{
    public static ReverseEntry From(Entry entry) =>
        entry.Value.ToString().Split('/') is [var first, .. var tagNames] && long.TryParse(first, out var offset)
            ? new ReverseEntry(offset, tagNames)
            : throw StreamKeys.Foreign(entry);

    public IEnumerable<string> EntryKeys(IndexKeys keys) =>
        TagNames.Prepend(null).Select(tagName => keys.Entry(tagName, Offset));

    public Bytes ToBytes() => string.Join('/', TagNames.Prepend($"{Offset}"));
}
