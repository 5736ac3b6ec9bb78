using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Serialization;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>Converts events and snapshots to a <see cref="StreamValue"/>, with the application's serializers.</summary>
internal sealed class StreamCodec(ExtendedActorSystem system, Config pluginConfig)
{
    private readonly string? _defaultSerializer = pluginConfig.GetOptional("serializer");

    public byte[] EncodeEvent(IPersistentRepresentation message)
    {
        // A replay does not return the tags, but a query does.
        var tagged = message.Payload as Tagged?;
        return StreamValue.EncodeEvent(
            new EventItem(
                system.Scheduler.Now.UtcTicks,
                message.WriterGuid ?? "",
                message.Manifest ?? "",
                Serialize(tagged?.Payload ?? message.Payload),
                [.. tagged?.Tags ?? Enumerable.Empty<string>()]
            )
        );
    }

    public (Persistent Message, string[] Tags) DecodeEvent(byte[] item, string persistenceId, long sequenceNr)
    {
        var (timestamp, writerGuid, manifest, serialized, tags) = StreamValue.DecodeEvent(item);
        var payload = Deserialize(serialized);
        return (new Persistent(payload, sequenceNr, persistenceId, manifest, false, null, writerGuid, timestamp), tags);
    }

    public byte[] EncodeSnapshot(object snapshot) => StreamValue.EncodeSnapshot(Serialize(snapshot));

    public object DecodeSnapshot(Entry entry) => Deserialize(StreamValue.DecodeSnapshot(entry));

    private SerializedPayload Serialize(object payload)
    {
        var serializer = system.Serialization.FindSerializerFor(payload, _defaultSerializer);

        // With the transport's information, an actor reference in the payload keeps its node's address.
        var bytes = Serialization.WithTransport(system, payload, serializer.ToBinary);
        return new SerializedPayload(
            serializer.Identifier,
            Serialization.ManifestFor(serializer, payload) ?? "",
            bytes
        );
    }

    private object Deserialize(SerializedPayload payload) =>
        system.Serialization.Deserialize(payload.Bytes, payload.SerializerId, payload.Manifest);
}
