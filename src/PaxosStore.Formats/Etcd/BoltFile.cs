using System.Buffers.Binary;
using System.Text;

namespace PaxosStore.Formats.Etcd;

/// <summary>Fills a span with the bytes at a file offset.</summary>
public delegate void ReadAt(long offset, Span<byte> into);

/// <summary>An entry of a leaf page.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="IsBucket">Whether the value refers to a bucket.</param>
/// <param name="ValueOffset">The position of the value in the file, or null in a small bucket.</param>
internal readonly record struct BoltItem(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    bool IsBucket,
    long? ValueOffset
)
{
    public void Deconstruct(out ReadOnlyMemory<byte> key, out ReadOnlyMemory<byte> value) =>
        (key, value) = (Key, Value);
}

/// <summary>Reads a bbolt database. Throws a <see cref="FormatException"/> that identifies any corrupt page.</summary>
internal sealed class BoltFile
{
    private static readonly int[] PageSizes = [4096, 8192, 16384, 32768, 65536, 1024, 2048];

    private readonly ReadAt _read;
    private readonly int _pageBytes;
    private readonly long _pages;
    private readonly Dictionary<string, byte[]> _buckets = new(StringComparer.Ordinal);

    /// <exception cref="FormatException">The file is corrupt, truncated or not a bbolt database.</exception>
    public BoltFile(ReadAt read, long length)
    {
        _read = read;
        var (pageBytes, root, pages) = FindMeta(length);
        _pageBytes = pageBytes;
        _pages = pages;
        if (_pages > length / pageBytes)
        {
            throw new FormatException(
                $"it is truncated: {pages} pages of {pageBytes} bytes are expected, the file has {length} bytes"
            );
        }

        foreach (var (key, value, isBucket, _) in Walk(root))
        {
            if (isBucket)
            {
                _buckets.Add(Encoding.Latin1.GetString(key.Span), value.ToArray());
            }
        }
    }

    /// <summary>Names of the top-level buckets.</summary>
    public IEnumerable<string> Buckets => _buckets.Keys;

    /// <summary>Enumerates a bucket's entries in key order. A missing bucket has no entries.</summary>
    /// <exception cref="FormatException">Thrown during enumeration if the file is corrupt.</exception>
    public IEnumerable<BoltItem> Entries(string bucket)
    {
        if (!_buckets.TryGetValue(bucket, out var reference))
        {
            yield break;
        }

        if (reference.Length < Bolt.BucketBytes)
        {
            throw new FormatException($"the bucket '{bucket}' is damaged: its header is incomplete");
        }

        var root = BinaryPrimitives.ReadInt64LittleEndian(reference);
        var entries =
            root == 0 ? Leaf(reference.AsMemory(Bolt.BucketBytes), "a small bucket", offset: null) : Walk(root);
        foreach (var entry in entries)
        {
            yield return entry;
        }
    }

    /// <summary>Finds the newest valid meta page of the two.</summary>
    private (int PageBytes, long Root, long Pages) FindMeta(long length)
    {
        (int PageBytes, long Root, long Pages)? found = null;
        var last = -1L;
        var bytes = new byte[Bolt.HeaderBytes + Bolt.MetaBytes + sizeof(ulong)];
        foreach (var offset in PageSizes.Prepend(0))
        {
            if (offset + bytes.Length > length)
            {
                continue;
            }

            _read(offset, bytes);
            var meta = bytes.AsSpan(Bolt.HeaderBytes);
            var pageBytes = (int)BinaryPrimitives.ReadUInt32LittleEndian(meta[8..]);
            var transaction = BinaryPrimitives.ReadInt64LittleEndian(meta[48..]);
            if (
                BinaryPrimitives.ReadUInt32LittleEndian(meta) != Bolt.Magic
                || BinaryPrimitives.ReadUInt32LittleEndian(meta[4..]) != Bolt.Version
            )
            {
                continue;
            }

            if (
                BinaryPrimitives.ReadUInt64LittleEndian(meta[Bolt.MetaBytes..])
                != Bolt.ComputeChecksum(meta[..Bolt.MetaBytes])
            )
            {
                continue;
            }

            if (transaction <= last || !PageSizes.Contains(pageBytes) || (offset != 0 && offset != pageBytes))
            {
                continue;
            }

            last = transaction;
            found = (
                pageBytes,
                BinaryPrimitives.ReadInt64LittleEndian(meta[16..]),
                BinaryPrimitives.ReadInt64LittleEndian(meta[40..])
            );
        }

        return found ?? throw new FormatException("it is not an etcd database: it has no valid meta page");
    }

