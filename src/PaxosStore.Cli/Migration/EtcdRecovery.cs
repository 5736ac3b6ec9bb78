using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Client;
using Phase = Paxosstorepb.RestoreStatus.Types.Phase;

namespace PaxosStore.Cli.Migration;

/// <summary>
/// The two ends of an interrupted <see cref="EtcdMigration"/>. The cluster's log lets only one of them succeed.
/// </summary>
internal static class EtcdRecovery
{
    private static readonly Option<bool> Force = Symbols.Switch(
        "--force",
        "Do not ask the new cluster. Use this only if that cluster is stopped for good."
    );

    internal static CtlCommand CreateThaw() =>
        CtlCommand.Online(
            "thaw",
            "Let etcd take writes again, after an interrupted migration.",
            ThawAsync,
            [.. EtcdSource.Options, Force],
            "The command first makes sure that the new cluster has not taken over, and never will with this copy."
        );

    internal static CtlCommand CreateSwitch() =>
        CtlCommand.Online(
            "switch",
            "Make the cluster serve in etcd's place, after etcd has stopped.",
            SwitchAsync,
            [.. EtcdSource.Options, Confirmation.Yes],
            "This ends an interrupted migration, undoes 'migrate back', and gives etcd's ports to a cluster that was "
                + "created from a backup. List all members of etcd. None may accept connections. Unlike 'migrate "
                + "etcd', this command takes your word for a host that does not reply."
        );

    private static async Task<int> ThawAsync(CommandContext context)
    {
        using var etcd = await EtcdSource.OpenAsync(context);
        var isFrozen = await etcd.IsFrozenAsync();

        // The copy of an etcd that takes writes is outdated, and a later switch to it would lose them.
        if (!context.Get(Force) && (isFrozen || await HoldsCopyAsync(context)))
        {
            await WithdrawCopyAsync(context, etcd);
        }

        if (!isFrozen)
        {
            context.Output.Result("etcd is not frozen", new JsonObject { ["thawed"] = false });
            return Ctl.Success;
        }

        await etcd.ThawAsync();
        context.Output.Result("etcd takes writes again", new JsonObject { ["thawed"] = true });
        return Ctl.Success;
    }

    private static async Task<bool> HoldsCopyAsync(CommandContext context) =>
        (await new RestoreCalls(context, context.Client).GetStatusAsync(context.Cancellation)).Migration
        == Phase.Copied;

    private static async Task WithdrawCopyAsync(CommandContext context, EtcdSource etcd)
    {
        try
        {
            var status = await new RestoreCalls(context, context.Client).GetStatusAsync(context.Cancellation);
            if (status.Migration is Phase.Switched or Phase.Retired or Phase.None)
            {
                throw new CtlException(
                    status.Migration != Phase.None
                        ? "the cluster has taken over, and etcd lacks its writes, so etcd stays frozen. To go back, "
                            + "restore etcd from the file of 'paxosctl migrate back'"
                        : "etcd was not migrating into the cluster at --endpoints: specify the one of the migration, "
                            + $"or add {Force.Name} if that is gone"
                );
            }

            // A copy (RestoreId is not 0) replaces the cluster's users with etcd's, so sign in with etcd's credentials.
            var client = status.RestoreId == 0 ? context.Client : context.Cluster.ConnectAs(etcd.Access.Credentials);
            await new RestoreCalls(context, client).SuspendAsync(context.Cancellation);
        }
        catch (PaxosStoreException e)
        {
            throw new CtlException(
                $"{Hints.ExplainStep(e, context.Cluster)}. etcd stays frozen, because the cluster may have taken over. "
                    + $"If it is stopped for good, add {Force.Name}"
            );
        }
    }

    private static async Task<int> SwitchAsync(CommandContext context)
    {
        using var etcd = await EtcdSource.OpenAsync(context);
        var cluster = new RestoreCalls(context, context.Cluster.ConnectAs(etcd.Access.Credentials));
        var status = await cluster.GetStatusAsync(context.Cancellation);
        var summary = status.Migration == Phase.Waiting ? null : await cluster.GetSummaryAsync();
        if (summary is null || (status.Migration == Phase.None && summary.Keys == 0))
        {
            throw new CtlException(
                "the cluster holds no copy of a frozen etcd: start etcd, and run 'paxosctl migrate etcd' again"
            );
        }

        if (status.Migration != Phase.Switched)
        {
            await RequireStoppedAsync(context, etcd);
            await Confirmation.RequireAsync(
                context,
                $"The cluster will serve from revision {summary.Revision} on. All of etcd must stay stopped. Writes "
                    + "that etcd has taken since the two had the same data are lost."
            );
            await cluster.SwitchAsync(status.RestoreId);
        }

        context.Output.Result("the cluster serves in etcd's place", new JsonObject { ["switched"] = true });
        return Ctl.Success;
    }

    private static async Task RequireStoppedAsync(CommandContext context, EtcdSource etcd)
    {
        foreach (var address in etcd.Endpoints)
        {
            var state = await EtcdSource.ProbeAsync(address, context.Cancellation);
            if (state == PortState.Open)
            {
                throw new CtlException($"{address.Authority} accepts connections: stop etcd there first");
            }

            if (state == PortState.Silent)
            {
                context.Output.Warn(
                    $"warning: {address.Authority} does not reply: make sure that etcd has stopped there"
                );
            }
        }
    }
}
