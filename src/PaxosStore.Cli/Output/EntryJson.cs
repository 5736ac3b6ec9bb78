using System.Text.Json.Nodes;
using System.Text.Unicode;
using PaxosStore.Client;

namespace PaxosStore.Cli.Output;

/// <summary>The JSON form of keys and changes.</summary>
internal static class EntryJson
{
    internal static JsonObject From(Entry entry, bool withValue = true) => AddEntry([], entry, withValue);

    internal static JsonObject From(WatchEvent change)
    {
        if (change.Kind == WatchEventKind.Put)
        {
            return AddEntry(new JsonObject { ["event"] = "put" }, change.Entry, withValue: true);
        }

        var json = new JsonObject { ["event"] = "delete" };
        AddBytes(json, "key", change.Entry.Key);
        json["mod_revision"] = change.Entry.ModRevision;
        return json;
    }

    /// <summary>Adds valid UTF-8 as text under the name, and other bytes under the name plus <c>_base64</c>.</summary>
    internal static void AddBytes(JsonObject json, string name, Bytes bytes)
    {
        if (Utf8.IsValid(bytes.Memory.Span))
        {
            json[name] = bytes.ToString();
        }
        else
        {
            json[name + "_base64"] = Convert.ToBase64String(bytes.Memory.Span);
        }
    }

    private static JsonObject AddEntry(JsonObject json, Entry entry, bool withValue)
    {
        AddBytes(json, "key", entry.Key);
        if (withValue)
        {
            AddBytes(json, "value", entry.Value);
        }

        json["create_revision"] = entry.CreateRevision;
        json["mod_revision"] = entry.ModRevision;
        json["version"] = entry.Version;
        json["lease"] = entry.LeaseId == 0 ? null : $"{entry.LeaseId:x}";
        return json;
    }
}
