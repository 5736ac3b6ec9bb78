using System.Runtime.Serialization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Akka.Actor;
using Akka.Serialization;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Messages;

/// <summary>
/// Serializes the facade's messages as JSON, independently of the application's serializers. The JSON uses public type
/// and property names, so the format is as stable as the public API.
/// </summary>
internal sealed class StoreMessageSerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
{
    private static readonly Dictionary<string, Type> Manifests = SubtypesOf(typeof(StoreMessage))
        .ToDictionary(type => type.Name);

    private static readonly JsonSerializerOptions Options = new()
    {
        Converters = { new BytesConverter() },
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
        TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { AddSubtypes } },
    };

    public override int Identifier => 4711;

    public static byte[] Serialize(object message) =>
        JsonSerializer.SerializeToUtf8Bytes(message, message.GetType(), Options);

    public override string Manifest(object o) => o.GetType().Name;

    public override byte[] ToBinary(object obj) => Serialize(obj);

    public override object FromBinary(byte[] bytes, string manifest)
    {
        if (!Manifests.TryGetValue(manifest, out var type))
        {
            throw new SerializationException($"Unknown message '{manifest}'. Upgrade PaxosStore.Akka on this node.");
        }

        return JsonSerializer.Deserialize(bytes, type, Options)
            ?? throw new SerializationException($"The message '{manifest}' is null.");
    }

    private static IEnumerable<Type> SubtypesOf(Type type) =>
        type.Assembly.GetExportedTypes().Where(candidate => !candidate.IsAbstract && candidate.IsSubclassOf(type));

    private static void AddSubtypes(JsonTypeInfo info)
    {
        if (info.Type != typeof(Operation) && info.Type != typeof(OperationResult))
        {
            return;
        }

        info.PolymorphismOptions = new JsonPolymorphismOptions();
        foreach (var subtype in SubtypesOf(info.Type))
        {
            info.PolymorphismOptions.DerivedTypes.Add(new JsonDerivedType(subtype, subtype.Name));
        }
    }

    private sealed class BytesConverter : JsonConverter<Bytes>
    {
        public override Bytes Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetBytesFromBase64();

        public override void Write(Utf8JsonWriter writer, Bytes value, JsonSerializerOptions options) =>
            writer.WriteBase64StringValue(value.Memory.Span);
    }
}
