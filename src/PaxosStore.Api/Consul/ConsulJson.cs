using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>Records in Consul's JSON, and what its clients send.</summary>
internal static class ConsulJson
{
    // A session's id is its lease behind a fixed beginning.
    private const string SessionPrefix = "70617878-6f73-4000-";

    /// <summary>A key; its value is <c>null</c> when it is empty or was not asked for.</summary>
    internal static void Write(this Utf8JsonWriter writer, ConsulEntry entry)
    {
        writer.WriteStartObject();
        writer.WriteNumber("LockIndex", entry.LockIndex);
        writer.WriteString("Key", Encoding.UTF8.GetString(entry.Key.Span));
        writer.WriteNumber("Flags", entry.Flags);
        if (entry.Value is { IsEmpty: false } value)
        {
            writer.WriteBase64String("Value", value.Span);
        }
        else
        {
            writer.WriteNull("Value");
        }

        if (entry.Session != 0)
        {
            writer.WriteString("Session", SessionId(entry.Session));
        }

        writer.WriteNumber("CreateIndex", entry.CreateRevision);
        writer.WriteNumber("ModifyIndex", entry.ModRevision);
        writer.WriteEndObject();
    }

    internal static void Write(this Utf8JsonWriter writer, Recorded<CatalogSession> session)
    {
        var record = session.Record;
        writer.WriteStartObject();
        writer.WriteString("ID", SessionId(record.Id));
        writer.WriteString("Name", record.Name);
        writer.WriteString("Node", record.Node);
        writer.WriteNumber("LockDelay", record.LockDelay.Ticks * 100);
        writer.WriteString("Behavior", record.DeletesKeys ? "delete" : "release");
        writer.WriteString("TTL", record.Ttl);
        writer.Texts("NodeChecks", record.NodeChecks);
        writer.WritePropertyName("ServiceChecks");
        if (record.ServiceChecks.IsEmpty)
        {
            writer.WriteNullValue();
        }
        else
        {
            writer.List(record.ServiceChecks, id =>
            {
                writer.WriteStartObject();
                writer.WriteString("ID", id);
                writer.WriteString("Namespace", "");
                writer.WriteEndObject();
            });
        }

        writer.WriteNumber("CreateIndex", session.CreateRevision);
        writer.WriteNumber("ModifyIndex", session.ModRevision);
        writer.WriteEndObject();
    }

    internal static void Texts(this Utf8JsonWriter writer, string name, IEnumerable<string> texts)
    {
        writer.WriteStartArray(name);
        foreach (var text in texts)
        {
            writer.WriteStringValue(text);
        }

        writer.WriteEndArray();
    }

    internal static void List<T>(this Utf8JsonWriter writer, IEnumerable<T> items, Action<T> write)
    {
        writer.WriteStartArray();
        foreach (var item in items)
        {
            write(item);
        }

        writer.WriteEndArray();
    }

    /// <summary>Id of a server's node.</summary>
    internal static string ServerId(ulong member) =>
        $"{(uint)member:x8}-{(ushort)(member >> 32):x4}-4000-8000-{member >> 48:x4}70617878";

    /// <summary>
    /// Id of an event. Its clients make an index of it, the one half XOR the other, and compare that with the index of
    /// the list: it must be the revision.
    /// </summary>
    internal static string EventId(long revision)
    {
        var other = 0x7061_7878_6f73_4002 ^ revision;
        return $"70617878-6f73-4002-{(ulong)other >> 48:x4}-{other & 0xFFFF_FFFF_FFFF:x12}";
    }

    internal static string SessionId(long lease) =>
        $"{SessionPrefix}{(ulong)lease >> 48:x4}-{lease & 0xFFFF_FFFF_FFFF:x12}";

