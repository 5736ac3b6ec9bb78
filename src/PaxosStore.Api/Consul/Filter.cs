using System.Buffers;
using System.Text.Json;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Selects the items of a list by the expression in <c>?filter=</c>, which is evaluated on the JSON of each item.
/// </summary>
internal sealed class Filter
{
    // The fields that an expression may name, with an example of their type. A star stands for any key, the first item
    // of a list for all items.
    internal static readonly JsonElement Node = Example(
        """{"ID":"","Node":"","Address":"","Datacenter":"","TaggedAddresses":{"*":""},"Meta":{"*":""}}"""
    );

    internal static readonly JsonElement Service = Example(
        """
        {"Kind":"","ID":"","Service":"","Tags":[""],"Address":"","TaggedAddresses":{"*":{"Address":"","Port":0}},"Meta":{"*":""},"Port":0,
         "Weights":{"Passing":0,"Warning":0},"EnableTagOverride":false,"Connect":{"Native":false}}
        """
    );

    internal static readonly JsonElement Check = Example(
        """{"Node":"","CheckID":"","Name":"","Status":"","Notes":"","Output":"","ServiceID":"","ServiceName":"","ServiceTags":[""],"Type":""}"""
    );

    internal static readonly JsonElement HealthyService = Example(
        $$"""{"Node":{{Node}},"Service":{{Service}},"Checks":[{{Check}}]}"""
    );

    internal static readonly JsonElement Instance = Example(
        """
        {"ID":"","Node":"","Address":"","Datacenter":"","TaggedAddresses":{"*":""},"NodeMeta":{"*":""},"ServiceKind":"","ServiceID":"","ServiceName":"","ServiceTags":[""],
         "ServiceAddress":"","ServiceTaggedAddresses":{"*":{"Address":"","Port":0}},"ServiceWeights":{"Passing":0,"Warning":0},"ServiceMeta":{"*":""},"ServicePort":0,
         "ServiceEnableTagOverride":false,"ServiceConnect":{"Native":false}}
        """
    );

    // Null selects all items.
    private readonly Predicate<JsonElement>? _expression;

    private Filter(Predicate<JsonElement>? expression) => _expression = expression;

    /// <summary>The filter of a request.</summary>
    /// <param name="call">The request.</param>
    /// <param name="example">An item as it may look.</param>
    /// <exception cref="ConsulException">The expression is wrong.</exception>
    internal static Filter Of(ConsulCall call, JsonElement example) =>
        new(
            call.First("filter") is { } text && !string.IsNullOrWhiteSpace(text)
                ? new FilterParser(text, example).Parse()
                : null
        );

    /// <summary>Writes a list of the selected items.</summary>
    internal void List<T>(Utf8JsonWriter json, IEnumerable<T> items, Func<Utf8JsonWriter, Action<T>> write)
    {
        json.WriteStartArray();
        foreach (var item in items)
        {
            Write(json, item, write, name: null);
        }

        json.WriteEndArray();
    }

    /// <summary>Writes an object of the selected items.</summary>
    internal void Map<T>(
        Utf8JsonWriter json,
        IEnumerable<T> items,
        Func<T, string> name,
        Func<Utf8JsonWriter, Action<T>> write
    )
    {
        json.WriteStartObject();
        foreach (var item in items)
        {
            Write(json, item, write, name(item));
        }

        json.WriteEndObject();
    }

    private void Write<T>(Utf8JsonWriter json, T item, Func<Utf8JsonWriter, Action<T>> write, string? name)
    {
        if (_expression is not null && !IsSelected(item, write))
        {
            return;
        }

        if (name is not null)
        {
            json.WritePropertyName(name);
        }

        write(json)(item);
    }

    private bool IsSelected<T>(T item, Func<Utf8JsonWriter, Action<T>> write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
        {
            write(json)(item);
        }

        using var document = JsonDocument.Parse(bytes.WrittenMemory);
        return _expression!(document.RootElement);
    }

    private static JsonElement Example(string json) => JsonDocument.Parse(json).RootElement;
}
