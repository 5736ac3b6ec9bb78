using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// A node of the persistent AVL tree of keys. Nodes are copy-on-write: only the batch (edit) that created a node
/// modifies it in place, so a published tree never changes.
/// </summary>
internal sealed class KeyNode
{
    private readonly long _edit;

    public KeyNode(KeyVersion head, long edit)
    {
        Key = head.Key;
        Head = head;
        Height = 1;
        Live = head.IsTombstone ? 0 : 1;
        MaxModRevision = head.ModRevision;
        _edit = edit;
    }

    private KeyNode(KeyNode other, long edit)
    {
        Key = other.Key;
        Head = other.Head;
        Left = other.Left;
        Right = other.Right;
        Height = other.Height;
        Live = other.Live;
        MaxModRevision = other.MaxModRevision;
        _edit = edit;
    }

    public byte[] Key { get; set; }

    /// <summary>Newest version of the key. A tombstone stays here until it is compacted.</summary>
    public KeyVersion Head { get; set; }

    public KeyNode? Left { get; set; }

    public KeyNode? Right { get; set; }

    public int Height { get; set; }

    /// <summary>Number of live keys in this subtree.</summary>
    public long Live { get; set; }

    /// <summary>Highest mod revision in this subtree.</summary>
    public long MaxModRevision { get; set; }

    public KeyNode OwnedBy(long edit) => _edit == edit ? this : new KeyNode(this, edit);

    public void Refresh()
    {
        var left = Left;
        var right = Right;
        Height = 1 + Math.Max(left?.Height ?? 0, right?.Height ?? 0);
        Live = (left?.Live ?? 0) + (right?.Live ?? 0) + (Head.IsTombstone ? 0 : 1);
        MaxModRevision = Math.Max(Head.ModRevision, Math.Max(left?.MaxModRevision ?? 0, right?.MaxModRevision ?? 0));
    }
}

/// <summary>Visits the keys of a range in order.</summary>
internal interface IKeyVisitor
{
    /// <summary>Visits one live version; returns false to end the walk.</summary>
    bool Visit(KeyVersion version);
}

/// <summary>Operations on the tree of keys. Keys are ordered by unsigned bytes.</summary>
internal static class KeyTree
{
    /// <summary>Returns the latest version of <paramref name="key"/>, which may be a tombstone.</summary>
    public static KeyVersion? Find(KeyNode? node, ReadOnlySpan<byte> key)
    {
        while (node is not null)
        {
            var order = key.SequenceCompareTo(node.Key);
            if (order == 0)
            {
                return node.Head;
            }

            node = order < 0 ? node.Left : node.Right;
        }

        return null;
    }

    /// <summary>
    /// Adds <paramref name="version"/> at the head of its key's version chain, and reuses the existing key bytes. Its
    /// mod revision must be the highest in the tree.
    /// </summary>
    public static KeyNode Put(KeyNode? root, KeyVersion version, long edit)
    {
        var liveDelta = 0;
        var inserted = false;
        return Put(root, version, edit, ref liveDelta, ref inserted);
    }

    private static KeyNode Put(KeyNode? node, KeyVersion version, long edit, ref int liveDelta, ref bool inserted)
    {
        if (node is null)
        {
            inserted = true;
            liveDelta = version.IsTombstone ? 0 : 1;
            return new KeyNode(version, edit);
        }

        var order = version.Key.AsSpan().SequenceCompareTo(node.Key);
        var own = node.OwnedBy(edit);
        if (order == 0)
        {
            liveDelta = (version.IsTombstone ? 0 : 1) - (own.Head.IsTombstone ? 0 : 1);
            version.Key = own.Key;
            version.Previous = own.Head;
            own.Head = version;
        }
        else if (order < 0)
        {
            own.Left = Put(own.Left, version, edit, ref liveDelta, ref inserted);
        }
        else
        {
            own.Right = Put(own.Right, version, edit, ref liveDelta, ref inserted);
        }

        if (inserted)
        {
            return Balance(own, edit);
        }

        // The tree shape is unchanged, so update the aggregates directly, without reading sibling nodes.
        own.Live += liveDelta;
        own.MaxModRevision = version.ModRevision;
        return own;
    }

    /// <summary>Removes <paramref name="key"/> from the tree.</summary>
    public static KeyNode? Remove(KeyNode? node, ReadOnlySpan<byte> key, long edit)
    {
        if (node is null)
        {
            return null;
        }

        var order = key.SequenceCompareTo(node.Key);
        if (order == 0 && node.Left is null)
        {
            return node.Right;
        }

        if (order == 0 && node.Right is null)
        {
            return node.Left;
        }

        var own = node.OwnedBy(edit);
        if (order == 0)
        {
            var next = own.Right!;
            while (next.Left is not null)
            {
                next = next.Left;
            }

            own.Key = next.Key;
            own.Head = next.Head;
            own.Right = Remove(own.Right, next.Key, edit);
        }
        else if (order < 0)
        {
            own.Left = Remove(own.Left, key, edit);
        }
        else
        {
            own.Right = Remove(own.Right, key, edit);
        }

        return Balance(own, edit);
    }

