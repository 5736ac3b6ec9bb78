using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Migration;

/// <summary>Finds the settings of etcd that the cluster would not keep.</summary>
internal static class EtcdSettings
{
    private const string QuotaMetric = "etcd_server_quota_backend_bytes ";
    private const string Retention = "auto-compaction-retention";
    private const string MaxRequestBytes = "max-request-bytes";
    private const string MaxTxnOps = "max-txn-ops";

    // The option has no default of its own, because each API has the one of its original.
    private const string EtcdsMaxRequestBytes = "1572864";

    // A member's status shows these when they differ from their defaults.
    private static readonly string[] Compared =
    [
        MaxRequestBytes,
        MaxTxnOps,
        "auto-compaction-mode",
        Retention,
        "auth-token-ttl",
    ];

    // These concern clients too, but no status shows them.
    private static readonly string[] Named = ["listen-metrics-urls", "listen-client-http-urls", "auth-token", "cors"];

    /// <summary>
    /// Adds to the plan each setting that differs or may differ, and each restriction that is not kept.
    /// </summary>
    internal static async Task CompareAsync(
        CommandContext context,
        EtcdSource etcd,
        EtcdMember[] members,
        MigrationPlan plan
    )
    {
        var answers = await HealthAnswer.AskAllMembersAsync(context);
        Uri[] urls = [.. members.SelectMany(member => member.Urls)];
        Uri[] ourUrls = [.. answers.Where(answer => answer.Seen is not null).Select(answer => answer.Endpoint)];
        plan.Dropped.AddRange(await CertificateRequirement.FindDroppedAsync(context, urls, ourUrls));

        List<EtcdConfiguration> all = [];
        foreach (var member in members)
        {
            var variables = await FindPageAsync(context, etcd, member, "/debug/vars");
            all.Add(await EtcdConfiguration.ReadAsync(context, member, ReadCommandLine(variables)));
            plan.Dropped.AddRange(new EtcdRestrictions(context, all[^1]).FindDropped(answers));
        }

        // No call reveals which certificates etcd refuses. Its list of revocations would be beside its CA.
        var showsTls = all.Exists(settings => settings.IsComplete || settings.Find("trusted-ca-file") is not null);
        if (
            !showsTls
            && urls[0].Scheme == Uri.UriSchemeHttps
            && !await CertificateRequirement.AnswersAsync(context, urls[0])
        )
        {
            plan.Dropped.Add(
                "etcd does not show whether its environment or its file has client-crl-file or "
                    + $"client-cert-allowed-hostname: specify a copy with {EtcdConfiguration.Copy.Name}"
            );
        }

        var ours = answers.Select(answer => answer.Seen?.Own).FirstOrDefault(status => status?.State is not null);
        var metrics = await FindPageAsync(context, etcd, members[0], "/metrics") ?? "";
        Compare(metrics, all.Find(settings => settings.IsComplete) ?? all[0], ours, plan);
    }

    /// <summary>Returns null if etcd does not serve the page at its client URL.</summary>
    private static async Task<string?> FindPageAsync(
        CommandContext context,
        EtcdSource etcd,
        EtcdMember member,
        string path
    )
    {
        var url = member.Urls[0];
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = Dialer.OpenStreamAsync };
        handler.SslOptions =
            url.Scheme == Uri.UriSchemeHttps
                ? etcd.Access.Tls
                : new() { CertificateChainPolicy = OfflineChain.CreatePolicy() };
        using var http = new HttpClient(handler) { BaseAddress = url, Timeout = etcd.Access.Timeout };
        try
        {
            return await http.GetStringAsync(path, context.Cancellation);
        }
        catch (Exception e)
            when (e is HttpRequestException or TaskCanceledException && !context.Cancellation.IsCancellationRequested)
        {
            return null;
        }
    }

    private static string[] ReadCommandLine(string? variables)
    {
        try
        {
            var arguments = (JsonNode.Parse(variables ?? "{}") as JsonObject)?["cmdline"] as JsonArray ?? [];
            return [.. arguments.Select(argument => $"{argument}")];
        }
        catch (JsonException)
        {
            // A proxy has answered in etcd's place.
            return [];
        }
    }

    /// <param name="metrics">etcd's metrics, which have its quota however it was set.</param>
    /// <param name="theirs">etcd's settings.</param>
    /// <param name="ours">The status of a member, or null.</param>
    /// <param name="plan">Gets the differences.</param>
    private static void Compare(string metrics, EtcdConfiguration theirs, MemberStatus? ours, MigrationPlan plan)
    {
        var lines = plan.Differences;
        var line = Array.Find(metrics.Split('\n'), text => text.StartsWith(QuotaMetric, StringComparison.Ordinal));
        if (
            double.TryParse(line?[QuotaMetric.Length..], CultureInfo.InvariantCulture, out var quota)
            && ours?.State?.QuotaBytes is > 0 and var own
            && quota > own
            && Units.Size(quota) != Units.Size(own)
        )
        {
            lines.Add(
                $"the quota is {Units.Size(quota)} in etcd and {Units.Size(own)} here: set quota-backend-bytes, on a "
                    + "disk of six times that size"
            );
        }

        foreach (var name in Compared)
        {
            if (theirs.Find(name) is { } value && Normalize(name, value) != ours?.Options.GetValueOrDefault(name))
            {
                var breaks = ours is not null && IsHigherLimit(name, value, ours);
                (breaks ? plan.Breaks : lines).Add(
                    $"etcd has --{name}={value}, and the members do not: set it on them"
                );
            }
        }

        lines.AddRange(
            from name in Named
            where theirs.Find(name) is not null
            select $"etcd has --{name}: set it on the members too, unless you have"
        );
        if (theirs.Find("enable-v2") is { } v2 && OptionValue.ParseSwitch(v2) == true)
        {
            lines.Add("etcd has --enable-v2, and the members serve only v3: move the clients of v2 first");
        }

        if (theirs.Find(Retention) is null && ours?.Options.ContainsKey(Retention) != true)
        {
            lines.Add($"the cluster compacts history after an hour, and etcd by default never: see {Retention}");
        }

        if (!theirs.IsComplete)
        {
            lines.Add(
                "etcd does not show the settings in its environment or its configuration file, such as "
                    + $"listen-metrics-urls: to compare them, specify a copy with {EtcdConfiguration.Copy.Name}"
            );
        }
    }

    /// <summary>Returns whether etcd takes requests that a member would refuse as too large.</summary>
    private static bool IsHigherLimit(string name, string value, MemberStatus ours) =>
        name is MaxRequestBytes or MaxTxnOps
        && GoSyntax.ParseInteger(value)
            > GoSyntax.ParseInteger(
                ours.Options.GetValueOrDefault(name)
                    ?? (name == MaxTxnOps ? OptionFile.Reference[name].Default : EtcdsMaxRequestBytes)
            );

    /// <summary>Returns a value as a member's status would show it, which is null for the default.</summary>
    private static string? Normalize(string name, string value)
    {
        try
        {
            var values = new OptionValues();
            values.Read(name, value);
            return values.DescribePublic().GetValueOrDefault(name);
        }
        catch (MemberStartupException)
        {
            // Our option does not accept etcd's value. Return it unchanged, so that the plan reports a difference.
            return value;
        }
    }
}
