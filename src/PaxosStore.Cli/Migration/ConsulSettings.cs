using System.Text.Json.Nodes;
using static PaxosStore.Cli.Migration.ConsulContents;

namespace PaxosStore.Cli.Migration;

/// <summary>Finds what Consul's callers would notice after a migration, although the data is equal.</summary>
internal static class ConsulSettings
{
    private const string NoCounterpart = "there is no such setting";
    private const int MaxNames = 5;

    private static readonly Setting MinSessionTtl = new(
        "SessionTTLMin",
        "session_ttl_min",
        "10s",
        "set consul-session-ttl-min"
    );

    // The settings that change answers, as the field of /v1/agent/self and its default in Consul.
    private static readonly Setting[] Settings =
    [
        new("KVMaxValueSize", "limits.kv_max_value_size", "524288", "set max-request-bytes", IsLarger),
        new("TxnMaxReqLen", "limits.txn_max_req_len", "524288", "set max-request-bytes", IsLarger),
        new("DNSDomain", "domain", "consul.", "set consul-domain", (_, _) => true),
        new("DNSRecursors", "recursors", "", "set consul-recursors", IsMissing),
        new("DNSServiceTTL", "dns_config.service_ttl", "", "set consul-dns-service-ttl, for all services"),
        new("DNSNodeTTL", "dns_config.node_ttl", "", "set consul-dns-node-ttl"),
        new("DNSAltDomain", "alt_domain", "", "only an agent serves it", IsMissing),
        new("DNSOnlyPassing", "dns_config.only_passing", "", "set consul-dns-only-passing", IsMissing),
        new("DNSEnableTruncate", "dns_config.enable_truncate", "", "set consul-dns-enable-truncate", IsMissing),
        new("DNSARecordLimit", "dns_config.a_record_limit", "", NoCounterpart),
        new("DNSUDPAnswerLimit", "dns_config.udp_answer_limit", "3", NoCounterpart),
        new("HTTPResponseHeaders", "http_config.response_headers", "", NoCounterpart),
        new("TranslateWANAddrs", "translate_wan_addrs", "", NoCounterpart),
        new("EnableRemoteScriptChecks", "enable_script_checks", "", "only an agent's files can define scripts"),
        new("EnableLocalScriptChecks", "enable_local_script_checks", "", "give the agent --enable-local-script-checks"),
        new("Watches", "watches", "", "run 'consul watch' for each"),
    ];

    /// <summary>Returns Consul's shortest session TTL if the cluster would refuse it, or null.</summary>
    internal static async Task<string?> FindShorterSessionTtlAsync(ConsulHttp consul, ConsulHttp cluster)
    {
        var theirs = await ReadAsync(consul);
        return IsSessionTtlShorter(theirs, await ReadAsync(cluster)) ? MinSessionTtl.Read(theirs) : null;
    }

    /// <summary>Adds to the plan each setting that differs, and each kind of caller that is affected.</summary>
    internal static async Task CompareAsync(ConsulHttp consul, ConsulHttp cluster, bool withAcls, MigrationPlan plan)
    {
        var theirs = await ReadAsync(consul);
        var ours = await ReadAsync(cluster);
        var lines = plan.Differences;
        foreach (var setting in IsSessionTtlShorter(theirs, ours) ? Settings : Settings.Prepend(MinSessionTtl))
        {
            var (source, own) = (setting.Read(theirs), setting.Read(ours));
            if (source != own)
            {
                var breaks = setting.Breaks?.Invoke(source, own) == true;
                (breaks ? plan.Breaks : lines).Add(
                    $"{setting.Name} is {Show(source)} in Consul and {Show(own)} here: {setting.Advice}"
                );
            }
        }

        if (theirs?["HTTPSAddrs"] is JsonArray { Count: > 0 })
        {
            lines.Add("Consul's agent serves HTTPS, and ours does not: its clients can use HTTP or a member");
        }

        if (cluster.UsesTls && !consul.UsesTls)
        {
            lines.Add("programs that call Consul without TLS need an agent on their host, or a certificate");
        }

        if (withAcls)
        {
            lines.AddRange(await FindCallersWithoutTokenAsync(consul, theirs));
        }

        lines.Add(
            $"only {consul.Authority} was asked for its settings: our agent checks each host's files at its start"
        );

        static string Show(string value) => value.Length > 0 ? value : "not set";
    }