    private static KeyNode Balance(KeyNode own, long edit)
    {
        var balance = (own.Left?.Height ?? 0) - (own.Right?.Height ?? 0);
        if (balance > 1)
        {
            var left = own.Left!.OwnedBy(edit);
            if ((left.Left?.Height ?? 0) < (left.Right?.Height ?? 0))
            {
                left = RotateLeft(left, edit);
            }

            own.Left = left;
            return RotateRight(own, edit);
        }

        if (balance < -1)
        {
            var right = own.Right!.OwnedBy(edit);
            if ((right.Right?.Height ?? 0) < (right.Left?.Height ?? 0))
            {
                right = RotateRight(right, edit);
            }

            own.Right = right;
            return RotateLeft(own, edit);
        }

        own.Refresh();
        return own;
    }

    private static KeyNode RotateRight(KeyNode own, long edit)
    {
        var top = own.Left!.OwnedBy(edit);
        own.Left = top.Right;
        own.Refresh();
        top.Right = own;
        top.Refresh();
        return top;
    }

    private static KeyNode RotateLeft(KeyNode own, long edit)
    {
        var top = own.Right!.OwnedBy(edit);
        own.Right = top.Left;
        own.Refresh();
        top.Left = own;
        top.Refresh();
        return top;
    }

    /// <summary>
    /// Number of live keys of <paramref name="range"/> at <paramref name="revision"/>. O(log n) at the newest revision;
    /// at an older one it also descends into the subtrees that have changed since.
    /// </summary>
    public static long Count(KeyNode? root, in KeyRange range, long revision)
    {
        if (range.End is not { } end)
        {
            return Find(root, range.Start.Span)?.LiveAt(revision) is null ? 0 : 1;
        }

        return CountBetween(root, range.Start.Span, end.Span, fromStart: true, toEnd: !end.IsEmpty, revision);
    }

    /// <summary>
    /// Revision of the last change of a key in <paramref name="range"/>, deletions included until they are compacted; 0
    /// when there is none. O(log n).
    /// </summary>
    public static long GetMaxModRevision(KeyNode? root, in KeyRange range) =>
        range.End is { } end
            ? GetMaxModRevision(root, range.Start.Span, end.Span, fromStart: true, toEnd: !end.IsEmpty)
            : Find(root, range.Start.Span)?.ModRevision ?? 0;

    private static long GetMaxModRevision(
        KeyNode? node,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        bool fromStart,
        bool toEnd
    )
    {
        while (node is not null)
        {
            if (!fromStart && !toEnd)
            {
                return node.MaxModRevision;
            }

            if (fromStart && start.SequenceCompareTo(node.Key) > 0)
            {
                node = node.Right;
            }
            else if (toEnd && end.SequenceCompareTo(node.Key) <= 0)
            {
                node = node.Left;
            }
            else
            {
                var below = Math.Max(
                    GetMaxModRevision(node.Left, start, end, fromStart, toEnd: false),
                    GetMaxModRevision(node.Right, start, end, fromStart: false, toEnd)
                );
                return Math.Max(node.Head.ModRevision, below);
            }
        }

        return 0;
    }

    private static long CountBetween(
        KeyNode? node,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        bool fromStart,
        bool toEnd,
        long revision
    )
    {
        while (node is not null)
        {
            if (!fromStart && !toEnd && node.MaxModRevision <= revision)
            {
                return node.Live;
            }

            if (fromStart && start.SequenceCompareTo(node.Key) > 0)
            {
                node = node.Right;
            }
            else if (toEnd && end.SequenceCompareTo(node.Key) <= 0)
            {
                node = node.Left;
            }
            else
            {
                return (node.Head.LiveAt(revision) is null ? 0 : 1)
                    + CountBetween(node.Left, start, end, fromStart, toEnd: false, revision)
                    + CountBetween(node.Right, start, end, fromStart: false, toEnd, revision);
            }
        }

        return 0;
    }

    /// <summary>
    /// Passes the versions that are live at <paramref name="revision"/> to <paramref name="visitor"/> in key order.
    /// Returns false if the visitor stopped early.
    /// </summary>
    public static bool Walk<TVisitor>(KeyNode? root, in KeyRange range, long revision, ref TVisitor visitor)
        where TVisitor : struct, IKeyVisitor, allows ref struct
    {
        if (range.End is { } end)
        {
            return Walk(root, range.Start.Span, end.Span, !end.IsEmpty, revision, ref visitor);
        }

        return Find(root, range.Start.Span)?.LiveAt(revision) is not { } version || visitor.Visit(version);
    }

    private static bool Walk<TVisitor>(
        KeyNode? node,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        bool toEnd,
        long revision,
        ref TVisitor visitor
    )
        where TVisitor : struct, IKeyVisitor, allows ref struct
    {
        while (node is not null)
        {
            if (node.Live == 0 && node.MaxModRevision <= revision)
            {
                return true;
            }

            if (start.SequenceCompareTo(node.Key) > 0)
            {
                node = node.Right;
                continue;
            }

            if (toEnd && end.SequenceCompareTo(node.Key) <= 0)
            {
                node = node.Left;
                continue;
            }

            if (!Walk(node.Left, start, end, toEnd, revision, ref visitor))
            {
                return false;
            }

            if (node.Head.LiveAt(revision) is { } version && !visitor.Visit(version))
            {
                return false;
            }

            node = node.Right;
        }

        return true;
    }

    /// <summary>
    /// Calls <paramref name="visit"/> with the newest version of every key, tombstones too, in key order.
    /// </summary>
    public static void ForEachHead(KeyNode? node, Action<KeyVersion> visit)
    {
        for (; node is not null; node = node.Right)
        {
            ForEachHead(node.Left, visit);
            visit(node.Head);
        }
    }
}
