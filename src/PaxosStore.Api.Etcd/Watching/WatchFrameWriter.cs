using System.Buffers;
using System.Text;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Primitives;
using static PaxosStore.Api.Etcd.Translation.ProtobufWriter;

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
            + GetFieldSize((ulong)frame.WatchId)
            + GetFieldSize((ulong)frame.CompactRevision)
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

    /// <summary>Writes the frame, whose size comes from <see cref="GetSize"/>.</summary>
    internal static void Write(WatchFrame frame, int size, IBufferWriter<byte> target)
    {
        var cursor = new ProtobufWriter(target, size);
        WriteHead(ref cursor, frame);
        foreach (var item in frame.Events.Span)
        {
            WriteEvent(ref cursor, item, frame.PreviousKv);
        }

        cursor.Commit();
    }

    private static void WriteHead(ref ProtobufWriter to, WatchFrame frame)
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

    private static void WriteEvent(ref ProtobufWriter to, KvEvent item, bool previous)
    {
        to.Byte(FrameEvent);
        to.Varint((ulong)GetEventSize(item, previous));
        to.Field(EventType, item.IsDelete ? 1u : 0u);
        RecordWire.Write(ref to, EventKv, item.Kv);
        if (previous && GetPrevious(item) is { } before)
        {
            RecordWire.Write(ref to, EventPrevious, before);
        }
    }

    private static int GetHeaderSize(WatchFrame frame) =>
        GetFieldSize(frame.ClusterId)
        + GetFieldSize(frame.MemberId)
        + GetFieldSize((ulong)frame.Revision)
        + GetFieldSize(frame.Term);

    private static int GetEventSize(KvEvent item, bool previous)
    {
        var size = Flag(item.IsDelete) + GetBytesFieldSize(RecordWire.GetSize(item.Kv));
        return previous && GetPrevious(item) is { } before
            ? size + GetBytesFieldSize(RecordWire.GetSize(before))
            : size;
    }

    // A put that creates the key has no previous version, even when the same transaction has deleted the key before.
    private static KeyValue? GetPrevious(KvEvent item) =>
        !item.IsDelete && item.Kv.CreateRevision == item.Kv.ModRevision ? null : item.Previous;

    private static int Flag(bool value) => value ? 2 : 0;
}