    /// <summary>Enumerates the entries of the tree rooted at a page, in key order.</summary>
    private IEnumerable<BoltItem> Walk(long root)
    {
        var open = new Stack<(byte[] Page, int Next)>();
        var seen = 0L;
        ReadOnlyMemory<byte>? last = null;
        for (var id = root; ; )
        {
            // A corrupt page can form a cycle.
            if (++seen > _pages)
            {
                throw new FormatException($"page {id} is reached twice");
            }

            var page = ReadPage(id);
            if (BinaryPrimitives.ReadUInt16LittleEndian(page.AsSpan(8)) == Bolt.Branch)
            {
                open.Push((page, 0));
            }
            else
            {
                foreach (var entry in Leaf(page, $"page {id}", id * _pageBytes))
                {
                    if (last is { } before && entry.Key.Span.SequenceCompareTo(before.Span) <= 0)
                    {
                        throw new FormatException($"the keys on page {id} are not in order");
                    }

                    last = entry.Key;
                    yield return entry;
                }
            }

            while (open.Count > 0 && open.Peek().Next == Count(open.Peek().Page))
            {
                open.Pop();
            }

            if (open.Count == 0)
            {
                yield break;
            }

            var (branch, child) = open.Pop();
            open.Push((branch, child + 1));
            id = BinaryPrimitives.ReadInt64LittleEndian(
                branch.AsSpan(Bolt.HeaderBytes + (child * Bolt.ElementBytes) + 8)
            );
        }
    }

    private byte[] ReadPage(long id)
    {
        if (id < 2 || id >= _pages)
        {
            throw new FormatException($"the file refers to page {id}, but has only {_pages} pages");
        }

        var page = new byte[_pageBytes];
        _read(id * _pageBytes, page);
        var kind = BinaryPrimitives.ReadUInt16LittleEndian(page.AsSpan(8));
        var following = BinaryPrimitives.ReadUInt32LittleEndian(page.AsSpan(12));
        if (
            BinaryPrimitives.ReadInt64LittleEndian(page) != id
            || kind is not (Bolt.Branch or Bolt.Leaf)
            || following >= _pages - id
        )
        {
            throw new FormatException($"page {id} is damaged: it has no valid branch or leaf header");
        }

        if (Bolt.HeaderBytes + ((long)Count(page) * Bolt.ElementBytes) > (following + 1L) * _pageBytes)
        {
            throw new FormatException($"page {id} is damaged: it is too small for its entries");
        }

        if (following == 0)
        {
            return page;
        }

        var whole = new byte[checked((int)((following + 1) * _pageBytes))];
        _read(id * _pageBytes, whole);
        return whole;
    }

    private static IEnumerable<BoltItem> Leaf(ReadOnlyMemory<byte> page, string name, long? offset)
    {
        for (var i = 0; i < Count(page.Span); i++)
        {
            var at = Bolt.HeaderBytes + (i * Bolt.ElementBytes);
            if (at + Bolt.ElementBytes > page.Length)
            {
                throw new FormatException($"{name} is damaged: it is too small for its entries");
            }

            var element = page.Span[at..];
            var flags = BinaryPrimitives.ReadUInt32LittleEndian(element);
            var start = at + (long)BinaryPrimitives.ReadUInt32LittleEndian(element[4..]);
            var key = BinaryPrimitives.ReadUInt32LittleEndian(element[8..]);
            var value = BinaryPrimitives.ReadUInt32LittleEndian(element[12..]);
            if (start + key + value > page.Length)
            {
                throw new FormatException($"{name} is damaged: entry {i} is out of bounds");
            }

            yield return new BoltItem(
                page.Slice((int)start, (int)key),
                page.Slice((int)(start + key), (int)value),
                (flags & Bolt.IsBucket) != 0,
                offset + start + key
            );
        }
    }

    private static int Count(ReadOnlySpan<byte> page) =>
        page.Length < Bolt.HeaderBytes
            ? throw new FormatException("a bucket is damaged: it is shorter than a page's header")
            : BinaryPrimitives.ReadUInt16LittleEndian(page[10..]);
}
