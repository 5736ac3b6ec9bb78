namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>
/// Decides the steps of a deploy, without I/O. A plan follows only from the present state, so the run after an
/// interruption plans what is left.
/// </summary>
/// <param name="Hosts">The hosts to work on.</param>
/// <param name="Cluster">What the members report, or null if none answers.</param>
internal sealed record DeployPlanner(IReadOnlyList<HostDifference> Hosts, Diagnosis? Cluster)
{
    internal BootstrapPhase Phase { get; init; }

    /// <summary>Gets whether the operator has left out some hosts.</summary>
    internal bool IsPartial { get; init; }

    /// <summary>Gets the IDs of the deploys that the directory knows of.</summary>
    internal IReadOnlyList<string> History { get; init; } = [];

    internal bool AllowsDowntime { get; init; }

    internal bool Restores { get; init; }

    internal bool Overwrites { get; init; }

    internal bool SkipsBackup { get; init; }

    internal bool IsRotating { get; init; }

    internal bool IsRevoking { get; init; }

    private bool HasQuorum => Cluster is { HasQuorum: true };

    private IEnumerable<HostDifference> Members => Hosts.Where(host => host.Wanted.Role != HostRole.Agent);

    private HostDifference[] Voters => [.. Hosts.Where(host => host.Wanted.Role == HostRole.Voter)];

    private bool CreatesCluster => Restores || Phase == BootstrapPhase.New;

    /// <summary>Gets whether the first run is unfinished. A backup or an etcd brings its own users.</summary>
    private bool Secures => Phase != BootstrapPhase.Done && !Restores && !Members.Any(host => host.Wanted.ReplacesEtcd);

    private bool TakesBackups => !SkipsBackup && Members.Any(host => host.Wanted.Options.ContainsKey("backup-dir"));

    /// <summary>
    /// Returns a host's entry in the member list, or null. The name proves nothing: a mistyped address may lead to the
    /// n2 of another cluster.
    /// </summary>
    internal static MemberCondition? FindMember(Diagnosis? cluster, HostSpec host) =>
        cluster?.Members.FirstOrDefault(member =>
            member.Info.PeerUrls.Select(url => new Uri(url)).Contains(new Uri(host.PeerUrl))
        );

    /// <summary>Returns the member whose place a host at a new address takes, or null if that member may run.</summary>
    internal static MemberCondition? FindLostMember(Diagnosis? cluster, HostSpec host) =>
        cluster?.Members.FirstOrDefault(member => member.Name == host.Name && member.IsUnreachable);

    /// <summary>Returns whether a host's member serves, and has its vote if it is to get one.</summary>
    internal static bool IsReady(Diagnosis? cluster, HostSpec host) =>
        FindMember(cluster, host) is { } member && cluster!.Serves(member) && (member.IsVoter || member.Info.IsReplica);

    /// <summary>Returns whether a quorum is known to go on while a host's member restarts.</summary>
    internal static bool CanSpare(Diagnosis? cluster, HostSpec host) =>
        FindMember(cluster, host) is { } member && cluster!.CanSpare(member);

    /// <summary>Returns the steps, of which there are none if nothing differs.</summary>
    /// <exception cref="CtlException">The operator must decide something first.</exception>
    internal List<DeployStep> Plan()
    {
        if ((FindDataConflict() ?? FindFileConflict()) is { } refusal)
        {
            throw new CtlException($"nothing was changed, because {refusal}");
        }

        return [.. CreatesCluster ? PlanCreation() : PlanChanges(), .. PlanEnd()];
    }

    private static string? Names(IEnumerable<HostDifference> hosts) =>
        string.Join(", ", hosts.Select(host => host.Name)) is { Length: > 0 } names ? names : null;

    private static bool HasData(HostDifference host) => host.Found.Data >= DataState.Present;

    private static bool IsEmpty(HostDifference host) => host.Found.Data == DataState.Empty;

    /// <summary>Returns whether the member would start as another member, or with an empty directory.</summary>
    private static bool WouldLoseData(HostDifference host) =>
        host.Options.Contains("name") || (host.Options.Contains("data-dir") && !host.Found.HasMovedData);

    private static DeployStep[] Together(StepKind kind, IEnumerable<HostDifference> hosts) =>
        hosts.ToArray() is [_, ..] some ? [new(kind, some)] : [];

