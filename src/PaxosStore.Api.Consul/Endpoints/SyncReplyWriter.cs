using System.Text.Json;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary>
/// Sends a <see cref="SyncReply"/> one entry at a time. A service with many tags takes 30 times its stored size once it
/// is decoded, and escaped text six times, so the whole reply might not fit into the member's memory.
/// </summary>
internal static class SyncReplyWriter
{
    internal static async ValueTask WriteAsync(JsonReply output, SyncReply reply)
    {
        var json = output.Json;
        json.WriteStartObject();
        json.WriteBoolean(nameof(reply.IsOpen), reply.IsOpen);
        json.WritePropertyName(nameof(reply.Rights));
        JsonSerializer.Serialize(json, reply.Rights, AgentJson.Default.DictionaryStringTokenRights!);
        json.WritePropertyName(nameof(reply.Entries));
        if (reply.Entries is { } entries)
        {
            await WriteAsync(output, entries);
        }
        else
        {
            json.WriteNullValue();
        }

        json.WriteEndObject();
    }

    private static async ValueTask WriteAsync(JsonReply output, NodeEntries entries)
    {
        var json = output.Json;
        var types = AgentJson.Default;
        json.WriteStartObject();
        json.WriteString(nameof(entries.Version), entries.Version);
        json.WriteString(nameof(entries.NodeId), entries.NodeId);
        json.WritePropertyName(nameof(entries.Files));
        JsonSerializer.Serialize(json, entries.Files, types.FileManifest);
        json.WritePropertyName(nameof(entries.Services));
        await output.WriteArrayAsync(entries.Services, item =>
            JsonSerializer.Serialize(json, item, types.CatalogService)
        );
        json.WritePropertyName(nameof(entries.Checks));
        await output.WriteArrayAsync(entries.Checks, item => JsonSerializer.Serialize(json, item, types.StoredCheck));
        json.WriteEndObject();
    }
}
