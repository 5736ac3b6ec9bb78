using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Offline;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Cli.Setup.Tls;
using PaxosStore.Cli.Snapshots;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>Inspects the hosts, shows the plan of the <see cref="DeployPlanner"/>, and runs it.</summary>
internal static class DeployCommand
{
    private const int MaxConnections = 8;

    private static readonly Argument<string[]> Names = new("NAME")
    {
        Description = "Work only on these members or agents (default: all).",
        Arity = ArgumentArity.ZeroOrMore,
    };
    private static readonly Option<bool> Overwrite = Symbols.Switch(
        "--overwrite",
        "Replace files that were changed on a host, or from another copy of the directory."
    );
    private static readonly Option<bool> AllowDowntime = Symbols.Switch(
        "--allow-downtime",
        "Restart a member that the quorum needs, as in a cluster of one or two. Without a quorum, restart all "
            + "changed members together."
    );
    private static readonly Option<bool> NoBackup = Symbols.Switch("--no-backup", "Take no backup before an upgrade.");
    private static readonly Option<string> Restore = Symbols.Text(
        "--restore",
        "BACKUP",
        "Create the cluster on empty hosts from a file or an s3:// address, as 'offline restore' does."
    );
    private static readonly Option<bool>[] RestoreSwitches =
    [
        RestoreCommand.Replace,
        RestoreCommand.Copy,
        AccessChange.Allow,
    ];

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "deploy",
            "Make the hosts match the directory of 'init', over ssh (preview).",
            RunAsync,
            [
                Names,
                ClusterDirectory.Option,
                Confirmation.DryRun,
                Confirmation.Yes,
                Overwrite,
                AllowDowntime,
                ClientCensus.AllowLockout,
                NoBackup,
                Restore,
                .. RestoreSwitches,
                .. BackupSource.Options,
            ],
            "The first run installs the release in the directory, bootstraps the cluster, enables authentication, "
                + "takes a backup and runs doctor. Later runs roll out options, certificates and releases, and add or "
                + "bring back hosts. The command shows its plan and asks. It restarts one member at a time, and only "
                + "while the others can spare it. It refuses a change that would lock out root or an active client. "
                + "It stops at the first failure or new problem, can always be run again, and deletes "
                + "no data. Exit code 0 means that the hosts match, whatever doctor finds."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var directory = ClusterDirectory.Find(context);
        using var directoryLock = directory.Lock();
        CompleteCertificates(context, directory.Authority);
        var rendering = directory.Render(TlsCommands.GetDays(context));
        var hosts = rendering.Hosts;
        hosts.ForEach(host => host.RequirePermanentDirectories());
        context.UseDirectory(directory, hosts);
        using var backup = await OpenBackupAsync(context);
        var deployment = new Deployment(context, directory)
        {
            Backup = backup,
            RestoreOptions = [.. RestoreSwitches.Where(context.Get).Select(option => option.Name)],
            AllowsDowntime = context.Get(AllowDowntime),
            AllowsLockout = context.Get(ClientCensus.AllowLockout),
        };
        var steps = await PlanAsync(context, directory, deployment, hosts);
        var plan = string.Join('\n', steps.Select((step, i) => $"{i + 1}. {step.Describe()}"));
        var result = new JsonObject
        {
            ["steps"] = new JsonArray([.. steps.Select(step => step.Describe())]),
            ["dry_run"] = context.Get(Confirmation.DryRun),
        };
        if (steps.Count == 0)
        {
            directory.Phase = BootstrapPhase.Done;
            if (!context.Get(Confirmation.DryRun))
            {
                directory.Save(rendering);
            }

            context.Output.Result("nothing differs", result);
            return Ctl.Success;
        }

        if (context.Get(Confirmation.DryRun))
        {
            context.Output.Result($"{plan}\nno changes were made", result);
            return Ctl.Success;
        }

        context.Output.Warn($"{plan}\n");
        await Confirmation.RequireAsync(context, "This changes the hosts as listed.");
        directory.Save(rendering);
        directory.AddToHistory(deployment.Id);
        foreach (var (i, step) in steps.Index())
        {
            var names = step.Hosts.Length > 0 ? $": {string.Join(", ", step.Hosts.Select(host => host.Name))}" : "";
            context.Output.Warn($"[{i + 1}/{steps.Count}] {step.Title}{names}");
            await deployment.RunAsync(step);
        }

        directory.Phase = BootstrapPhase.Done;
        if (steps[^1].Kind is not (StepKind.Doctor or StepKind.Rotate))
        {
            context.Output.Result("done", result);
        }