    private static IEnumerable<DeployStep> InTurn(StepKind kind, IEnumerable<HostDifference> hosts) =>
        hosts.Select(host => new DeployStep(kind, host));

    private static DeployStep[] If(bool isNeeded, StepKind kind) => isNeeded ? [new(kind)] : [];

    private string? FindDataConflict()
    {
        if (CreatesCluster)
        {
            return Names((Restores ? Voters : Members).Where(HasData)) switch
            {
                _ when IsPartial => "a new cluster needs all its hosts: name none",
                null => null,
                var used when Restores => $"there is data on {used}. A running cluster takes a backup with 'paxosctl "
                    + "restore'. To continue an interrupted restore, omit --restore. Otherwise stop those members, and "
                    + "move their data directories away",
                var used => $"this directory describes a new cluster, but there is data on {used}. Check the "
                    + $"addresses. If it is this cluster's data, delete the file '{ClusterDirectory.BootstrapName}'",
            };
        }

        if (Names(Members.Where(host => HasOtherAddress(host) && !ReplacesLostHost(host))) is { } moved)
        {
            return $"the cluster knows {moved} at another address. If an empty host is to take its place, stop the "
                + $"member on the old host first, and wait ten seconds. Otherwise correct {ClusterDirectory.FileName}, "
                + "or see 'Changing addresses' in docs/operate/members.md";
        }

        if (Names(Members.Where(IsOutsider)) is { } outsiders)
        {
            return $"the data on {outsiders} is that of a removed or fenced member, or of another cluster. Delete the "
                + $"host from {ClusterDirectory.FileName}, or stop its member and move its data directory away";
        }

        if (HasQuorum || Names(Voters.Where(IsEmpty)) is not { } empty)
        {
            return null;
        }

        // A second bootstrap would give the clients an empty store, in which every lock is free.
        if (!IsPartial && !Members.Any(HasData))
        {
            return "no host has data, and a cluster is bootstrapped only once. If the data has disks of its own, "
                + "check that they are mounted. If it is lost, restore a backup with 'paxosctl deploy --restore BACKUP "
                + "--replace'. Only if the cluster has never run, write 'New' into the file "
                + $"'{ClusterDirectory.BootstrapName}'";
        }

        return 2 * Voters.Count(IsEmpty) >= Voters.Length
            ? $"there is no data on {empty}, and no quorum to join. Start the other members. If a majority has lost "
                + "its data, see 'Lost majority' in docs/operate/recovery.md"
            : null;
    }

    private bool HasOtherAddress(HostDifference host) =>
        HasQuorum
        && FindMember(Cluster, host.Wanted) is null
        && Cluster!.Members.Any(member => member.Name == host.Name);

    private bool ReplacesLostHost(HostDifference host) =>
        IsEmpty(host) && HasOtherAddress(host) && FindLostMember(Cluster, host.Wanted) is not null;

    private bool IsOutsider(HostDifference host) =>
        host.Found.Data == DataState.Fenced || (HasData(host) && HasQuorum && FindMember(Cluster, host.Wanted) is null);

    private bool HasUnknownDeploy(HostDifference host) => host.Found.LastDeploy is { } id && !History.Contains(id);

