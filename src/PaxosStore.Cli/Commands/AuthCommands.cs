using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;
using PaxosStore.Client.Administration;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that switch authentication on and off, for the whole store or for one API.</summary>
internal static class AuthCommands
{
    internal static readonly Option<string> Api = new Option<string>("--api")
    {
        Description = "The API: etcd (the default), consul or zookeeper.",
        HelpName = "API",
    }.AcceptOnlyFromAmong([.. Enum.GetValues<StoreApi>().Select(NameOf)]);

    private static readonly Option<string[]> KeepOpen = new Option<string[]>("--keep-open")
    {
        Description = "Leave this API open to callers without credentials: consul or zookeeper. May be repeated.",
        HelpName = "API",
    }.AcceptOnlyFromAmong(NameOf(StoreApi.Consul), NameOf(StoreApi.ZooKeeper));

    internal static Command Create() =>
        CtlCommand.Group(
            "auth",
            "Enable or disable authentication.",
            CtlCommand.Online("status", "Show which APIs serve callers without credentials.", StatusAsync, []),
            CtlCommand.Online(
                "enable",
                "Require credentials on all APIs, or on one that was left open.",
                context => SwitchAsync(context, enable: true),
                [Api, KeepOpen, ClientCensus.AllowLockout],
                "Run 'paxosctl user add root' first. The command also closes the APIs that no member serves yet. It "
                    + "refuses while a running client of an API that would close names no user."
            ),
            CtlCommand.Online(
                "disable",
                "Serve callers without credentials. Users and roles remain.",
                context => SwitchAsync(context, enable: false),
                [Api],
                "With --api consul or --api zookeeper, only that API opens. The etcd API administers the store, so all "
                    + "others open with it."
            )
        );

    internal static StoreApi GetApi(CommandContext context) => Parse(context.Get(Api) ?? nameof(StoreApi.Etcd));

    /// <summary>Returns the name that <c>--api</c> takes.</summary>
    internal static string NameOf(StoreApi api) => api.ToString().ToLowerInvariant();

    /// <summary>Reads the settings of the APIs. An etcd server has only its own.</summary>
    internal static async Task<ApiStatus> ReadStatusAsync(PaxosStoreClient client, CancellationToken cancellation)
    {
        try
        {
            return await client.Apis.GetStatusAsync(cancellation);
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.FailedPrecondition)
        {
            var isEnabled = await client.Auth.IsEnabledAsync(cancellation);
            return new ApiStatus(Open: isEnabled ? [] : [StoreApi.Etcd], Served: [StoreApi.Etcd], ConsulRoot: "");
        }
    }

    /// <summary>Says whom an API shuts out or lets in.</summary>
    internal static string Describe(ApiStatus status, StoreApi api)
    {
        var access = (api, status.Open.Contains(api)) switch
        {
            (StoreApi.Etcd, true) => "open: every client has full access to the data of all APIs",
            (StoreApi.Etcd, false) => "closed: clients need a user (--user, PAXOSCTL_USER or a client certificate)",
            (StoreApi.Consul, true) when status.ConsulRoot.Length == 0 =>
                "open: every client can use all keys and the catalog",
            (StoreApi.Consul, true) => $"open: every client can use the catalog and the keys under {status.ConsulRoot}",
            (StoreApi.Consul, false) => "closed: clients need an ACL token; DNS has the anonymous token's rights",
            (_, true) => "open: every client can use the znodes that their ACLs allow",
            (_, false) => "closed: clients need a user (digest, SASL or a client certificate)",
        };
        return $"{NameOf(api)} API: {access}" + (status.Served.Contains(api) ? "" : " (off on this member)");
    }

    private static async Task<int> StatusAsync(CommandContext context)
    {
        var client = context.Cluster.ConnectAnonymously(context.Cluster.Endpoints);
        return Print(context, await ReadStatusAsync(client, context.Cancellation));
    }

    private static StoreApi Parse(string name) => Enum.Parse<StoreApi>(name, ignoreCase: true);

