using System.Diagnostics;
using System.Security.Cryptography;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Doctor;
using PaxosStore.Cli.Setup.Tls;
using PaxosStore.Cli.Snapshots;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>Carries out the steps of a plan. Each waits for its effect, and throws if that does not come.</summary>
internal sealed class Deployment(CommandContext context, ClusterDirectory directory)
{
    // The limits of the waits, as multiples of --timeout.
    private const int SpareTimeouts = 2;
    private const int StartTimeouts = 12;

    private const string NoQuorumAdvice = """
        No quorum answers.
          If a host or a link is down, repair it, and run this command again.
          If options or the release are the cause, correct the directory, and run this command with --allow-downtime.
          If a majority is lost for good, see 'Lost majority' in docs/operate/recovery.md
        """;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.25);

    // These checks fail until the last member has had its turn, or for causes that no restart has.
    private static readonly string[] IgnoredChecks = ["versions", "options", "flush", "refusals", "backup", "bucket"];

    private readonly string _sshUser = directory.ReadSshUser();

    // The problems from before the first restart. They do not stop the deploy, which may be their repair.
    private List<Finding>? _knownProblems;

    /// <summary>Gets this deploy's line in the directory's history.</summary>
    internal string Id { get; } = $"{DateTime.UtcNow:O}";

    /// <summary>Gets the backup for <see cref="StepKind.Restore"/>.</summary>
    internal SnapshotFile? Backup { get; init; }

    /// <summary>Gets the options of <c>paxosctl offline restore</c>.</summary>
    internal string[] RestoreOptions { get; init; } = [];

    internal bool AllowsDowntime { get; init; }

    internal bool AllowsLockout { get; init; }

    /// <summary>Gets or sets whether a member has admitted the command's user as root before the deploy.</summary>
    internal bool HadRoot { get; set; }

    /// <summary>Gets the members' answers to the last <see cref="DiagnoseAsync"/>.</summary>
    internal HealthAnswer[] Answers { get; private set; } = [];

    internal RemoteHost Connect(HostSpec host) =>
        new(_sshUser, host.Address, host.Service, context.Cancellation) { DeployId = Id };

    /// <summary>Asks all members. Returns null if none answers that has a cluster.</summary>
    internal async Task<Diagnosis?> DiagnoseAsync()
    {
        // Each round has connections of its own, so that a long wait does not collect them.
        using var round = context.Fork();
        Answers = await HealthAnswer.AskAllMembersAsync(round);
        var cluster = HealthAnswer.Diagnose(Answers);
        return cluster is { Reference.Own.HasStarted: true } ? cluster : null;
    }

    internal Task RunAsync(DeployStep step) =>
        step.Kind switch
        {
            StepKind.Bootstrap => BootstrapAsync(step.Hosts),
            StepKind.Restore => RestoreAsync(step.Hosts),
            StepKind.Copy => UpdateAsync(step.Hosts),
            StepKind.Start or StepKind.Repair => UpdateAndStartAsync(step.Hosts),
            StepKind.Await => AwaitAsync(step.Hosts),
            StepKind.Move => MoveAsync(step.Hosts[0].Wanted),
            StepKind.Join => JoinAsync(step.Hosts[0]),
            StepKind.Secure => SecureAsync(),
            StepKind.Backup => BackUpAsync(),
            StepKind.Restart => RestartAsync(step.Hosts[0]),
            StepKind.Certificates => new MemberFiles(context, directory.Authority).DeployAsync(),
            StepKind.Rotate => RotateCommand.RunAsync(context, directory.Authority),
            _ => DoctorCommand.RunAsync(context),
        };

    private async Task BootstrapAsync(HostDifference[] hosts)
    {
        await UpdateAsync(hosts);
        await Task.WhenAll(hosts.Select(host => Connect(host.Wanted).RunOfflineAsync(["bootstrap"])));

        // This precedes the first start, so no run can bootstrap again after the cluster has taken a write.
        directory.Phase = BootstrapPhase.Marked;
        await StartAsync(hosts);
    }

    private async Task RestoreAsync(HostDifference[] hosts)
    {
        directory.Phase = BootstrapPhase.Done;
        await UpdateAsync(hosts);
        foreach (var host in hosts)
        {
            await Connect(host.Wanted)
                .RunOfflineAsync(["restore", BackupSource.Pipe, .. RestoreOptions], input =>
                    Backup!.CopyAsync(input, context.Cancellation)
                );
        }

        await StartAsync(hosts);
    }

    /// <summary>The old member may have come back since the plan was made, so this checks again.</summary>
    private async Task MoveAsync(HostSpec host)
    {
        var cluster = await WaitAsync(
            now => now.HasQuorum && DeployPlanner.FindLostMember(now, host) is not null,
            SpareTimeouts,
            $"{host.Name} can't get a new address without a quorum, or while it runs at the old one"
        );
        var lost = DeployPlanner.FindLostMember(cluster, host)!;
        await context.Client.Members.UpdateAsync(lost.Id, host.PeerUrl, context.Cancellation);
        await WaitAsync(
            now => DeployPlanner.FindMember(now, host) is not null,
            SpareTimeouts,
            $"the members do not list the new address of {host.Name}"
        );
    }

    /// <summary>A member that is still in the list replaces itself.</summary>
    private async Task JoinAsync(HostDifference host)
    {
        await UpdateAsync(host);
        var cluster = await WaitAsync(now => now.HasQuorum, SpareTimeouts, $"there is no quorum for {host.Name}");
        if (DeployPlanner.FindMember(cluster, host.Wanted) is null)
        {
            var members = context.Client.Members;
            var addition = host.Wanted.Role switch
            {
                HostRole.Standby => members.AddStandbyAsync(host.Wanted.PeerUrl, context.Cancellation),
                HostRole.Replica => members.AddReplicaAsync(host.Wanted.PeerUrl, context.Cancellation),
                _ => members.AddAsync(host.Wanted.PeerUrl, isVoting: true, context.Cancellation),
            };
            await addition;
        }
        else if (DeployPlanner.IsReady(cluster, host.Wanted))
        {
            // The plan found no data on this host, yet its member is serving, for example because an environment
            // variable names another data directory. StartAsync restarts that member, so first make sure that the
            // others keep a quorum.
            await RequireSpareAsync(host.Wanted);
        }

        await StartAsync(host);
    }

    /// <summary>A host gets new options only at its turn, so that a wrong one stops a single member.</summary>
    private async Task RestartAsync(HostDifference host)
    {
        _knownProblems ??= [.. (await DiagnoseAsync())?.Problems.Where(found => !found.IsSetup) ?? []];
        await RequireSpareAsync(host.Wanted);
        await UpdateAndStartAsync(host);
        if (host.Wanted.Role != HostRole.Agent)
        {
            await RequireNoHarmAsync(host.Wanted);
        }
    }

    /// <summary>A member that serves may still refuse its clients. After the next restart, a majority would.</summary>
    private async Task RequireNoHarmAsync(HostSpec host)
    {
        for (var elapsed = Stopwatch.StartNew(); ; await Task.Delay(4 * PollInterval, context.Cancellation))
        {
            var cluster = await DiagnoseAsync();
            var member = DeployPlanner.FindMember(cluster, host);
            List<string> harms = [.. FindNewProblems(cluster).Select(found => found.Message)];
            if (member is null || !Answers.Any(a => a.Seen?.Own is { State: not null } own && own.Id == member.Id))
            {
                // Its peers still have the status from before the restart, or one without the state.
                harms.Add($"{host.Name} does not report its status");
            }
            else if (HadRoot && !AllowsLockout)
            {
                context.Cluster.Reset();
                var census = await ClientCensus.TakeAsync(context, Answers.Where(a => a.Member?.Id == member.Id));
                harms.AddRange(census.Refusals.Values.Select(reason => $"root can't sign in there: {reason}"));
            }

            if (harms.Count == 0)
            {
                return;
            }

            if (elapsed.Elapsed > SpareTimeouts * context.Cluster.Timeout)
            {
                throw new CtlException(
                    $"the deploy has stopped, because these problems are new since the restart of {host.Name}:\n  "
                        + $"{string.Join("\n  ", harms)}\nCorrect the directory, and run 'paxosctl deploy {host.Name}'"
                );
            }
        }
    }

    /// <summary>A message may hold a number that changes, so a problem is known by its check and its members.</summary>
    private IEnumerable<Finding> FindNewProblems(Diagnosis? cluster) =>
        from found in cluster?.Problems ?? []
        where !found.IsDisagreement && !IgnoredChecks.Contains(found.Check) && !found.IsSetup
        where
            !_knownProblems!.Exists(known =>
                known.Check == found.Check && known.MemberIds.SequenceEqual(found.MemberIds)
            )
        select found;

    private async Task UpdateAndStartAsync(params HostDifference[] hosts)
    {
        await UpdateAsync(hosts);
        await StartAsync(hosts);
    }

    private Task UpdateAsync(params HostDifference[] hosts) =>
        Task.WhenAll(
            hosts.Select(async host =>
            {
                var remote = Connect(host.Wanted);
                if (host.NeedsRelease)
                {
                    await remote.InstallAsync(host.Release);
                }

                if (host.Files.Any())
                {
                    await remote.WriteAsync(
                        host.Wanted.Files.IntersectBy(host.Files, file => file.Key),
                        host.NeedsRestart
                    );
                }
            })
        );

    private async Task StartAsync(params HostDifference[] hosts)
    {
        await Task.WhenAll(hosts.Select(host => Connect(host.Wanted).RestartAsync(() => GuardAsync(host))));
        await AwaitAsync(hosts);

        // Two members that have come up since the plan could each be spared, but not both.
        Task GuardAsync(HostDifference host) =>
            hosts.Length == 1 || AllowsDowntime
                ? RequireSpareAsync(host.Wanted)
                : throw new CtlException($"{host.Name} has started since the plan was made");
    }

    private async Task AwaitAsync(HostDifference[] hosts)
    {
        foreach (var host in hosts.Select(host => host.Wanted).Where(host => host.Role != HostRole.Agent))
        {
            var failure = $"{host.Name} does not serve yet; see 'journalctl -u {host.Service}' on {host.Address}";
            await WaitAsync(cluster => DeployPlanner.IsReady(cluster, host), StartTimeouts, failure);
        }
    }

    private Task RequireSpareAsync(HostSpec host) =>
        AllowsDowntime || host.Role == HostRole.Agent
            ? Task.CompletedTask
            : WaitAsync(
                cluster => DeployPlanner.CanSpare(cluster, host),
                SpareTimeouts,
                $"the cluster can't spare {host.Name}: repair the other members first, or add --allow-downtime"
            );

    private async Task<Diagnosis> WaitAsync(Func<Diagnosis, bool> condition, int timeouts, string failure)
    {
        for (var elapsed = Stopwatch.StartNew(); ; await Task.Delay(PollInterval, context.Cancellation))
        {
            var cluster = await DiagnoseAsync();
            if (cluster is not null && condition(cluster))
            {
                return cluster;
            }

            if (elapsed.Elapsed > timeouts * context.Cluster.Timeout)
            {
                var problems = cluster?.Problems.Where(found => !found.IsSetup).Select(found => found.Message)
                    ?? Answers
                        .Where(answer => answer.Seen is null)
                        .Select(answer => $"{answer.Endpoint.Authority}: {answer.Reason}")
                        .Prepend("no member of a cluster answers on its client port");
                var advice = cluster is { HasQuorum: true } ? "" : $"\n{NoQuorumAdvice}";
                throw new CtlException(string.Join("\n  ", problems.Prepend(failure)) + advice);
            }
        }
    }

    private async Task SecureAsync()
    {
        const string Root = CertificateAuthority.RootUser;
        var auth = context.Client.Auth;
        if (await auth.IsEnabledAsync(context.Cancellation))
        {
            return;
        }

        if (!(await auth.ListUsersAsync(context.Cancellation)).Contains(Root))
        {
            // A user that is created without a password can never get one, so root gets a random one if none is given.
            var password = context.GetVariable("PAXOSCTL_ROOT_PASSWORD")
                ?? context.Cluster.Credentials?.Password
                ?? RandomNumberGenerator.GetHexString(32);
            await auth.AddUserAsync(Root, password, context.Cancellation);
        }

        await auth.GrantRoleAsync(Root, Root, context.Cancellation);
        await auth.EnableAsync(context.Cancellation);
        context.Cluster.Reset();
    }

    private async Task BackUpAsync()
    {
        var (revision, location) = await ImmediateBackup.TakeAsync(context);
        context.Output.Warn($"a backup of revision {revision} is in {location}");
    }
}
