using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace PaxosStore.Api.Consul.Json;

/// <summary>
/// Decodes a request body by Consul's rules: field names ignore case and underscores, null and "" select the default,
/// and text after the first value is ignored. A field that the target type lacks is an error unless it is empty.
/// </summary>
internal static class RequestDecoder
{
    /// <exception cref="ConsulException">The body is invalid.</exception>
    internal static T Decode<T>(ReadOnlySpan<byte> body, JsonTypeInfo<T> type, string errorPrefix)
    {
        try
        {
            var reader = new Utf8JsonReader(body);
            using var document = JsonDocument.ParseValue(ref reader);
            return Deserialize(Normalize(document.RootElement, type), type);
        }
        catch (Exception e) when (e is JsonException or FormatException or InvalidOperationException)
        {
            // InvalidOperationException reports invalid UTF-8 and unpaired surrogates.
            throw ConsulException.BadRequest(errorPrefix + e.Message);
        }
    }

    private static T Deserialize<T>(JsonNode json, JsonTypeInfo<T> type)
    {
        try
        {
            return json.Deserialize(type)!;
        }
        catch (JsonException e)
        {
            throw new FormatException($"{(e.Path?.TrimStart('$', '.')).IfEmpty("the body")} has the wrong type", e);
        }
    }

    /// <summary>Rewrites a value so that it has only the fields of the type, under their exact names.</summary>
    private static JsonNode Normalize(JsonElement value, JsonTypeInfo type)
    {
        switch (value.ValueKind, type.Kind)
        {
            // Go reads a null tag, metadata value or header as empty.
            case (JsonValueKind.Null, _) when type.Type == typeof(string):
                return JsonValue.Create(string.Empty);
            case (JsonValueKind.Null, _) when type.Type == typeof(string[]):
                return new JsonArray();
            case (JsonValueKind.Null, _):
                throw new FormatException("null is not allowed here");
            case (JsonValueKind.Object, JsonTypeInfoKind.Object):
                return NormalizeObject(value, type);
            case (JsonValueKind.Object, JsonTypeInfoKind.Dictionary):
                var map = new JsonObject();
                foreach (var entry in value.EnumerateObject())
                {
                    map[entry.Name] = NormalizeItem(entry.Value);
                }

                return map;
            case (JsonValueKind.Array, JsonTypeInfoKind.Enumerable):
                return new JsonArray([.. value.EnumerateArray().Select(NormalizeItem)]);
            case (JsonValueKind.String, _):
                return JsonValue.Create(value.GetString()!);
            default:
                return JsonNode.Parse(value.GetRawText())!;
        }

        JsonNode NormalizeItem(JsonElement item) => Normalize(item, type.Options.GetTypeInfo(type.ElementType!));
    }

    private static JsonObject NormalizeObject(JsonElement value, JsonTypeInfo type)
    {
        var result = new JsonObject();
        foreach (var field in value.EnumerateObject())
        {
            var name = field.Name.Replace("_", "", StringComparison.Ordinal);
            var property = type.Properties.FirstOrDefault(known => ConsulNames.AreEqual(known.Name, name));
            if (property?.Set is null)
            {
                RequireHarmless(field, name, type.Type);
            }
            else if (field.Value.ValueKind == JsonValueKind.Null || IsString(field.Value, ""))
            {
                result.Remove(property.Name);
            }
            else
            {
                result[property.Name] = Normalize(field.Value, type.Options.GetTypeInfo(property.PropertyType));
            }
        }

        return result;
    }

    private static void RequireHarmless(JsonProperty field, string name, Type type)
    {
        // Ignore empty fields, because clients of newer Consul versions also send fields that they do not use.
        if (IsEmpty(field.Value))
        {
            return;
        }

        if (IsListed(["Namespace", "Partition"]))
        {
            if (!IsString(field.Value, "default"))
            {
                throw new FormatException($"field \"{field.Name}\" is a Consul Enterprise feature: remove it");
            }

            return;
        }

        var ignored = type.GetCustomAttribute<IgnoredFieldsAttribute>()?.Names ?? [];
        if (ignored is [IgnoredFieldsAttribute.Any] || IsListed(ignored))
        {
            return;
        }

        var unsupported = type.GetCustomAttributes<UnsupportedFieldsAttribute>()
            .FirstOrDefault(fields => IsListed(fields.Names));
        throw new FormatException(
            unsupported is null
                ? $"json: unknown field \"{field.Name}\""
                : $"field \"{field.Name}\" is not supported by PaxosStore: {unsupported.Advice}"
        );

        bool IsListed(string[] names) => names.Contains(name, StringComparer.OrdinalIgnoreCase);
    }

    private static bool IsString(JsonElement value, string text) =>
        value.ValueKind == JsonValueKind.String && value.ValueEquals(text);

    private static bool IsEmpty(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => value.EnumerateObject().All(field => IsEmpty(field.Value)),
            JsonValueKind.Array => value.GetArrayLength() == 0,
            JsonValueKind.String => value.ValueEquals(""),
            JsonValueKind.Number => value.TryGetInt64(out var number) && number == 0,
            JsonValueKind.True => false,
            _ => true,
        };
}
