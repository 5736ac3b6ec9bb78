using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A check that a client registers for its own node, alone or as part of a service.</summary>
[IgnoredFields("Token", "Shell")]
[UnsupportedFields("use a network or TTL check", "OSService", "Script")]
internal sealed record CheckRegistration : CheckDefinition
{
    private const int MaxChecksPerRequest = 256;

    // Each result that an agent reports has the ID. The default ID is longer than that of the check's service.
    internal const int MaxIdLength = 2048;
    private static readonly TimeSpan MinDeregistrationDelay = TimeSpan.FromMinutes(1);

    public string ID { get; set; } = "";
    public string CheckID { get; set; } = "";
    public string Name { get; set; } = "";
    public string ServiceID { get; set; } = "";
    public string Status { get; set; } = "";
    public string Notes { get; set; } = "";
    public TimeSpan TTL { get; set; }
    public string[] Args { get; set; } = [];
    public string[] ScriptArgs { get; set; } = [];
    public string DockerContainerID { get; set; } = "";

    internal bool IsScript => Args.Length > 0 || ScriptArgs.Length > 0 || DockerContainerID.Length > 0;

    internal static void CheckCount(int count)
    {
        if (count > MaxChecksPerRequest)
        {
            throw ConsulException.BadRequest($"Too many checks: register at most {MaxChecksPerRequest} in one request");
        }
    }

    /// <summary>On a node with an agent, the check with this ID is the agent's lease.</summary>
    internal static void RejectLeaseId(string id)
    {
        if (ConsulNames.AreEqual(id, CatalogCheck.NodeAlive))
        {
            throw ConsulException.BadRequest($"Invalid check: the ID \"{id}\" belongs to the agent: choose another");
        }
    }

    internal CatalogCheck ToRecord(string node, string invalidStatusMessage)
    {
        Validate();
        var status = EnumNames.Parse<CheckStatus>(Status.IfEmpty("critical"))
            ?? throw ConsulException.BadRequest(invalidStatusMessage);
        var delay = DeregisterCriticalServiceAfter;
        var isTtl = Kind == CheckKind.None;
        var definition = isTtl ? new CheckDefinition { OutputMaxSize = OutputMaxSize } : this;
        var id = ConsulNames.CheckLength(ID.IfEmpty(CheckID).IfEmpty(Name), MaxIdLength);
        return new CatalogCheck(node, id, Name)
        {
            ServiceId = ServiceID,
            Status = status,
            Notes = Notes,
            Kind = isTtl ? CheckKind.Ttl : Kind,
            Definition = definition.ToStored(),
            Ttl = TTL,
            DeregisterAfter = delay > TimeSpan.Zero && delay < MinDeregistrationDelay ? MinDeregistrationDelay : delay,
        };
    }

    private void Validate()
    {
        var isAlias = Kind == CheckKind.Alias;
        var isProbe = IsScript || (Kind != CheckKind.None && !isAlias);
        var hasInterval = Interval > TimeSpan.Zero;
        var hasTtl = TTL > TimeSpan.Zero;
        RejectIf(hasInterval && hasTtl, "Interval and TTL cannot both be specified");
        RejectIf(isProbe && !hasInterval, "Interval must be > 0 for Script, HTTP, or TCP checks");
        RejectIf(isAlias && hasTtl, "TTL must be not be set for Alias checks");
        RejectIf(!isProbe && !isAlias && !hasTtl, "TTL must be > 0 for TTL checks");
        RejectIf(OutputMaxSize < 0, "MaxOutputMaxSize must be positive");
        RejectIf(
            FailuresBeforeWarning > Math.Max(FailuresBeforeCritical, 0),
            "FailuresBeforeWarning can't be higher than FailuresBeforeCritical"
        );
        if (IsScript)
        {
            throw ConsulException.ServerError(
                "Scripts are disabled on this agent from remote calls; to enable, configure "
                    + "'enable_script_checks' to true"
            );
        }

        static void RejectIf(bool isInvalid, string reason)
        {
            if (isInvalid)
            {
                throw ConsulException.BadRequest("Invalid check: " + reason);
            }
        }
    }
}
