using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// A bucket entry whose value is <paramref name="Head"/> followed by <paramref name="Tail"/>. Its memory is valid only
/// until the enumerator advances.
/// </summary>
internal readonly record struct BoltEntry(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Head,
    StoredValue Tail = default
)
{
    public int Bytes => Bolt.ElementBytes + Key.Length + Head.Length + Tail.Length;
}

/// <summary>A bucket to write.</summary>
/// <param name="Name">The name.</param>
/// <param name="Entries">The entries in key order. Every enumeration must yield the same entries.</param>
internal sealed record BoltBucket(string Name, IEnumerable<BoltEntry> Entries);

/// <summary>
/// Writes buckets sequentially as a bbolt database. The first page points to the root, which is written last, so the
/// entries are enumerated twice: to compute the layout and to write them. Only a few pages and the first key of each
/// page are kept in memory.
/// </summary>
internal sealed class BoltImage
{
    private const int FreeListPage = 2;
    private const int FirstTreePage = 3;

    private readonly (BoltBucket Bucket, List<Level> Levels)[] _trees;
    private readonly (BoltBucket Bucket, List<Level> Levels) _root;
    private readonly long _pages;

    public BoltImage(IEnumerable<BoltBucket> buckets)
    {
        var next = (long)FirstTreePage;
        _trees =
        [
            .. buckets
                .OrderBy(b => b.Name, StringComparer.Ordinal)
                .Select(bucket => (bucket, Measure(bucket, ref next))),
        ];
        var root = new BoltBucket(
            "",
            [
                .. _trees.Select(tree => new BoltEntry(
                    Encoding.ASCII.GetBytes(tree.Bucket.Name),
                    Reference(tree.Levels[^1].First)
                )),
            ]
        );
        _root = (root, Measure(root, ref next));
        _pages = next;
    }

    /// <summary>Length of the whole image in bytes.</summary>
    public long Length => _pages * Bolt.PageBytes;

    /// <summary>
    /// Enumerates the image in chunks of pages. Each chunk is valid only until the enumerator advances.
    /// </summary>
    public IEnumerable<ReadOnlyMemory<byte>> Chunks()
    {
        var writer = new BoltPages();
        for (var i = 0; i < FreeListPage; i++)
        {
            WriteMeta(writer.Begin(i, Bolt.Meta, 0, 1), transaction: i);
        }

        writer.Begin(FreeListPage, Bolt.FreeList, 0, 1);
        foreach (var (bucket, levels) in _trees)
        {
            foreach (var piece in Write(bucket, levels, 0, writer))
            {
                yield return piece;
            }
        }

        foreach (var piece in Write(_root.Bucket, _root.Levels, Bolt.IsBucket, writer))
        {
            yield return piece;
        }

        yield return writer.Take();
    }

    /// <summary>Computes the levels of a tree, from the leaves to the root.</summary>
    private static List<Level> Measure(BoltBucket bucket, ref long next)
    {
        var levels = new List<Level> { Pack(bucket.Entries.Select(e => (e.Key, e.Bytes)), minEntries: 1, ref next) };
        while (levels[^1].Pages.Count > 1)
        {
            // bbolt expects at least two children per branch. With only one, long keys would add levels forever.
            var children = levels[^1]
                .Pages.Select(p => ((ReadOnlyMemory<byte>)p.FirstKey, Bolt.ElementBytes + p.FirstKey.Length));
            levels.Add(Pack(children, minEntries: 2, ref next));
        }

        return levels;
    }

    /// <summary>
    /// Packs entries into consecutive pages. A page grows by overflow pages until it is dense.
    /// </summary>
    private static Level Pack(IEnumerable<(ReadOnlyMemory<byte> Key, int Bytes)> entries, int minEntries, ref long next)
    {
        var level = new Level(next, []);
        var page = new Page([], 0, Bolt.HeaderBytes);
        foreach (var (key, bytes) in entries)
        {
            if (page.Entries >= minEntries && bytes > page.FreeBytes && page.IsDense)
            {
                level.Pages.Add(page);
                page = new Page([], 0, Bolt.HeaderBytes);
            }

            page = new Page(
                page.Entries == 0 ? key.ToArray() : page.FirstKey,
                page.Entries + 1,
                checked(page.Bytes + bytes)
            );
        }

        if (page.Entries < minEntries && level.Pages is [.., var last])
        {
            var bytes = last.Bytes + page.Bytes - Bolt.HeaderBytes;
            level.Pages[^1] = new Page(last.FirstKey, last.Entries + page.Entries, bytes);
        }
        else
        {
            level.Pages.Add(page);
        }

        next += level.Pages.Sum(packed => (long)packed.Span);
        return level;
    }

    private static IEnumerable<ReadOnlyMemory<byte>> Write(
        BoltBucket bucket,
        List<Level> levels,
        uint flags,
        BoltPages writer
    )
    {
        var id = levels[0].First;
        using var entries = bucket.Entries.GetEnumerator();
        foreach (var page in levels[0].Pages)
        {
            if (writer.IsFull)
            {
                yield return writer.Take();
            }

            writer.Begin(id, Bolt.Leaf, page.Entries, page.Span);
            for (var i = 0; i < page.Entries && entries.MoveNext(); i++)
            {
                writer.AddEntry(entries.Current, flags);
            }

            id += page.Span;
        }

        for (var i = 1; i < levels.Count; i++)
        {
            var child = levels[i - 1].First;
            var below = levels[i - 1].Pages;
            var next = 0;
            foreach (var page in levels[i].Pages)
            {
                if (writer.IsFull)
                {
                    yield return writer.Take();
                }

                writer.Begin(id, Bolt.Branch, page.Entries, page.Span);
                for (var end = next + page.Entries; next < end; next++)
                {
                    writer.AddChild(below[next].FirstKey, child);
                    child += below[next].Span;
                }

                id += page.Span;
            }
        }
    }

