using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>
/// Parses the rules of a policy. HCL and JSON both reduce to paths that end in a value, such as <c>key_prefix, "a/",
/// policy = "read"</c>. An unknown rule is an error, because it may be meant to deny access.
/// </summary>
internal static class AclRuleParser
{
    private const string PrefixSuffix = "_prefix";

    /// <exception cref="ConsulException">The rules are invalid.</exception>
    internal static ImmutableArray<AclRule> Parse(string text)
    {
        var rules = ImmutableArray.CreateBuilder<AclRule>();
        AddRules(rules, [], Read(text));
        return rules.ToImmutable();
    }

    private static JsonObject Read(string text)
    {
        try
        {
            return HclReader.Parse(text);
        }
        catch (FormatException e)
        {
            throw Error(e.Message);
        }
    }

    private static void AddRules(ImmutableArray<AclRule>.Builder rules, string[] path, JsonNode? node)
    {
        switch (node)
        {
            case JsonObject { Count: 0 } or JsonArray { Count: 0 } when path.Length > 1:
                throw Error($"{string.Join(' ', path)} has no policy");
            case JsonObject fields:
                foreach (var (name, value) in fields)
                {
                    AddRules(rules, [.. path, name], value);
                }

                break;
            case JsonArray items:
                foreach (var item in items)
                {
                    AddRules(rules, path, item);
                }

                break;
            case JsonValue level when level.GetValueKind() == JsonValueKind.String:
                AddRule(rules, path, level.GetValue<string>());
                break;
            default:
                throw Error($"{string.Join(' ', path)} needs a quoted string");
        }
    }

    private static void AddRule(ImmutableArray<AclRule>.Builder rules, string[] path, string level)
    {
        var isPrefix = path[0].EndsWith(PrefixSuffix, StringComparison.Ordinal);
        var kind = isPrefix ? path[0][..^PrefixSuffix.Length] : path[0];
        var access = level switch
        {
            "deny" => Access.None,
            "read" => Access.Read,
            "list" when kind == "key" => Access.Read,
            "write" => Access.ReadWrite,
            _ => throw ConsulException.ServerError($"Invalid {kind} policy: \"{level}\" is not read, write or deny"),
        };

        // Accept and ignore the rules for features that the store lacks, so that existing Consul policies still load.
        var isUnused = path is ["keyring" or "mesh" or "peering"] or ["service" or "service_prefix", _, "intentions"];
        if (isUnused)
        {
            return;
        }

        var resource = EnumNames.Parse<AclResource>(kind);
        var hasName = resource is not (null or AclResource.Operator or AclResource.Acl);
        var name = path switch
        {
            [_, var label, "policy"] when hasName => label,
            ["operator" or "acl"] => "",
            _ => throw Error($"{string.Join(' ', path)} is not a known rule"),
        };
        rules.Add(new AclRule(resource!.Value, name, isPrefix, access));
    }

    private static ConsulException Error(string reason) =>
        ConsulException.ServerError("Failed to parse ACL rules: " + reason);
}