        return Ctl.Success;
    }

    /// <summary>A command that was killed may have left a new key beside its old certificate.</summary>
    private static void CompleteCertificates(CommandContext context, CertificateAuthority authority)
    {
        authority.ReplacePending(TlsCommands.GetDays(context));
        if (authority.Rotation.Phase != RotationPhase.None)
        {
            RotateCommand.WriteFiles(context, authority);
        }
    }

    private static async Task<SnapshotFile?> OpenBackupAsync(CommandContext context)
    {
        var source = context.Get(Restore);
        if (source is null)
        {
            BackupSource.RequireUnused(context);
            return Array.Find(RestoreSwitches, context.Get) is { } unused
                ? throw new UsageException($"{unused.Name} needs {Restore.Name}")
                : null;
        }

        if (context.Get(RestoreCommand.Replace) == context.Get(RestoreCommand.Copy))
        {
            throw new UsageException("add either --replace, for a lost cluster, or --copy, for a drill");
        }

        var backup = await BackupSource.OpenAsync(context, source);
        backup.CheckLog();
        return backup;
    }

    private static async Task<List<DeployStep>> PlanAsync(
        CommandContext context,
        ClusterDirectory directory,
        Deployment deployment,
        List<HostSpec> hosts
    )
    {
        var names = context.Get(Names);
        if (names.Except(hosts.Select(host => host.Name)).FirstOrDefault() is { } unknown)
        {
            throw new UsageException($"{ClusterDirectory.FileName} has no member or agent {unknown}");
        }

        var chosen = hosts.FindAll(host => names.Length == 0 || names.Contains(host.Name));
        var differences = await InspectAsync(deployment, chosen, Release.Find(directory.Path));
        var cluster = await deployment.DiagnoseAsync();
        if (cluster is not null)
        {
            var files = new MemberFiles(context, directory.Authority);
            foreach (var member in cluster.Members.Where(member => member is { Status: not null, Port: null }))
            {
                files.RequireNothingLost(member.Status!);
            }

            WarnOfOtherMembers(context, cluster, hosts);
        }

        var steps = new DeployPlanner(differences, cluster)
        {
            Phase = directory.Phase,
            History = directory.ReadHistory(),
            AllowsDowntime = deployment.AllowsDowntime,
            IsPartial = chosen.Count < hosts.Count,
            Restores = deployment.Backup is not null,
            Overwrites = context.Get(Overwrite),
            SkipsBackup = context.Get(NoBackup),
            IsRotating = directory.Authority.Rotation.Phase != RotationPhase.None,
            IsRevoking = directory.Authority.ListPending().Length > 0,
        }.Plan();
        if (cluster is { HasQuorum: true, State: { } state } && steps.Exists(step => step.Kind == StepKind.Restart))
        {
            await RequireNoLockoutAsync(context, deployment, differences, state);
        }

        var byCertificate = GoSyntax.ParseBool(hosts[0].Options.GetValueOrDefault("client-cert-auth", "false"));
        var canSignIn = byCertificate == true || context.Cluster.Credentials is not null;
        return canSignIn || !steps.Exists(step => step.Kind == StepKind.Secure)
            ? steps
            : throw new UsageException("without client-cert-auth, root needs a password: add --user root");
    }

    private static async Task RequireNoLockoutAsync(
        CommandContext context,
        Deployment deployment,
        HostDifference[] hosts,
        StateStatus state
    )
    {
        var census = await ClientCensus.TakeAsync(context, deployment.Answers);
        deployment.HadRoot = census.Admitting.Count > 0;
        var check = new LockoutCheck(
            [.. hosts.Where(host => host.Wanted.Role != HostRole.Agent && host.Found.Data == DataState.Present)],
            census.Clients,
            state,
            HasRootPassword: deployment.HadRoot && context.Cluster.Credentials is not null
        );
        if (!deployment.AllowsLockout && check.FindRefusal() is { } refusal)
        {
            throw new CtlException(
                $"nothing was changed, because {refusal}. {ClientCensus.AllowLockout.Name} overrides this check"
            );
        }
    }

    /// <summary>Only the operator removes or promotes a member, because a typo must not change the quorum.</summary>
    private static void WarnOfOtherMembers(CommandContext context, Diagnosis cluster, List<HostSpec> hosts)
    {
        var roles = hosts
            .Where(host => host.Role != HostRole.Agent)
            .ToLookup(
                host => (DeployPlanner.FindMember(cluster, host) ?? DeployPlanner.FindLostMember(cluster, host))?.Id,
                host => host.Role
            );
        foreach (var member in cluster.Members)
        {
            var role = member.Info switch
            {
                { IsStandby: true } => HostRole.Standby,
                { IsReplica: true } => HostRole.Replica,
                _ => HostRole.Voter,
            };
            if (!roles[member.Id].Contains(role))
            {
                context.Output.Warn(
                    $"warning: {member.Name} is a {ClusterFile.NameOf(role)} of the cluster, but not in "
                        + $"{ClusterDirectory.FileName}: correct that file, or use 'paxosctl member'"
                );
            }
        }
    }

    private static async Task<HostDifference[]> InspectAsync(
        Deployment deployment,
        List<HostSpec> hosts,
        Release release
    )
    {
        var differences = new HostDifference[hosts.Count];
        var failures = new string?[hosts.Count];
        var limit = new ParallelOptions { MaxDegreeOfParallelism = MaxConnections };
        await Parallel.ForAsync(0, hosts.Count, limit, async (i, _) =>
        {
            try
            {
                differences[i] = new(hosts[i], await deployment.Connect(hosts[i]).InspectAsync(hosts[i]), release);
            }
            catch (CtlException e)
            {
                failures[i] = $"\n  {hosts[i].Name}: {e.Message}";
            }
        });
        var others = string.Join(' ', differences.OfType<HostDifference>().Select(host => host.Name));
        var advice = others.Length > 0 ? $"\nTo work only on the others, run 'paxosctl deploy {others}'" : "";
        return string.Concat(failures) is { Length: > 0 } reasons
            ? throw new CtlException($"nothing was changed, because not all hosts can be inspected:{reasons}{advice}")
            : differences;
    }
}
