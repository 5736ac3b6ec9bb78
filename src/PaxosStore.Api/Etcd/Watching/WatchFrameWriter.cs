using System.Buffers;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// Writes a <see cref="WatchFrame"/> as protobuf. The field numbers are those of WatchResponse, Event and KeyValue.
/// </summary>
internal static class WatchFrameWriter
{
    // Tags: field number << 3 | wire type (0 = varint, 2 = length-delimited).
    private const byte FrameHeader = (1 << 3) | 2,
        FrameWatchId = 2 << 3,
        FrameCreated = 3 << 3,
        FrameCanceled = 4 << 3;
    private const byte FrameCompactRevision = 5 << 3,
        FrameCancelReason = (6 << 3) | 2,
        FrameFragment = 7 << 3,
        FrameEvent = (11 << 3) | 2;
    private const byte HeaderCluster = 1 << 3,
        HeaderMember = 2 << 3,
        HeaderRevision = 3 << 3,
        HeaderTerm = 4 << 3;
    private const byte EventType = 1 << 3,
        EventKv = (2 << 3) | 2,
        EventPrevious = (3 << 3) | 2;
    private const byte KvKey = (1 << 3) | 2,
        KvCreate = 2 << 3,
        KvMod = 3 << 3,
        KvVersion = 4 << 3,
        KvValue = (5 << 3) | 2,
        KvLease = 6 << 3;

    /// <summary>Returns the encoded size of the frame.</summary>
    internal static int GetSize(WatchFrame frame)
    {
        var size = GetHeadSize(frame);
        foreach (var item in frame.Events.Span)
        {
            size += GetEventFieldSize(item, frame.PreviousKv);
        }

        return size;
    }

    /// <summary>Returns the encoded size of the frame without its events.</summary>
    internal static int GetHeadSize(WatchFrame frame)
    {
        var size =
            GetBytesFieldSize(GetHeaderSize(frame))
            + Field((ulong)frame.WatchId)
            + Field((ulong)frame.CompactRevision)
            + Flag(frame.Created)
            + Flag(frame.Canceled)
            + Flag(frame.Fragment);
        return frame.CancelReason.Length == 0
            ? size
            : size + GetBytesFieldSize(Encoding.UTF8.GetByteCount(frame.CancelReason));
    }

    /// <summary>Returns the number of bytes that an event adds to a frame.</summary>
    internal static int GetEventFieldSize(KvEvent item, bool previous) =>
        GetBytesFieldSize(GetEventSize(item, previous));

    /// <summary>Writes the frame.</summary>
    internal static void Write(WatchFrame frame, IBufferWriter<byte> target)
    {
        var cursor = new Cursor(target);
        WriteHead(ref cursor, frame);
        foreach (var item in frame.Events.Span)
        {
            WriteEvent(ref cursor, item, frame.PreviousKv);
        }

        cursor.Commit();
    }

    private static void WriteHead(ref Cursor to, WatchFrame frame)
    {
        to.Byte(FrameHeader);
        to.Varint((ulong)GetHeaderSize(frame));
        to.Field(HeaderCluster, frame.ClusterId);
        to.Field(HeaderMember, frame.MemberId);
        to.Field(HeaderRevision, (ulong)frame.Revision);
        to.Field(HeaderTerm, frame.Term);
        to.Field(FrameWatchId, (ulong)frame.WatchId);
        to.Field(FrameCreated, frame.Created ? 1u : 0u);
        to.Field(FrameCanceled, frame.Canceled ? 1u : 0u);
        to.Field(FrameCompactRevision, (ulong)frame.CompactRevision);
        if (frame.CancelReason.Length > 0)
        {
            to.Bytes(FrameCancelReason, Encoding.UTF8.GetBytes(frame.CancelReason));
        }

        to.Field(FrameFragment, frame.Fragment ? 1u : 0u);
    }

    private static void WriteEvent(ref Cursor to, KvEvent item, bool previous)
    {
        to.Byte(FrameEvent);
        to.Varint((ulong)GetEventSize(item, previous));
        to.Field(EventType, item.IsDelete ? 1u : 0u);
        WriteKv(ref to, EventKv, item.Kv);
        if (previous && GetPrevious(item) is { } before)
        {
            WriteKv(ref to, EventPrevious, before);
        }
    }

    private static void WriteKv(ref Cursor to, byte tag, KeyValue kv)
    {
        to.Byte(tag);
        to.Varint((ulong)GetKvSize(kv));
        to.Bytes(KvKey, kv.Key.Span);
        to.Field(KvCreate, (ulong)kv.CreateRevision);
        to.Field(KvMod, (ulong)kv.ModRevision);
        to.Field(KvVersion, (ulong)kv.Version);
        to.Bytes(KvValue, kv.Value.Span);
        to.Field(KvLease, (ulong)kv.Lease);
    }

    private static int GetHeaderSize(WatchFrame frame) =>
        Field(frame.ClusterId) + Field(frame.MemberId) + Field((ulong)frame.Revision) + Field(frame.Term);

    private static int GetEventSize(KvEvent item, bool previous)
    {
        var size = Flag(item.IsDelete) + GetBytesFieldSize(GetKvSize(item.Kv));
        return previous && GetPrevious(item) is { } before ? size + GetBytesFieldSize(GetKvSize(before)) : size;
    }

    // A put that creates the key has no previous version, even when the same transaction has deleted the key before.
    private static KeyValue? GetPrevious(KvEvent item) =>
        !item.IsDelete && item.Kv.CreateRevision == item.Kv.ModRevision ? null : item.Previous;

    private static int GetKvSize(KeyValue kv) =>
        (kv.Key.IsEmpty ? 0 : GetBytesFieldSize(kv.Key.Length))
        + (kv.Value.IsEmpty ? 0 : GetBytesFieldSize(kv.Value.Length))
        + Field((ulong)kv.CreateRevision)
        + Field((ulong)kv.ModRevision)
        + Field((ulong)kv.Version)
        + Field((ulong)kv.Lease);

    // Every tag here is one byte long. Zeros are not written.
    private static int Field(ulong value) => value == 0 ? 0 : 1 + GetVarintSize(value);

    private static int Flag(bool value) => value ? 2 : 0;

    private static int GetBytesFieldSize(int length) => 1 + GetVarintSize((ulong)length) + length;

    private static int GetVarintSize(ulong value) => (System.Numerics.BitOperations.Log2(value | 1) / 7) + 1;

    /// <summary>
    /// Asks only for small buffers, because the shared array pool would keep large ones after the reply.
    /// </summary>
    private ref struct Cursor(IBufferWriter<byte> target)
    {
        private Span<byte> _span;
        private int _position;

        internal void Commit()
        {
            if (_position > 0)
            {
                target.Advance(_position);
            }

            _span = default;
            _position = 0;
        }

        internal void Byte(byte value)
        {
            if (_position == _span.Length)
            {
                Commit();
                _span = target.GetSpan();
            }

            _span[_position++] = value;
        }

        internal void Varint(ulong value)
        {
            for (; value >= 0x80; value >>= 7)
            {
                Byte((byte)(value | 0x80));
            }

            Byte((byte)value);
        }

        internal void Field(byte tag, ulong value)
        {
            if (value == 0)
            {
                return;
            }

            Byte(tag);
            Varint(value);
        }

        internal void Bytes(byte tag, ReadOnlySpan<byte> value)
        {
            if (value.IsEmpty)
            {
                return;
            }

            Byte(tag);
            Varint((ulong)value.Length);
            if (value.TryCopyTo(_span[_position..]))
            {
                _position += value.Length;
                return;
            }

            Commit();
            target.Write(value);
        }
    }
}
