using System.Globalization;
using System.Text.RegularExpressions;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>The keys of a stream, which is all that the store keeps for one persistence ID.</summary>
/// <remarks>
/// <code>
/// {prefix}{ID}/head                                          see <see cref="Persistence.Head"/>
/// {prefix}{ID}/events/{last sequence number}-{count}-{size}  the events of one atomic write
/// {prefix}{ID}/origin/{last sequence number}-{revision}      when a write was stored that a delete has rewritten
/// {prefix}{ID}/snapshots/{sequence number}-{ticks}           one snapshot
/// </code>
/// Sequence numbers have 19 digits, so that the keys sort by them. A listing without values tells which snapshot
/// matches a criterion, and how many bytes a page of events will have. No escaped ID has a percent sign before a
/// lower-case letter, so the names <c>%health</c>, <c>%index/</c> and <c>%plugin-{identifier}/</c> can share the
/// prefix.
/// </remarks>
internal sealed partial class StreamKeys(string prefix, string persistenceId)
{
    private readonly string _prefix = $"{prefix}{Escape(persistenceId)}/";

    public string JournalPrefix => prefix;

    public string PersistenceId => persistenceId;

    public string Head => $"{_prefix}head";

    /// <summary>
    /// Escapes the slash, so that no stream lies inside another, and surrogates, because UTF-8 would turn all unpaired
    /// ones into the same character.
    /// </summary>
    public static string Escape(string name) => Reserved().Replace(name, match => $"%{(int)match.Value[0]:X2}");

    /// <summary>Returns the prefix of a plug-in's streams. The default plug-ins use that of the application.</summary>
    public static string PrefixOf(string applicationPrefix, string pluginId) =>
        PluginSection().Replace(pluginId, "") is not "paxos-store" and var identifier
            ? $"{applicationPrefix}%plugin-{Escape(identifier)}/"
            : applicationPrefix;

    /// <summary>Returns the folder below a prefix that contains a key; null if the key is in none.</summary>
    public static string? FolderOf(string prefix, Bytes key) =>
        key.ToString() is var text && text.IndexOf('/', prefix.Length) is >= 0 and var end ? text[..(end + 1)] : null;

    /// <summary>Returns a key's persistence ID, and whether it holds events; null for a key of no stream.</summary>
    public static (string PersistenceId, bool IsEvent)? Parse(string prefix, Bytes key) =>
        StreamKey().Match(key.ToString()[prefix.Length..]) is { Success: true } match
            ? (Unescape(match.Groups["id"].Value), match.Groups["events"].Success)
            : null;

    /// <summary>Selects the keys of all streams, and none of the other names that share their prefix.</summary>
    public static KeyRange[] AllStreams(string prefix) =>
        [new(prefix, $"{prefix}%a"), KeyRange.Prefix(prefix) with { Start = $"{prefix}%{{" }];

    /// <summary>Returns the write and the revision that a key of <see cref="Origin"/> names; null for others.</summary>
    public static (string PersistenceId, long Last, long Revision)? ParseOrigin(string prefix, Entry entry) =>
        OriginKey().Match(entry.Key.ToString()[prefix.Length..]) is { Success: true } match
        && NumbersOf(entry) is [var last, var revision]
            ? (Unescape(match.Groups["id"].Value), last, revision)
            : null;

    public static WriteKey ParseWrite(Entry entry) =>
        NumbersOf(entry) is [var last, var count, var size]
            ? new WriteKey(entry.Key, last - count + 1, last, size)
            : throw Foreign(entry);

    public static SnapshotKey ParseSnapshot(Entry entry) =>
        NumbersOf(entry) is [var sequenceNr, var ticks]
            ? new SnapshotKey(entry.Key, sequenceNr, new DateTime(ticks, DateTimeKind.Utc))
            : throw Foreign(entry);

    public static InvalidDataException Foreign(Entry entry) =>
        new($"This version of the persistence plug-in did not write the key {entry.Key}. Restore or delete the key.");

    /// <summary>Returns the smallest key that is greater than the given one.</summary>
    public static Bytes After(Bytes key) => (byte[])[.. key.Memory.Span, 0];

    public string Write(long lastSequenceNr, int count, int size) =>
        $"{_prefix}events/{lastSequenceNr:D19}-{count}-{size}";

    public string Origin(long lastSequenceNr, long revision) => $"{_prefix}origin/{lastSequenceNr:D19}-{revision}";

    public KeyRange Origins(long to = long.MaxValue) => Between("origin", 0, to);

    public string Snapshot(long sequenceNr, DateTime timestamp) =>
        $"{_prefix}snapshots/{sequenceNr:D19}-{timestamp.Ticks}";

    /// <summary>Selects the writes whose last event lies between two sequence numbers, both included.</summary>
    public KeyRange Writes(long from = 0, long to = long.MaxValue) => Between("events", from, to);

    /// <summary>Selects the snapshots between two sequence numbers, both included.</summary>
    public KeyRange Snapshots(long from = 0, long to = long.MaxValue) => Between("snapshots", from, to);

    public static string Unescape(string name) =>
        Escaped().Replace(name, match => $"{(char)Convert.ToInt32(match.Value[1..], fromBase: 16)}");

    /// <summary>Returns the numbers of a key's last segment, of which the first has 19 digits; or else none.</summary>
    public static long[] NumbersOf(Entry entry)
    {
        var key = entry.Key.Memory.Span;
        var rest = key[(key.LastIndexOf((byte)'/') + 1)..];
        var numbers = new long[rest.Count((byte)'-') + 1];
        for (var i = 0; i < numbers.Length; i++)
        {
            var digits = rest.IndexOf((byte)'-') is >= 0 and var end ? rest[..end] : rest;
            if (
                (i == 0 && digits.Length != 19)
                || !long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out numbers[i])
            )
            {
                return [];
            }

            rest = rest[Math.Min(digits.Length + 1, rest.Length)..];
        }

        return numbers;
    }

    [GeneratedRegex(@"[%/\p{Cs}]")]
    private static partial Regex Reserved();

    [GeneratedRegex("%(25|2F|D[0-9A-F]{3})")]
    private static partial Regex Escaped();

    [GeneratedRegex(@"^akka\.persistence\.(journal|snapshot-store)\.")]
    private static partial Regex PluginSection();

    [GeneratedRegex(@"^(?!%[a-z])(?<id>[^/]+)/(head|(?<events>events)/[0-9-]+|snapshots/[0-9-]+)\z")]
    private static partial Regex StreamKey();

    [GeneratedRegex("^(?<id>[^/]+)/origin/")]
    private static partial Regex OriginKey();

    // Each key has a hyphen after its sequence number. A dot sorts right after a hyphen, so the exclusive end "{to}."
    // includes all keys with the number "to".
    private KeyRange Between(string folder, long from, long to) =>
        new($"{_prefix}{folder}/{Math.Max(from, 0):D19}", $"{_prefix}{folder}/{Math.Max(to, 0):D19}.");
}

/// <summary>The key of an atomic write, its first and last sequence number, and the bytes of its value.</summary>
internal readonly record struct WriteKey(Bytes Key, long First, long Last, long Size);

internal readonly record struct SnapshotKey(Bytes Key, long SequenceNr, DateTime Timestamp);
