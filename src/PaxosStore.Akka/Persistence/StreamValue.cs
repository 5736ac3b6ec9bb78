using System.Buffers.Binary;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>
/// The format of the values that hold events and snapshots. It needs none of the application's types.
/// </summary>
/// <remarks>
/// A value is a format byte and a list of items, each after its length: the events of a write, or one snapshot. So the
/// journal can skip or delete some events of a write without deserializing them.
/// </remarks>
internal static class StreamValue
{
    private const byte Format = 1;

    public static byte[] Join(IEnumerable<byte[]> items) =>
        Encode(writer =>
        {
            writer.Write(Format);
            foreach (var item in items)
            {
                WriteBytes(writer, item);
            }
        });

    public static List<byte[]> Split(Entry entry)
    {
        if (entry.Value.Memory.Span is not [Format, _, ..])
        {
            throw StreamKeys.Foreign(entry);
        }

        using var reader = new BinaryReader(new MemoryStream(entry.Value.Memory[1..].ToArray()));
        List<byte[]> items = [];
        while (reader.BaseStream.Position < reader.BaseStream.Length)
        {
            items.Add(ReadBytes(reader));
        }

        return items;
    }

    public static long TimestampOf(byte[] item) => BinaryPrimitives.ReadInt64LittleEndian(item);

    /// <summary>Reads the tags of an event, without a copy of its payload.</summary>
    public static string[] TagsOf(byte[] item)
    {
        using var reader = new BinaryReader(new MemoryStream(item));
        reader.ReadInt64(); // timestamp
        Skip(reader); // writer
        Skip(reader); // manifest
        reader.ReadInt32(); // serializer
        Skip(reader); // serializer's manifest
        Skip(reader); // payload
        return ReadTags(reader);
    }

    public static byte[] EncodeEvent(EventItem item) =>
        Encode(writer =>
        {
            writer.Write(item.Timestamp);
            writer.Write(item.WriterGuid);
            writer.Write(item.Manifest);
            WritePayload(writer, item.Payload);
            foreach (var tag in item.Tags)
            {
                writer.Write(tag);
            }
        });

    public static EventItem DecodeEvent(byte[] item)
    {
        using var reader = new BinaryReader(new MemoryStream(item));
        return new(reader.ReadInt64(), reader.ReadString(), reader.ReadString(), ReadPayload(reader), ReadTags(reader));
    }

    public static byte[] EncodeSnapshot(SerializedPayload snapshot) =>
        Join([Encode(writer => WritePayload(writer, snapshot))]);

    public static SerializedPayload DecodeSnapshot(Entry entry)
    {
        using var reader = new BinaryReader(new MemoryStream(Split(entry)[0]));
        return ReadPayload(reader);
    }

    private static byte[] Encode(Action<BinaryWriter> write)
    {
        using var buffer = new MemoryStream();
        using var writer = new BinaryWriter(buffer);
        write(writer);
        return buffer.ToArray();
    }

    private static void WriteBytes(BinaryWriter writer, byte[] bytes)
    {
        writer.Write7BitEncodedInt(bytes.Length);
        writer.Write(bytes);
    }

    private static byte[] ReadBytes(BinaryReader reader) =>
        reader.Read7BitEncodedInt() is >= 0 and var length
        && length <= reader.BaseStream.Length - reader.BaseStream.Position
            ? reader.ReadBytes(length)
            : throw new EndOfStreamException();

    private static void Skip(BinaryReader reader) =>
        reader.BaseStream.Seek(reader.Read7BitEncodedInt(), SeekOrigin.Current);

    private static string[] ReadTags(BinaryReader reader)
    {
        List<string> tags = [];
        while (reader.BaseStream.Position < reader.BaseStream.Length)
        {
            tags.Add(reader.ReadString());
        }

        return [.. tags];
    }

    private static void WritePayload(BinaryWriter writer, SerializedPayload payload)
    {
        writer.Write(payload.SerializerId);
        writer.Write(payload.Manifest);
        WriteBytes(writer, payload.Bytes);
    }

    private static SerializedPayload ReadPayload(BinaryReader reader) =>
        new(reader.ReadInt32(), reader.ReadString(), ReadBytes(reader));
}

/// <summary>
/// An event with its metadata. The timestamp is in ticks of UTC, and the manifest is an event adapter's.
/// </summary>
internal readonly record struct EventItem(
    long Timestamp,
    string WriterGuid,
    string Manifest,
    SerializedPayload Payload,
    string[] Tags
);

/// <summary>An event or a snapshot, as one of the application's serializers has written it.</summary>
internal readonly record struct SerializedPayload(int SerializerId, string Manifest, byte[] Bytes);
