using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Downing;

[JsonSerializable(typeof(Roster))]
[JsonSerializable(typeof(Answer))]
internal sealed partial class DowningJson : JsonSerializerContext
{
    public static T Parse<T>(Entry entry, JsonTypeInfo<T> type)
    {
        try
        {
            return entry.Value.ReadJson(type) ?? throw new JsonException("It is null.");
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"The downing provider did not write the key {entry.Key}. Delete it.", e);
        }
    }
}