    private string? FindFileConflict()
    {
        var installed = Members.Where(host => HasData(host) && host.Found.Options.Length > 0).ToList();
        if (Names(installed.Where(WouldLoseData)) is { } moved)
        {
            return $"the name or the data-dir of {moved} would change, and the member would lose its data. Check the "
                + "addresses. To move the data, stop one member at a time, move its data directory to the new place, "
                + "and run 'paxosctl deploy NAME'";
        }

        // A new 'init' for old hosts would replace their CA at once, and lock out every client.
        if (Cluster is null && Names(installed.Where(host => host.HasOtherCa)) is { } foreign)
        {
            return $"{foreign} and this directory have no CA in common. Use the cluster's own directory, or see "
                + "'A lost directory' in docs/operate/recovery.md";
        }

        if (Overwrites)
        {
            return null;
        }

        // A spare copy of the directory would undo every option and upgrade that was deployed since it was made.
        var ahead = Hosts.Where(host => HasUnknownDeploy(host) && (host.NeedsRelease || host.Files.Any())).ToList();
        if (ahead.Count > 0)
        {
            return $"this directory is outdated: another copy was deployed at {ahead[0].Found.LastDeploy}. This one "
                + $"would replace{string.Concat(ahead.Select(host => $"\n  {host.Describe()}"))}\nUse the newest copy. "
                + "If that is lost, see 'A lost directory' in docs/operate/recovery.md. --overwrite overrides this "
                + "check";
        }

        var edits = string.Concat(
            Hosts.SelectMany(host => host.EditedFiles.Select(file => $"\n  {host.Name}: {host.DescribeFile(file)}"))
        );
        if (edits.Length > 0)
        {
            return $"files were changed on their hosts:{edits}\nPut what must stay into this directory, and then add "
                + "--overwrite";
        }

        if (
            Hosts.SelectMany(host => host.EmptiedFiles.Select(file => $"{file} on {host.Name}")).ToList()
            is [_, ..] lost
        )
        {
            return $"this directory has no content for {string.Join(", ", lost)}. Copy it from there, or add "
                + "--overwrite to erase it";
        }

        // An outdated copy of the directory can't connect either, and would bring revoked certificates back.
        return Cluster is null && Names(installed.Where(host => host.ChangesCertificates)) is { } others
            ? $"no member answers, and there are other certificates on {others}. If this is the newest copy of the "
                + "directory, add --overwrite"
            : null;
    }

    private List<DeployStep> PlanCreation() =>
        [
            new(Restores ? StepKind.Restore : StepKind.Bootstrap, Voters),
            .. If(Secures, StepKind.Secure),
            .. InTurn(StepKind.Join, Members.Except(Voters).Where(IsEmpty)),
        ];

    /// <summary>Repairs come before restarts: each member that returns lets the cluster spare another.</summary>
    private List<DeployStep> PlanChanges()
    {
        // If wrong options have cost the quorum, no member serves until several have the right ones, so they can't take
        // turns. Only the operator can allow that: the quorum may still exist where this machine does not reach it.
        var repairs = AllowsDowntime && !HasQuorum;
        var starting = Members.Where(MustStart).ToList();
        var running = Members.Where(host => !IsEmpty(host)).Except(starting).ToLookup(host => host.NeedsRestart);
        var upgrades = HasQuorum && Members.Any(host => HasData(host) && host.NeedsRelease);
        return
        [
            .. Together(StepKind.Copy, running[false].Where(host => host.Files.Any())),
            .. If(upgrades && TakesBackups, StepKind.Backup),
            .. Together(repairs ? StepKind.Repair : StepKind.Start, starting),
            .. Together(StepKind.Await, running[false].Where(host => !IsReady(Cluster, host.Wanted))),
            .. InTurn(StepKind.Move, Members.Where(ReplacesLostHost)),
            .. InTurn(StepKind.Join, Members.Where(IsEmpty)),
            .. InTurn(StepKind.Restart, running[true].OrderBy(GetRestartOrder)),
            .. If(Secures, StepKind.Secure),
        ];

        bool MustStart(HostDifference host) =>
            !IsEmpty(host) && (!host.Found.IsRunning || (host.NeedsRestart && (repairs || !HasData(host))));
    }

    /// <summary>
    /// A member without a vote stops if the voters raise the feature level before its upgrade. The leader is last, so
    /// that clients see one election.
    /// </summary>
    private (bool IsReady, bool Votes, bool Leads) GetRestartOrder(HostDifference host)
    {
        var member = FindMember(Cluster, host.Wanted);
        return (IsReady(Cluster, host.Wanted), member is { IsVoter: true }, member?.Id == Cluster?.LeaderId);
    }

    private List<DeployStep> PlanEnd()
    {
        var agents = Hosts.Except(Members).Where(host => host.NeedsRestart || !host.Found.IsRunning);
        var changesBackups = Members.Any(host => HasData(host) && host.ChangesBackups);
        var hasNewCertificates = IsRevoking || Members.Any(host => HasData(host) && host.ChangesCertificates);
        return
        [
            .. InTurn(StepKind.Restart, agents),
            .. If(!IsPartial && !IsRotating && hasNewCertificates, StepKind.Certificates),
            .. If(!IsPartial && IsRotating, StepKind.Rotate),
            .. If((Secures || Restores || changesBackups) && TakesBackups, StepKind.Backup),
            .. If(Secures, StepKind.Doctor),
        ];
    }
}
