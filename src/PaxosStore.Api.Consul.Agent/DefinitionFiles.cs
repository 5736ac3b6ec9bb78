using System.Text;
using System.Text.Json.Nodes;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Formats.Consul;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>One service of a file with its checks, or one check outside a service.</summary>
internal sealed record FileDefinition(EntryRegistration Registration, Registrant By);

/// <summary>The services and checks of a <c>consul.d</c> directory, validated by the servers' rules.</summary>
internal sealed class DefinitionFiles(bool allowsScripts, IReadOnlyCollection<string> waived)
{
    private const string AnyNode = "node";

    internal List<FileDefinition> Services { get; } = [];

    internal List<FileDefinition> Checks { get; } = [];

    internal SortedSet<string> ServiceIds { get; } = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The IDs of all checks, including those inside services.</summary>
    internal SortedSet<string> CheckIds { get; } = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The script checks by ID.</summary>
    internal Dictionary<string, ScriptCheck> Scripts { get; } = new(StringComparer.OrdinalIgnoreCase);

    internal Dictionary<string, string> NodeMeta { get; } = [];

    internal Dictionary<string, string> TaggedAddresses { get; } = [];

    /// <summary>Files such as WEB.HCL, which look like definitions. Consul skips them too.</summary>
    internal List<string> SkippedFiles { get; } = [];

    internal AgentSettings Settings { get; } = new(waived);

    /// <exception cref="IOException">
    /// A file is invalid, or has a setting that the agent would not honour.
    /// </exception>
    internal static DefinitionFiles Read(AgentOptions options)
    {
        var files = Read(options.ConfigDirectory, options.EnableLocalScriptChecks, options.IgnoredSettings);
        files.Settings.RequireHonoured(options);
        return files;
    }

    /// <exception cref="IOException">A file is unreadable or invalid.</exception>
    internal static DefinitionFiles Read(
        string? directory,
        bool allowsScripts = false,
        IReadOnlyCollection<string>? waived = null
    )
    {
        var files = new DefinitionFiles(allowsScripts, waived ?? []);
        var current = directory;
        try
        {
            var paths = directory is null ? [] : Directory.GetFiles(directory);
            foreach (var path in paths.Where(IsDefinitionFile).Order(StringComparer.Ordinal))
            {
                current = path;
                files.AddFile(path, HclReader.Parse(TextFile.Read(path)));
            }

            files.CompleteTokens();
            files.SkippedFiles.AddRange(
                paths.Where(path => !IsDefinitionFile(path) && IsDefinitionFile(path.ToLowerInvariant()))
            );
            return files;
        }
        catch (Exception e) when (e is FormatException or ConsulException or UnauthorizedAccessException)
        {
            throw new IOException($"{current}: {e.Message}", e);
        }
    }

    private static bool IsDefinitionFile(string path) => Path.GetExtension(path) is ".json" or ".hcl";

    /// <summary>The token for definitions without one may stand in any file, so this comes after all of them.</summary>
    private void CompleteTokens()
    {
        var token = Settings.FindToken("acl.tokens.config_file_service_registration");
        foreach (var definitions in (List<FileDefinition>[])[Services, Checks])
        {
            for (var i = 0; i < definitions.Count; i++)
            {
                var by = definitions[i].By;
                definitions[i] = definitions[i] with { By = by with { Token = by.Token.IfEmpty(token) } };
            }
        }
    }

    private void AddFile(string path, JsonObject root)
    {
        Take(root, "service").ForEach(service => AddService(path, service));
        Take(root, "check").ForEach(check => AddCheck(path, check));
        TakeMap(root, "node_meta", NodeMeta);
        TakeMap(root, "tagged_addresses", TaggedAddresses);
        if (ServiceRegistration.FindMetaError(NodeMeta) is { } error)
        {
            throw new FormatException($"node_meta: {error}");
        }

        Settings.Add(path, root);
    }

    private void AddService(string path, JsonObject json)
    {
        var checks = Take(json, "check");
        var scripts = checks.ConvertAll(TakeScript);
        json["checks"] = new JsonArray([.. checks]);
        MergeBlocks(json, "meta");
        CompleteWeights(json);
        var body = Encoding.UTF8.GetBytes(json.ToJsonString());
        var registration = RequestDecoder.Decode(body, ConsulJson.Contract<ServiceRegistration>(), "");
        var service = registration.ToRecord(AnyNode);
        if (!ServiceIds.Add(service.Id))
        {
            throw new FormatException($"service \"{service.Id}\" is defined twice: give each instance its own id");
        }

        CatalogCheck[] records = [.. registration.ToCheckRecords(service)];
        foreach (var (check, script) in records.Zip(scripts))
        {
            AddCheckId(check.Id, script);
        }

        Services.Add(new(new(service, records, ReplacesChecks: false), new Registrant(GetToken(json), path)));
    }