    internal static async Task<JsonNode?> ReadAsync(ConsulHttp server) =>
        (await server.FindAsync("agent/self"))?["DebugConfig"];

    private static bool IsLarger(string theirs, string ours) =>
        GoSyntax.ParseInteger(theirs) > GoSyntax.ParseInteger(ours);

    private static bool IsMissing(string theirs, string ours) => theirs.Length > 0 && ours.Length == 0;

    private static bool IsSessionTtlShorter(JsonNode? theirs, JsonNode? ours) =>
        GoSyntax.ParseDuration(MinSessionTtl.Read(theirs)) < GoSyntax.ParseDuration(MinSessionTtl.Read(ours));

    /// <summary>Consul shows no default token, so this compares its answers with the anonymous ones.</summary>
    private static async Task<List<string>> FindCallersWithoutTokenAsync(ConsulHttp consul, JsonNode? settings)
    {
        const string Callers = "DNS and callers without a token";
        const string Advice = "give each agent the same one in default.token";
        var lost = (await ListVisibleAsync(token: "")).Except(await ListVisibleAsync("anonymous")).ToList();
        var more = lost.Count > MaxNames ? $" and {lost.Count - MaxNames} more" : "";
        List<string> lines =
        [
            lost.Count > 0
                ? $"{Callers} would lose {string.Join(", ", lost.Take(MaxNames))}{more}, which they see through the "
                    + $"agent's default token: {Advice}"
                : $"{Callers} lose their access where an agent has acl.tokens.default: {Advice}",
        ];
        if (Text(settings?["ACLResolverSettings"] ?? settings, "ACLDefaultPolicy") == "allow")
        {
            lines.Add(
                "all callers lose what no rule allows them, because Consul has default_policy = \"allow\": create the "
                    + "policy default-policy"
            );
        }

        return lines;

        async Task<IEnumerable<string>> ListVisibleAsync(string token)
        {
            var services = await consul.FindAsAsync(token, "catalog/services") as JsonObject ?? [];
            var nodes = await consul.FindAsAsync(token, "catalog/nodes") as JsonArray ?? [];
            var keys = await consul.FindAsAsync(token, "kv/?keys") as JsonArray ?? [];
            return
            [
                .. services.Select(service => $"the service {service.Key}"),
                .. nodes.Select(node => $"the node {Text(node, "Node")}"),
                .. keys.Select(key => $"the key {key}"),
            ];
        }
    }

    // Breaks tells from Consul's value and the cluster's whether a client would fail or get a wrong answer.
    private sealed record Setting(
        string Field,
        string Name,
        string Default,
        string Advice,
        Func<string, string, bool>? Breaks = null
    )
    {
        /// <summary>Returns the value in a form that is equal for all versions of Consul and for the cluster.</summary>
        public string Read(JsonNode? settings) =>
            PickAll(settings)[Field] switch
            {
                null => Default,
                JsonValue value => value.ToString(),
                JsonArray servers when Field == "DNSRecursors" => string.Join(", ", servers.Select(WithoutPort)),
                JsonArray { Count: var count } when Field == "Watches" => $"a list of {count}",
                var other => other.ToJsonString(),
            };

        private static string WithoutPort(JsonNode? server) =>
            $"{server}" is var text && text.EndsWith(":53", StringComparison.Ordinal)
                ? text[..^3].Trim('[', ']')
                : $"{server}";
    }
}
