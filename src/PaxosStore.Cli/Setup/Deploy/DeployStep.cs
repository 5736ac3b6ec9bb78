namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>What a step does. <see cref="DeployStep.Title"/> explains each.</summary>
internal enum StepKind
{
    Bootstrap,
    Restore,
    Copy,
    Start,
    Repair,
    Await,
    Move,
    Join,
    Secure,
    Backup,
    Restart,
    Certificates,
    Rotate,
    Doctor,
}

/// <summary>One step of a plan. It works on its hosts at the same time, and ends before the next step begins.</summary>
internal sealed record DeployStep(StepKind Kind, params HostDifference[] Hosts)
{
    internal string Title =>
        Kind switch
        {
            StepKind.Bootstrap => "bootstrap a new, empty cluster",
            StepKind.Restore => "create the cluster from the backup",
            StepKind.Copy => "copy files, without a restart",
            StepKind.Start => "start",
            StepKind.Repair => "update and restart together, because no quorum answers",
            StepKind.Await => "wait for",
            StepKind.Move => "give the lost member its new address",
            StepKind.Join => "bring into the cluster, with an empty data directory",
            StepKind.Secure => "create the user root, and enable authentication",
            StepKind.Backup => "take a backup",
            StepKind.Restart => "update and restart",
            StepKind.Certificates => "check that the members use their certificates, and complete any revocation",
            StepKind.Rotate => "continue the rotation of the CA",
            _ => "run doctor",
        };

    internal string Describe() => Title + string.Concat(Hosts.Select(host => $"\n     {host.Describe()}"));
}
