using System.CommandLine;
using System.Diagnostics;
using Grpc.Core;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Client;
using PaxosStore.Formats;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using Paxosstorepb;
using Phase = Paxosstorepb.RestoreStatus.Types.Phase;

namespace PaxosStore.Cli.Migration;

/// <summary>
/// Migrates etcd into an unused cluster: suspend, freeze, copy, compare, stop, switch. The cluster refuses writes from
/// the first step to the last, and etcd from the second on, so the two never take writes together.
/// </summary>
internal sealed class EtcdMigration(CommandContext context, EtcdSource etcd)
{
    // A round trip through the log, and the decoding of a piece.
    private static readonly TimeSpan TimePerPiece = TimeSpan.FromMilliseconds(30);

    private static readonly Option<string> StopCommand = Symbols.Text(
        "--stop-command",
        "COMMAND",
        "Shell command that stops all members of etcd. Without it, you stop them while writes pause."
    );

    private RestoreCalls _cluster = new(context, context.Client);

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "etcd",
            "Migrate etcd, with its revisions, leases and users, into a new cluster.",
            RunAsync,
            [
                .. EtcdSource.Options,
                StopCommand,
                EtcdHandover.ClientsMove,
                EtcdConfiguration.Copy,
                EtcdRestrictions.Revocations,
                AccessChange.Allow,
                MigrationPlan.AllowDifferences,
                Confirmation.DryRun,
                Confirmation.Yes,
            ],
            "The command freezes etcd, copies it and compares both sides. When all members of etcd have stopped, the "
                + "cluster takes over: locks stay held and watches resume. Until then, a failure or Ctrl-C thaws etcd. "
                + "If paxosctl itself is killed, run 'paxosctl migrate thaw' or 'paxosctl migrate switch'."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        using var etcd = await EtcdSource.OpenAsync(context);
        await new EtcdMigration(context, etcd).RunAsync();
        return Ctl.Success;
    }

    private async Task RunAsync()
    {
        var members = await etcd.SurveyAsync();
        var plan = await PlanAsync(members);
        if (!await plan.ConfirmAsync(context, "etcd will refuse writes, and must then be stopped."))
        {
            return;
        }

        await _cluster.SuspendAsync(context.Cancellation);
        using var stop = new EtcdStop(context, members, context.Get(StopCommand));
        var pause = Stopwatch.StartNew();
        RestoreImage image;
        try
        {
            var freeze = await EtcdFreeze.BeginAsync(members[0], context.Cancellation);
            image = await CopyAsync(freeze, pause);
            await stop.WaitAsync(freeze, image.View.Revision);
        }
        catch (Exception e)
        {
            stop.Dispose();
            var outcome = await UndoAsync();
            if (e is not (CtlException or PaxosStoreException or IOException or OperationCanceledException))
            {
                context.Output.Warn(outcome);
                throw;
            }

            throw new CtlException($"{Hints.ExplainStep(e, context.Cluster)}. {outcome}");
        }

        await SwitchAsync(image.Offer.Id);
        pause.Stop();
        await stop.FinishAsync();
        plan.Finish(
            context,
            $"the cluster serves from revision {image.View.Revision} on; writes paused for "
                + $"{pause.Elapsed.TotalSeconds:F1} s. Keep etcd from starting again",
            pause.Elapsed
        );
    }

    /// <summary>Chooses the user for the cluster, and returns how far an earlier attempt has come.</summary>
    private async Task<RestoreStatus> ConnectAsync(ulong etcdClusterId)
    {
        const string NamesEtcd = "--endpoints names etcd itself; specify the members of the new cluster";
        RestoreStatus status;
        try
        {
            status = await _cluster.GetStatusAsync(context.Cancellation);
        }
        catch (PaxosStoreException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            throw new UsageException(NamesEtcd);
        }

        // A copy by an earlier run has replaced the cluster's users with etcd's, so it takes etcd's credentials to sign
        // in.
        var hasEtcdUsers = status is { Migration: Phase.Waiting or Phase.Copied, RestoreId: not 0 };
        var client = hasEtcdUsers ? context.Cluster.ConnectAs(etcd.Access.Credentials) : context.Client;
        _cluster = new RestoreCalls(context, client);
        var clusterId = (await client.Maintenance.GetStatusAsync(context.Cancellation)).ClusterId;
        return clusterId == etcdClusterId ? throw new UsageException(NamesEtcd) : status;
    }

    /// <summary>Checks both sides, and rehearses the copy and the comparison on the running etcd.</summary>
    private async Task<MigrationPlan> PlanAsync(EtcdMember[] members)
    {
        var status = await ConnectAsync(members[0].Status.ClusterId);
        var summary = await _cluster.GetSummaryAsync();

        // etcd is frozen, but not for this cluster, so another cluster may have taken over. If this migration went on
        // and failed, it would thaw etcd, and both etcd and that cluster would accept writes.
        if (status.Migration == Phase.None && await etcd.IsFrozenAsync())
        {
            throw new CtlException(
                "a migration into another cluster has frozen etcd: run 'paxosctl migrate thaw' with that cluster's "
                    + "--endpoints, or with --force if it is gone"
            );
        }

        var rehearsal = Stopwatch.StartNew();
        var image = await etcd.CopyAsync(members[0]);
        var copy = image.View;
        RequireUnused(status, summary, copy.Revision);
        RestoreCalls.RequireCapacity(image, summary);
        AccessChange.Check(context, summary, copy.Auth);

        // The comparison reads the same data as the snapshot, from both sides.
        var pieces = 1 + (image.Offer.Length / RestorePieceCommand.MaxBytes);
        var plan = new MigrationPlan { Pause = (2 * rehearsal.Elapsed) + (pieces * TimePerPiece) };
        plan.Migrates.AddRange(
            $"{Units.Count(copy.CountKeys(KeySpace.User), "key")} from etcd {members[0].Status.Version}, with "
                + $"revisions {Math.Max(1, copy.CompactRevision)} to {copy.Revision} ({Units.Size(copy.Used.Bytes)})",
            $"{Units.Count(copy.LeaseCount, "lease")}; each starts its time to live again",
            $"{Units.Count(copy.Auth.Users.Count, "user")} and {Units.Count(copy.Auth.Roles.Count, "role")}, which "
                + $"replace the cluster's; authentication will be {(copy.Auth.Enabled ? "on" : "off")}"
        );
        plan.Migrates.Add(await new EtcdHandover(context, etcd).CheckAsync(members));
        plan.Stays.AddRange(
            "simple tokens: clients sign in again",
            "the time that each lease has left",
            "the IDs of the cluster and its members",
            "keys of etcd's v2 API, if there are any"
        );
        await EtcdSettings.CompareAsync(context, etcd, members, plan);
        return plan;
    }

    private static void RequireUnused(RestoreStatus status, RestoreSummary cluster, long etcdRevision)
    {
        if (status.Migration is Phase.Switched or Phase.Retired)
        {
            throw new CtlException("this cluster has served already: specify a new cluster with --endpoints");
        }

        var hasData = cluster.Keys + cluster.CatalogRecords + cluster.ZnodeRecords + cluster.Leases > 0;
        if ((status.Migration == Phase.None && hasData) || cluster.Revision > etcdRevision)
        {
            throw new CtlException(
                $"the cluster has been used (revision {cluster.Revision}, {Units.Count(cluster.Keys, "key")}), "
                    + "but etcd keeps its revisions only in a new one: stop all members, empty their data directories, "
                    + "and only then start them again"
            );
        }
    }

    private async Task<RestoreImage> CopyAsync(EtcdFreeze freeze, Stopwatch pause)
    {
        var member = freeze.Member;
        Report("etcd is frozen");
        var image = await etcd.CopyAsync(member);

        // The plan checked an earlier copy, and somebody may have changed etcd's users and roles since.
        AccessChange.Check(context, await _cluster.GetSummaryAsync(), image.View.Auth);
        await _cluster.RestoreAsync(image);
        Report($"copied revision {image.View.Revision}");

        // The cluster has etcd's users now. A linearizable read brings this client's member up to the copy.
        var client = context.Cluster.ConnectAs(etcd.Access.Credentials);
        _cluster = new RestoreCalls(context, client);
        await _cluster.GetSummaryAsync();
        await new EtcdComparison(image.View, context.Cancellation).RequireEqualAsync(member.Client, client);

        // Somebody may run 'migrate thaw' meanwhile. From now on, that withdraws the copy and so prevents the switch.
        // An earlier thaw found no copy to withdraw, and the switch would lose etcd's new writes. So check the freeze
        // again.
        await freeze.RequireIntactAsync(freeze.Member, context.Cancellation);
        Report("keys, leases, users and roles are equal");
        return image;

        void Report(string step) => context.Output.Warn($"{pause.Elapsed.TotalSeconds, 5:F1} s  {step}");
    }

    private async Task SwitchAsync(ulong restoreId)
    {
        try
        {
            await _cluster.SwitchAsync(restoreId);
        }
        catch (PaxosStoreException e)
        {
            throw new CtlException(
                $"{Hints.ExplainStep(e, context.Cluster)}. etcd has stopped, and the cluster has not confirmed the "
                    + $"switch. {DescribeWaysOut()}"
            );
        }
    }

    /// <summary>Thaws etcd, and returns what the operator must know. This process has sent no switch.</summary>
    private async Task<string> UndoAsync()
    {
        var warning = "";
        try
        {
            // This call throws if etcd has no quorum. etcd can't be thawed then, so the cluster must keep its copy:
            // switching to the copy may be the only way to serve clients again.
            await etcd.IsFrozenAsync();
            try
            {
                await _cluster.SuspendAsync(CancellationToken.None);
            }
            catch (PaxosStoreException e) when (e.Error == StoreError.FailedPrecondition)
            {
                return "Another command has switched to the cluster, so etcd stays frozen: stop it";
            }
            catch (PaxosStoreException e)
            {
                warning =
                    $". The cluster did not confirm that it has dropped the copy ({e.Reason}). Do not switch to it: "
                    + "run 'paxosctl migrate thaw' when it is back, which drops the copy";
            }

            await etcd.ThawAsync();
            return $"etcd takes writes as before, and the cluster stays suspended{warning}";
        }
        catch (PaxosStoreException e)
        {
            return $"etcd may still be frozen ({e.Reason}). {DescribeWaysOut()}";
        }
    }

    private string DescribeWaysOut()
    {
        var addresses = SafeText.Quote(context.Get(EtcdSource.Addresses));
        return $"With the same connection options, either start etcd and run 'paxosctl migrate thaw {addresses}', or "
            + $"stop all its members and run 'paxosctl migrate switch {addresses}'";
    }
}