    private void WriteMeta(Span<byte> page, int transaction)
    {
        var meta = page[Bolt.HeaderBytes..];
        BinaryPrimitives.WriteUInt32LittleEndian(meta, Bolt.Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[4..], Bolt.Version);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[8..], Bolt.PageBytes);
        BinaryPrimitives.WriteInt64LittleEndian(meta[16..], _root.Levels[^1].First);
        BinaryPrimitives.WriteInt64LittleEndian(meta[32..], FreeListPage);
        BinaryPrimitives.WriteInt64LittleEndian(meta[40..], _pages);
        BinaryPrimitives.WriteInt64LittleEndian(meta[48..], transaction);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[Bolt.MetaBytes..], Bolt.ComputeChecksum(meta[..Bolt.MetaBytes]));
    }

    private static byte[] Reference(long rootPage)
    {
        var value = new byte[Bolt.BucketBytes];
        BinaryPrimitives.WriteInt64LittleEndian(value, rootPage);
        return value;
    }

    /// <param name="First">The ID of the level's first page. Its pages are consecutive.</param>
    /// <param name="Pages">The pages.</param>
    private sealed record Level(long First, List<Page> Pages);

    private readonly record struct Page(byte[] FirstKey, int Entries, int Bytes)
    {
        /// <summary>Gets the number of file pages, including overflow pages.</summary>
        public int Span => (Bytes + Bolt.PageBytes - 1) / Bolt.PageBytes;

        public int FreeBytes => (Span * Bolt.PageBytes) - Bytes;

        /// <summary>
        /// Gets whether at most an eighth is padding. A value of 4 KiB needs a little more than one file page. If its
        /// page ended there, half of the backup would be zeros, which must be hashed, sent and stored too.
        /// </summary>
        public bool IsDense => FreeBytes <= Span * (Bolt.PageBytes / 8);
    }
}

/// <summary>Builds pages in a reusable buffer.</summary>
internal sealed class BoltPages
{
    private const int FullAt = 32 * Bolt.PageBytes;

    private readonly List<ValueCopy> _unfilled = [];
    private byte[] _buffer = new byte[FullAt];
    private int _filled;

    /// <summary>Positions of the next element of the current page and of its data.</summary>
    private int _element;
    private int _data;

    public bool IsFull => _filled >= FullAt;

    /// <summary>
    /// Begins a page of <paramref name="entries"/> entries that takes <paramref name="span"/> pages of the file.
    /// </summary>
    public Span<byte> Begin(long id, ushort kind, int entries, int span)
    {
        var start = _filled;
        _filled += span * Bolt.PageBytes;
        if (_buffer.Length < _filled)
        {
            FillValues();
            Array.Resize(ref _buffer, Math.Max(_filled, _buffer.Length * 2));
        }

        var page = _buffer.AsSpan(start.._filled);
        page.Clear();
        Bolt.WriteHeader(page, id, kind, entries, span);
        _element = start + Bolt.HeaderBytes;
        _data = _element + (entries * Bolt.ElementBytes);
        return page;
    }

    public void AddEntry(in BoltEntry entry, uint flags)
    {
        var element = _buffer.AsSpan(_element, Bolt.ElementBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(element, flags);
        BinaryPrimitives.WriteUInt32LittleEndian(element[4..], (uint)(_data - _element));
        BinaryPrimitives.WriteUInt32LittleEndian(element[8..], (uint)entry.Key.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(element[12..], (uint)(entry.Head.Length + entry.Tail.Length));
        Append(entry.Key.Span);
        Append(entry.Head.Span);
        if (entry.Tail.Large is { } large)
        {
            _unfilled.Add(new ValueCopy(large, _buffer.AsMemory(_data, large.Length)));
            _data += large.Length;
        }
        else
        {
            Append(entry.Tail.Read().Span);
        }

        _element += Bolt.ElementBytes;
    }

    public void AddChild(ReadOnlySpan<byte> firstKey, long page)
    {
        var element = _buffer.AsSpan(_element, Bolt.ElementBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(element, (uint)(_data - _element));
        BinaryPrimitives.WriteUInt32LittleEndian(element[4..], (uint)firstKey.Length);
        BinaryPrimitives.WriteInt64LittleEndian(element[8..], page);
        Append(firstKey);
        _element += Bolt.ElementBytes;
    }

    /// <summary>Returns the pages built so far. The next pages overwrite them.</summary>
    public ReadOnlyMemory<byte> Take()
    {
        FillValues();
        var pages = _buffer.AsMemory(0, _filled);
        _filled = 0;
        return pages;
    }

    /// <summary>A backup has the order of revisions, as the value files do, so most values share a read.</summary>
    private void FillValues()
    {
        foreach (var (value, buffer) in ValueCopy.FillFromCache(CollectionsMarshal.AsSpan(_unfilled)))
        {
            value.CopyTo(buffer.Span);
        }

        _unfilled.Clear();
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_buffer.AsSpan(_data));
        _data += bytes.Length;
    }
}