    private static async Task<int> SwitchAsync(CommandContext context, bool enable)
    {
        var api = GetApi(context);
        StoreApi[] keptOpen = enable ? [.. (context.Get(KeepOpen) ?? []).Select(Parse)] : [];
        if (api != StoreApi.Etcd && keptOpen.Length > 0)
        {
            throw new UsageException($"--api {NameOf(api)} closes only that API: remove {KeepOpen.Name}");
        }

        if (enable && !context.Get(ClientCensus.AllowLockout))
        {
            await RequireNoLockoutAsync(context, api, keptOpen);
        }

        var (client, cancellation) = (context.Client, context.Cancellation);
        if (api != StoreApi.Etcd)
        {
            return Print(context, await client.Apis.SwitchAsync(api, enable, cancellation));
        }

        if (enable && !await IsEtcdServerAsync(context))
        {
            return Print(context, await client.Apis.EnableAuthAsync(keptOpen, cancellation));
        }

        await (enable ? client.Auth.EnableAsync(cancellation) : client.Auth.DisableAsync(cancellation));
        return await StatusAsync(context);
    }

    private static async Task<bool> IsEtcdServerAsync(CommandContext context)
    {
        try
        {
            await context
                .Cluster.ConnectAnonymously(context.Cluster.Endpoints)
                .Apis.GetStatusAsync(context.Cancellation);
            return false;
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.FailedPrecondition)
        {
            return true;
        }
    }

    /// <summary>A Patroni without credentials would demote its primary at its next renewal.</summary>
    private static async Task RequireNoLockoutAsync(CommandContext context, StoreApi api, StoreApi[] keptOpen)
    {
        var answers = await HealthAnswer.AskAllMembersAsync(context);
        var named = Enum.Parse<ClientApi>(api.ToString());
        if (HealthAnswer.Diagnose(answers) is not { State: { } state } cluster || !state.OpenApis.Contains(named))
        {
            return;
        }

        var census = await ClientCensus.TakeAsync(context, answers);
        var serving = cluster.Members.Where(member => member.IsVoter || (member.Info.IsReplica && !member.IsPending));
        if (serving.FirstOrDefault(member => census.FindAnonymous(member) is null) is { } silent)
        {
            var reason = census.Refusals.GetValueOrDefault(silent.Id, "it does not answer");
            throw new CtlException(
                $"nothing was changed, because member {silent.Name} has not listed its clients: {reason}. If all of "
                    + $"them have credentials, add {ClientCensus.AllowLockout.Name}"
            );
        }

        var closing = api == StoreApi.Etcd ? Enum.GetValues<StoreApi>().Except(keptOpen) : [api];
        var anonymous = serving
            .SelectMany(member => census.FindAnonymous(member)!)
            .Where(client => closing.Contains((StoreApi)client.Api));
        if (ClientCensus.Describe(anonymous) is { } names)
        {
            var others = anonymous.Select(client => (StoreApi)client.Api).Except([api]);
            var spare = string.Join(' ', others.Select(other => $"{KeepOpen.Name} {NameOf(other)}"));
            throw new CtlException(
                $"nothing was changed, because that would lock out {names}. "
                    + (spare.Length > 0 ? $"To let the clients of other APIs go on, add {spare}. " : "")
                    + (
                        serving.Any(member => member.Status is { IsEmbedded: true })
                            ? "A member's application needs only the option User, with a user that exists. "
                            : ""
                    )
                    + "First give each a user and its "
                    + "credentials, and restart it. A member can't see a password while authentication is disabled, so "
                    + $"then add {ClientCensus.AllowLockout.Name}. If it was only a command, such as one of etcdctl, "
                    + $"add that flag now or wait a minute. {Finding.PatroniRestart}"
            );
        }
    }

    private static int Print(CommandContext context, ApiStatus status)
    {
        var isEnabled = !status.Open.Contains(StoreApi.Etcd);
        string[] lines =
        [
            isEnabled ? "authentication is enabled" : "authentication is disabled",
            .. Enum.GetValues<StoreApi>().Select(api => "  " + Describe(status, api)),
        ];
        context.Output.Result(
            string.Join('\n', lines),
            new JsonObject
            {
                ["enabled"] = isEnabled,
                ["open"] = new JsonArray([.. status.Open.Select(NameOf)]),
                ["served"] = new JsonArray([.. status.Served.Select(NameOf)]),
            }
        );
        return Ctl.Success;
    }
}
