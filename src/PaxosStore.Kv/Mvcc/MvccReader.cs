using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>Reads one root of the key tree.</summary>
/// <param name="Root">The tree.</param>
/// <param name="Revision">Highest revision that a request may name.</param>
/// <param name="CompactRevision">Lowest revision that a request may name.</param>
/// <param name="Trim">Tells a reader of an old root that history has been cut under it.</param>
internal readonly record struct MvccReader(KeyNode? Root, long Revision, long CompactRevision, TrimMark Trim)
{
    /// <summary>Reads the newest version of each key in the tree.</summary>
    public const long Newest = long.MaxValue;

    /// <summary>Why <paramref name="revision"/> can't be read; <see cref="KvErrorCode.None"/> if it can.</summary>
    public KvErrorCode Check(long revision)
    {
        if (revision > Revision)
        {
            return KvErrorCode.FutureRevision;
        }

        return revision > 0 && revision < CompactRevision ? KvErrorCode.Compacted : KvErrorCode.None;
    }

    /// <summary>The live versions of <paramref name="range"/> in the newest state, in key order.</summary>
    public List<KeyVersion> Live(in KeyRange range) => LiveAt(range.ToInner(), Newest);

    /// <summary>The same at any revision, for a range of keys with their space.</summary>
    public List<KeyVersion> LiveAt(in KeyRange inner, long revision)
    {
        var collector = new LiveCollector();
        KeyTree.Walk(Root, inner, revision, ref collector);
        return collector.Versions;
    }

    /// <summary>Live versions whose keys, with their space, begin with <paramref name="prefix"/>.</summary>
    public List<KeyVersion> LiveUnder(byte[] prefix) => LiveAt(KeyRange.Prefix(prefix), Newest);

    /// <summary>Counts the same versions in logarithmic time.</summary>
    public long CountUnder(byte[] prefix) => KeyTree.Count(Root, KeyRange.Prefix(prefix), Newest);

    private readonly struct LiveCollector() : IKeyVisitor
    {
        public List<KeyVersion> Versions { get; } = [];

        public bool Visit(KeyVersion version)
        {
            Versions.Add(version);
            return true;
        }
    }
}
