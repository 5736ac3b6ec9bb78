using System.Collections.Concurrent;
using System.Text;
using Google.Protobuf.Reflection;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Looks up the fields of a protobuf message by their JSON names.</summary>
internal sealed class JsonFields
{
    private static readonly ConcurrentDictionary<MessageDescriptor, JsonFields> Cache = new();

    private readonly Dictionary<string, JsonField> _byName = new(StringComparer.Ordinal);

    private JsonFields(MessageDescriptor message)
    {
        InOrder = [.. message.Fields.InDeclarationOrder().Select(field => new JsonField(field))];
        foreach (var field in InOrder)
        {
            _byName[field.Descriptor.JsonName] = field;
            _byName[field.Descriptor.Name] = field;
        }
    }

    /// <summary>The fields in the order of their declaration, which is also their order in JSON.</summary>
    internal IReadOnlyList<JsonField> InOrder { get; }

    internal static JsonFields Of(MessageDescriptor message) => Cache.GetOrAdd(message, static m => new JsonFields(m));

    /// <summary>
    /// Returns the field with that name, as in the proto file or in camel case; null when there is none.
    /// </summary>
    internal JsonField? Find(string name) => _byName.GetValueOrDefault(name);
}

/// <summary>The JSON metadata of a protobuf field.</summary>
internal sealed class JsonField(FieldDescriptor descriptor)
{
    internal FieldDescriptor Descriptor { get; } = descriptor;

    /// <summary>Gets the UTF-8 bytes of <c>"name":</c>.</summary>
    internal byte[] Label { get; } = Encoding.UTF8.GetBytes($"\"{descriptor.Name}\":");

    /// <summary>Gets the Go type name that error messages use for this field.</summary>
    internal string GoType { get; } =
        descriptor.FieldType switch
        {
            FieldType.Bytes => "[]uint8",
            FieldType.Message => "map[string]json.RawMessage",
            FieldType.Enum => GetGoName(descriptor.EnumType),
            _ => descriptor.FieldType.ToString().ToLowerInvariant(),
        };

    // Nested types: package.Outer_Inner.
    private static string GetGoName(EnumDescriptor type)
    {
        var package = type.File.Package;
        return $"{package}.{type.FullName[(package.Length + 1)..].Replace('.', '_')}";
    }
}
