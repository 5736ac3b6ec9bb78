using System.Buffers;
using System.Text;
using System.Text.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Calls;

/// <summary>Writes Consul's JSON to a streamed reply.</summary>
internal sealed class JsonReply(Utf8JsonWriter json, ReplyStream body)
{
    public Utf8JsonWriter Json => json;

    public async ValueTask WriteArrayAsync<T>(IEnumerable<T> items, Action<T> write)
    {
        json.WriteStartArray();
        foreach (var item in items)
        {
            json.Flush();
            if (body.IsFull)
            {
                await body.FlushAsync();
            }

            write(item);
        }

        json.WriteEndArray();
    }

    /// <summary>Writes a key with its lock. Its value is null if it is empty or was not asked for.</summary>
    public void WriteKey(ConsulEntry entry)
    {
        json.WriteStartObject();
        json.WriteNumber("LockIndex"u8, entry.LockIndex);
        json.WriteString("Key"u8, Encoding.UTF8.GetString(entry.Key.Span));
        json.WriteNumber("Flags"u8, entry.Flags);
        json.WritePropertyName("Value"u8);
        if (entry.Stored is { Length: > 0 } value)
        {
            // Give the JSON writer only the opening quote, so that it considers the value written. Then write the
            // base64 text and the closing quote directly to the body, which can stream a large value from its file.
            json.WriteRawValue("\""u8, skipInputValidation: true);
            json.Flush();
            body.WriteValue(value, asBase64: true);
            body.Write("\""u8);
        }
        else
        {
            json.WriteNullValue();
        }

        if (entry.Session != 0)
        {
            json.WriteString("Session"u8, ConsulIds.FormatSession(entry.Session));
        }

        json.WriteNumber("CreateIndex"u8, entry.CreateRevision);
        json.WriteNumber("ModifyIndex"u8, entry.ModRevision);
        json.WriteEndObject();
    }
}
