using System.Buffers.Binary;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Serialization;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>Converts events and snapshots to the values of their keys, with the application's serializers.</summary>
/// <remarks>
/// A value is a format byte and a list of items, each after its length: the events of a write, or one snapshot. So the
/// journal can skip or delete some events of a write without deserializing them.
/// </remarks>
internal sealed class StreamCodec(ExtendedActorSystem system, Config pluginConfig)
{
    private const byte Format = 1;

    private readonly string? _defaultSerializer = pluginConfig.GetOptional("serializer");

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

    /// <summary>Reads the tags of an event. It skips the payload, whose type this process may not have.</summary>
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

    public byte[] EncodeEvent(IPersistentRepresentation message) =>
        Encode(writer =>
        {
            var tagged = message.Payload as Tagged?;
            writer.Write(system.Scheduler.Now.UtcTicks);
            writer.Write(message.WriterGuid ?? "");
            writer.Write(message.Manifest ?? "");
            WritePayload(writer, tagged?.Payload ?? message.Payload);

            // A replay does not return the tags, but a query does.
            foreach (var tag in tagged?.Tags ?? Enumerable.Empty<string>())
            {
                writer.Write(tag);
            }
        });

    public (Persistent Message, string[] Tags) DecodeEvent(byte[] item, string persistenceId, long sequenceNr)
    {
        using var reader = new BinaryReader(new MemoryStream(item));
        var timestamp = reader.ReadInt64();
        var writerGuid = reader.ReadString();
        var manifest = reader.ReadString();
        var payload = ReadPayload(reader);
        var message = new Persistent(payload, sequenceNr, persistenceId, manifest, false, null, writerGuid, timestamp);
        return (message, ReadTags(reader));
    }

    public byte[] EncodeSnapshot(object snapshot) => Join([Encode(writer => WritePayload(writer, snapshot))]);

    public object DecodeSnapshot(Entry entry)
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

    private static byte[] ReadBytes(BinaryReader reader)
    {
        var bytes = new byte[reader.Read7BitEncodedInt()];
        reader.BaseStream.ReadExactly(bytes);
        return bytes;
    }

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

    private void WritePayload(BinaryWriter writer, object payload)
    {
        var serializer = system.Serialization.FindSerializerFor(payload, _defaultSerializer);
        writer.Write(serializer.Identifier);
        writer.Write(Serialization.ManifestFor(serializer, payload) ?? "");

        // With the transport's information, an actor reference in the payload keeps its node's address.
        WriteBytes(writer, Serialization.WithTransport(system, payload, serializer.ToBinary));
    }

    private object ReadPayload(BinaryReader reader)
    {
        var serializerId = reader.ReadInt32();
        var manifest = reader.ReadString();
        return system.Serialization.Deserialize(ReadBytes(reader), serializerId, manifest);
    }
}
