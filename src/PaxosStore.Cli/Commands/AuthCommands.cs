using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;
using PaxosStore.Client.Administration;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that switch authentication on and off, for one API at a time.</summary>
internal static class AuthCommands
{
    internal static readonly Option<string> Api = new Option<string>("--api")
    {
        Description = "The API: etcd (the default), consul or zookeeper.",
        HelpName = "API",
    }.AcceptOnlyFromAmong([.. Enum.GetValues<StoreApi>().Select(NameOf)]);

    internal static Command Create() =>
        CtlCommand.Group(
            "auth",
            "Enable or disable authentication.",
            CtlCommand.Online("status", "Show which APIs serve callers without credentials.", StatusAsync, []),
            CtlCommand.Online(
                "enable",
                "Require credentials for every request of one API.",
                context => SwitchAsync(context, enable: true),
                [Api, ClientCensus.AllowLockout],
                "Run 'paxosctl user add root' first. Start with the etcd API, because it administers the store. The "
                    + "command refuses while a running client of that API names no user."
            ),
            CtlCommand.Online(
                "disable",
                "Serve callers without credentials. Users and roles remain.",
                context => SwitchAsync(context, enable: false),
                [Api],
                "While the etcd API is open, so are the others. They close again with it."
            )
        );

    internal static StoreApi GetApi(CommandContext context) =>
        Enum.Parse<StoreApi>(context.Get(Api) ?? nameof(StoreApi.Etcd), ignoreCase: true);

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

    private static async Task<int> SwitchAsync(CommandContext context, bool enable)
    {
        var api = GetApi(context);
        if (enable && !context.Get(ClientCensus.AllowLockout))
        {
            await RequireNoLockoutAsync(context, api);
        }

        if (api != StoreApi.Etcd)
        {
            return Print(context, await context.Client.Apis.SwitchAsync(api, enable, context.Cancellation));
        }

        // These requests also work with an etcd server.
        var auth = context.Client.Auth;
        await (enable ? auth.EnableAsync(context.Cancellation) : auth.DisableAsync(context.Cancellation));
        return await StatusAsync(context);
    }

    /// <summary>A Patroni without credentials would demote its primary at its next renewal.</summary>
    private static async Task RequireNoLockoutAsync(CommandContext context, StoreApi api)
    {
        var answers = await HealthAnswer.AskAllMembersAsync(context);
        var closing = Enum.Parse<ClientApi>(api.ToString());
        var cluster = HealthAnswer.Diagnose(answers);
        if (cluster?.State?.OpenApis.Contains(closing) != true)
        {
            return;
        }

        var census = await ClientCensus.TakeAsync(context, answers);
        foreach (var member in cluster.Members.Where(member => !census.Admitting.Contains(member.Id)))
        {
            context.Output.Warn(
                $"warning: member {member.Name} has not listed its clients, so nobody has checked them"
            );
        }

        var anonymous = census.Clients.Where(client =>
            client is { User: "", IsRunning: true } && client.Api == closing
        );
        if (ClientCensus.Describe(anonymous) is { } names)
        {
            throw new CtlException(
                $"nothing was changed, because that would lock out {names}. First give each a user and its "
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
            .. status
                .Open.Intersect(isEnabled ? status.Served : [])
                .Select(api => $"When its clients have credentials, run 'paxosctl auth enable --api {NameOf(api)}'."),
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
