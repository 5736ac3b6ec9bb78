using System.Text.Json;
using System.Text.Json.Serialization;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>An auth method.</summary>
[UnsupportedFields("there are no namespaces, so remove the field", "NamespaceRules")]
internal sealed record AuthMethodInfo : Indexed
{
    public string Name { get; set; } = "";
    public string Type { get; set; } = "";

    [OmitEmpty]
    public string DisplayName { get; set; } = "";

    [OmitEmpty]
    public string Description { get; set; } = "";

    /// <summary>How long the token of a login lasts. Zero means until its logout.</summary>
    [OmitEmpty]
    public TimeSpan MaxTokenTTL { get; set; }

    [OmitEmpty]
    public string TokenLocality { get; set; } = "";

    /// <summary>The settings of the type, as the client wrote them. Lists leave them out.</summary>
    [OmitEmpty]
    public JsonElement? Config { get; set; }

    internal static AuthMethodInfo From(Recorded<AclAuthMethod> method) =>
        JsonSerializer.Deserialize(method.Record.Definition, ConsulJson.Contract<AuthMethodInfo>())! with
        {
            CreateIndex = method.CreateRevision,
            ModifyIndex = method.ModRevision,
        };

    internal AclAuthMethod ToRecord()
    {
        var stored = this with { CreateIndex = 0, ModifyIndex = 0 };
        return new AclAuthMethod(Name, JsonSerializer.Serialize(stored, ConsulJson.Contract<AuthMethodInfo>()));
    }
}

/// <summary>Gives a role, a policy or an identity to the logins whose claims match a selector.</summary>
[UnsupportedFields("bind a service, a node, a role or a policy", "BindVars")]
internal sealed record BindingRuleInfo : Indexed
{
    public string ID { get; set; } = "";
    public string Description { get; set; } = "";
    public string AuthMethod { get; set; } = "";
    public string Selector { get; set; } = "";
    public string BindType { get; set; } = "";
    public string BindName { get; set; } = "";

    internal static BindingRuleInfo From(Recorded<AclBindingRule> rule) =>
        JsonSerializer.Deserialize(rule.Record.Definition, ConsulJson.Contract<BindingRuleInfo>())! with
        {
            CreateIndex = rule.CreateRevision,
            ModifyIndex = rule.ModRevision,
        };

    internal AclBindingRule ToRecord()
    {
        var stored = this with { CreateIndex = 0, ModifyIndex = 0 };
        return new(ID, AuthMethod, JsonSerializer.Serialize(stored, ConsulJson.Contract<BindingRuleInfo>()));
    }
}

/// <summary>The body of <c>/v1/acl/login</c>.</summary>
internal sealed record LoginRequest
{
    public string AuthMethod { get; set; } = "";
    public string BearerToken { get; set; } = "";
    public IReadOnlyDictionary<string, string> Meta { get; set; } = StringMaps.Empty;
}

/// <summary>The claims of a verified JWT, under the names that its auth method maps them to.</summary>
internal sealed record LoginClaims(
    [property: JsonPropertyName("value")] Dictionary<string, string> Values,
    [property: JsonPropertyName("list")] Dictionary<string, string[]> Lists
);