    /// <summary>The lease of a session's id; 0 for an id that none of ours has.</summary>
    /// <exception cref="ConsulException">It is no UUID.</exception>
    internal static long Session(string id)
    {
        if (id.Length != 36)
        {
            throw ConsulException.Fault("failed session lookup: index error: UUID must be 36 characters");
        }

        var digits = id[19..].Replace("-", "", StringComparison.Ordinal);
        return
            id.StartsWith(SessionPrefix, StringComparison.OrdinalIgnoreCase)
            && long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var lease)
            ? lease
            : 0;
    }

    /// <summary>
    /// A field whatever the case of its name, and with or without underscores; the last of several counts. Null when it
    /// is not there or <c>null</c>.
    /// </summary>
    internal static JsonElement? Field(this JsonElement json, string name)
    {
        JsonElement? found = null;
        if (json.ValueKind != JsonValueKind.Object)
        {
            return null;
        }

        foreach (var field in json.EnumerateObject())
        {
            if (
                string.Equals(
                    field.Name.Replace("_", "", StringComparison.Ordinal),
                    name,
                    StringComparison.OrdinalIgnoreCase
                )
            )
            {
                found = field.Value.ValueKind == JsonValueKind.Null ? null : field.Value;
            }
        }

        return found;
    }

    /// <summary>A text; empty when it is not there.</summary>
    /// <exception cref="ConsulException">It is something else.</exception>
    internal static string Text(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => "",
            { ValueKind: JsonValueKind.String } text => text.GetString()!,
            _ => throw WrongType(name),
        };

    /// <exception cref="ConsulException">It is no whole number.</exception>
    internal static ulong Unsigned(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => 0,
            { ValueKind: JsonValueKind.Number } number when number.TryGetUInt64(out var value) => value,
            _ => throw WrongType(name),
        };

    /// <exception cref="ConsulException">It is no whole number.</exception>
    internal static long Signed(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => 0,
            { ValueKind: JsonValueKind.Number } number when number.TryGetInt64(out var value) => value,
            _ => throw WrongType(name),
        };

    /// <exception cref="ConsulException">It is neither true nor false.</exception>
    internal static bool Flag(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => false,
            { ValueKind: JsonValueKind.True or JsonValueKind.False } flag => flag.GetBoolean(),
            _ => throw WrongType(name),
        };

    /// <summary>A duration in Go's form, or nanoseconds; zero when it is not there.</summary>
    /// <exception cref="ConsulException">It is none.</exception>
    internal static TimeSpan Duration(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => TimeSpan.Zero,
            { ValueKind: JsonValueKind.Number } number when number.TryGetInt64(out var nanoseconds) => new TimeSpan(
                nanoseconds / 100
            ),
            { ValueKind: JsonValueKind.String } text when text.GetString()!.Length == 0 => TimeSpan.Zero,
            { ValueKind: JsonValueKind.String } text => Durations.Parse(text.GetString()!)
                ?? throw ConsulException.BadRequest($"Request decode failed: time: invalid duration \"{text}\""),
            _ => throw WrongType(name),
        };

    /// <exception cref="ConsulException">It is no list of texts.</exception>
    internal static string[]? Texts(this JsonElement json, string name) =>
        json.Field(name) is { } list ? TextList(list, name) : null;

    /// <exception cref="ConsulException">It is no list of texts.</exception>
    internal static string[] TextList(JsonElement list, string name) =>
        list.ValueKind == JsonValueKind.Array
            ?
            [
                .. list.EnumerateArray()
                    .Select(item => item.ValueKind == JsonValueKind.String ? item.GetString()! : throw WrongType(name)),
            ]
            : throw WrongType(name);

    /// <summary>The items of a list; none when it is not there.</summary>
    /// <exception cref="ConsulException">It is no list.</exception>
    internal static IEnumerable<JsonElement> Items(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => [],
            { ValueKind: JsonValueKind.Array } list => list.EnumerateArray(),
            _ => throw WrongType(name),
        };

    /// <summary>Names and texts; none when it is not there.</summary>
    /// <exception cref="ConsulException">It is something else.</exception>
    internal static ImmutableSortedDictionary<string, string> Map(this JsonElement json, string name)
    {
        var map = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        foreach (var (key, value) in json.Fields(name))
        {
            map[key] = value.ValueKind == JsonValueKind.String ? value.GetString()! : throw WrongType(name);
        }

        return map.ToImmutable();
    }

    /// <summary>The fields of an object; none when it is not there.</summary>
    /// <exception cref="ConsulException">It is no object.</exception>
    internal static IEnumerable<(string Name, JsonElement Value)> Fields(this JsonElement json, string name) =>
        json.Field(name) switch
        {
            null => [],
            { ValueKind: JsonValueKind.Object } fields => fields
                .EnumerateObject()
                .Select(field => (field.Name, field.Value)),
            _ => throw WrongType(name),
        };

    internal static ConsulException WrongType(string name) =>
        ConsulException.BadRequest($"Request decode failed: {name} has the wrong type");
}
