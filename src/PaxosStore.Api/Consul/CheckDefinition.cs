using System.Text;
using System.Text.Json;

namespace PaxosStore.Api.Consul;

/// <summary>
/// How a check is run, as canonical JSON: equal definitions are equal texts, so that registering again changes nothing.
/// </summary>
internal static class CheckDefinition
{
    /// <summary>
    /// The fields of a check that say how it is run; those that are empty are left out. No field at all gives an empty
    /// text.
    /// </summary>
    /// <exception cref="ConsulException">A field has the wrong type.</exception>
    internal static string Of(JsonElement check)
    {
        using var text = new MemoryStream();
        using (var json = new Utf8JsonWriter(text))
        {
            json.WriteStartObject();
            Duration(json, check, "Interval");
            Number(json, check, "OutputMaxSize");
            Duration(json, check, "Timeout");
            Duration(json, check, "DeregisterCriticalServiceAfter");
            Text(json, check, "HTTP");
            Flag(json, check, "TLSSkipVerify");
            Header(json, check);
            Text(json, check, "Method");
            Text(json, check, "Body");
            Text(json, check, "TCP");
            Text(json, check, "GRPC");
            Flag(json, check, "GRPCUseTLS");
            Text(json, check, "AliasNode");
            Text(json, check, "AliasService");
            Number(json, check, "SuccessBeforePassing");
            Number(json, check, "FailuresBeforeCritical");
            json.WriteEndObject();
        }

        return text.Length == 2 ? "" : Encoding.UTF8.GetString(text.ToArray());
    }

    /// <summary>What kind of probe a definition describes; empty for none.</summary>
    internal static string KindOf(string definition)
    {
        if (definition.Length == 0)
        {
            return "";
        }

        using var json = JsonDocument.Parse(definition);
        var kind = KindOf(json.RootElement);
        return kind == "alias" || json.RootElement.Field("Interval") is not null ? kind : "";
    }

    /// <summary>What kind of probe the fields of a check name; empty for none.</summary>
    internal static string KindOf(JsonElement check)
    {
        if (check.Text("GRPC").Length > 0)
        {
            return "grpc";
        }

        if (check.Text("HTTP").Length > 0)
        {
            return "http";
        }

        if (check.Text("TCP").Length > 0)
        {
            return "tcp";
        }

        return check.Text("AliasService").Length > 0 || check.Text("AliasNode").Length > 0 ? "alias" : "";
    }

    private static void Text(Utf8JsonWriter json, JsonElement check, string name)
    {
        if (check.Text(name) is { Length: > 0 } text)
        {
            json.WriteString(name, text);
        }
    }

    private static void Flag(Utf8JsonWriter json, JsonElement check, string name)
    {
        if (check.Flag(name))
        {
            json.WriteBoolean(name, true);
        }
    }

    private static void Number(Utf8JsonWriter json, JsonElement check, string name)
    {
        if (check.Signed(name) is not 0 and var number)
        {
            json.WriteNumber(name, number);
        }
    }

    private static void Duration(Utf8JsonWriter json, JsonElement check, string name)
    {
        if (check.Duration(name) is var duration && duration != TimeSpan.Zero)
        {
            json.WriteString(name, Durations.Format(duration));
        }
    }

    private static void Header(Utf8JsonWriter json, JsonElement check)
    {
        if (check.Field("Header") is not { } header)
        {
            return;
        }

        if (header.ValueKind != JsonValueKind.Object)
        {
            throw ConsulJson.WrongType("Header");
        }

        var lines = header.EnumerateObject().OrderBy(line => line.Name, StringComparer.Ordinal).ToList();
        if (lines.Count == 0)
        {
            return;
        }

        json.WriteStartObject("Header");
        foreach (var line in lines)
        {
            json.Texts(line.Name, ConsulJson.TextList(line.Value, line.Name));
        }

        json.WriteEndObject();
    }
}