    private void AddCheck(string path, JsonObject json)
    {
        var script = TakeScript(json);
        var body = Encoding.UTF8.GetBytes(json.ToJsonString());
        var registration = RequestDecoder.Decode(body, ConsulJson.Contract<CheckRegistration>(), "");
        if (registration.Name.Length == 0)
        {
            throw new FormatException("a check outside a service needs a name");
        }

        var check = registration.ToRecord(AnyNode, "Bad check status");
        AddCheckId(check.Id, script);
        Checks.Add(new(new(Service: null, [check], ReplacesChecks: false), new Registrant(GetToken(json), path)));
    }

    private void AddCheckId(string id, ScriptCheck? script)
    {
        if (ConsulNames.AreEqual(id, CatalogCheck.NodeAlive) || !CheckIds.Add(id))
        {
            throw new FormatException($"check ID \"{id}\" is in use: give each check its own id");
        }

        if (script is not null)
        {
            Scripts.Add(id, script);
        }
    }

    /// <summary>Replaces the command line of a script check with a marker, and returns the script or null.</summary>
    private ScriptCheck? TakeScript(JsonObject json)
    {
        var body = Encoding.UTF8.GetBytes(json.ToJsonString());
        var check = RequestDecoder.Decode(body, ConsulJson.Contract<CheckRegistration>(), "");
        if (!check.IsScript)
        {
            return null;
        }

        var arguments = check.Args.Length > 0 ? check.Args : check.ScriptArgs;
        var error = check switch
        {
            { DockerContainerID.Length: > 0 } =>
                "the agent runs no Docker checks: call docker exec from a script check",
            _ when !allowsScripts => "script checks are off: start the agent with --enable-local-script-checks",
            { Kind: not CheckKind.None } => "a script check must have no other target",
            _ when arguments[0].Length == 0 => "args must start with a program",
            _ => null,
        };
        if (error is not null)
        {
            throw new FormatException(error);
        }

        var fields = json.Select(field => field.Key).Where(IsCommandLine).ToList();
        fields.ForEach(field => json.Remove(field));
        json[nameof(CheckDefinition.LocalScript)] = true;
        return new ScriptCheck(arguments, check);

        static bool IsCommandLine(string field) => field.ToLowerInvariant() is "args" or "scriptargs" or "script_args";
    }

    private static string GetToken(JsonObject json)
    {
        var token = json.FirstOrDefault(field => ConsulNames.AreEqual(field.Key, "token")).Value?.ToString() ?? "";
        return ConsulNames.IsIdentifier(token) ? token : throw new FormatException("token must be a SecretID");
    }

    /// <summary>In a file, a missing weight is 1. Over HTTP it is 0.</summary>
    private static void CompleteWeights(JsonObject service)
    {
        var weights = new JsonObject { ["passing"] = 1, ["warning"] = 1 };
        foreach (var (name, value) in Take(service, "weight").SelectMany(block => block))
        {
            weights[name.ToLowerInvariant()] = value?.DeepClone() ?? 1;
        }

        service["weights"] = weights;
    }

    /// <summary>HCL may repeat a map, or write it as a list of blocks.</summary>
    private static void MergeBlocks(JsonObject parent, string name)
    {
        if (parent[name] is JsonArray)
        {
            Dictionary<string, string> map = [];
            TakeMap(parent, name, map);
            parent[name] = new JsonObject(map.Select(pair => KeyValuePair.Create(pair.Key, (JsonNode?)pair.Value)));
        }
    }

    /// <summary>Moves the pairs of a block to a map. As in Consul, a later file overrides an earlier one.</summary>
    private static void TakeMap(JsonObject parent, string name, Dictionary<string, string> map)
    {
        foreach (var (key, value) in Take(parent, name).SelectMany(block => block))
        {
            map[key] =
                value is JsonValue ? value.ToString() : throw new FormatException($"{name}.{key} must be a text");
        }
    }

    /// <summary>Removes and returns the blocks that have the name or its plural.</summary>
    private static List<JsonObject> Take(JsonObject parent, string name)
    {
        var blocks = new List<JsonObject>();
        var fields = parent.Where(field =>
            ConsulNames.AreEqual(field.Key, name) || ConsulNames.AreEqual(field.Key, name + "s")
        );

        // The plural comes first, because Consul numbers the checks of a service in a file in that order.
        foreach (var (key, value) in fields.OrderByDescending(field => field.Key.Length).ToList())
        {
            parent.Remove(key);
            Add(value);
        }

        return blocks;

        void Add(JsonNode? value)
        {
            switch (value)
            {
                case JsonArray list:
                    list.ToList().ForEach(Add);
                    break;
                case JsonObject { Count: > 0 } block:
                    blocks.Add(block.DeepClone().AsObject());
                    break;
                case JsonValue:
                    throw new FormatException($"{name} must be a block");
            }
        }
    }
}
