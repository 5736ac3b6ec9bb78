using PaxosStore.Api.Consul.Json;

namespace PaxosStore.Api.Consul.Model;

/// <summary>An ACL token.</summary>
[UnsupportedFields("give the token a policy", "Rules")]
[UnsupportedFields("use Description", "Name")]
internal sealed record TokenInfo : AclGrantee
{
    /// <summary>The text that Consul shows to a client that may not see a secret.</summary>
    internal const string HiddenSecret = "<hidden>";

    /// <summary>The text that Consul shows as the secret of the anonymous token.</summary>
    internal const string AnonymousSecret = "anonymous";

    /// <summary>Repeats the secret in the reply to a bootstrap, for legacy clients.</summary>
    [OmitEmpty]
    public string ID { get; set; } = "";
    public string AccessorID { get; set; } = "";
    public string SecretID { get; set; } = "";

    [OmitEmpty]
    public AclLink[] Roles { get; set; } = [];
    public bool Local { get; set; }

    [OmitEmpty]
    public string AuthMethod { get; set; } = "";

    [OmitEmpty]
    public TimeSpan ExpirationTTL { get; set; }

    [OmitEmpty]
    public DateTime? ExpirationTime { get; set; }
    public DateTime CreateTime { get; set; }
}

/// <summary>Refers to a policy or a role. A request gives the ID or the name.</summary>
internal sealed record AclLink
{
    public string ID { get; set; } = "";
    public string Name { get; set; } = "";
}

/// <summary>The optional body of <c>/v1/acl/bootstrap</c>.</summary>
internal sealed record BootstrapRequest
{
    public string BootstrapSecret { get; set; } = "";
}
