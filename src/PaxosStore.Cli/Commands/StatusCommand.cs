using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Doctor;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats;
using PaxosStore.Formats.Health;

namespace PaxosStore.Cli.Commands;

/// <summary>Shows the status of each endpoint.</summary>
internal static class StatusCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "status",
            "Show the role, progress and errors of each endpoint.",
            RunAsync,
            [CommonOptions.WholeCluster],
            "Exits with code 1 if an endpoint is unreachable or reports an error. 'applied' is the last log slot that "
                + "the member has applied. A member that keeps lagging is slow or disconnected. A member that runs but "
                + "can't serve the request is 'waiting'. A narrow terminal shows fewer columns."
        );

    private static async Task<int> RunAsync(Session session)
    {
        var endpoints = await MemberProbe.GetEndpointsAsync(session);
        var reading = Task.WhenAll(endpoints.Select(endpoint => ReadMetricsAsync(session, endpoint)));
        var probes = await Task.WhenAll(endpoints.Select(endpoint => MemberProbe.SendAsync(session, endpoint)));
        var pages = await reading;
        var answers = probes.Any(probe => probe.Status is not null) || pages.Any(page => page is not null);
        var directory =
            answers && !probes.Any(probe => probe.Status is { LeaderId: not 0 })
                ? await DiagnoseAsync(session)
                : await MemberDirectory.ReadNamesAsync(session, probes);
        var rows = probes.Zip(pages, (probe, page) => CreateRow(probe, page, directory)).ToArray();
        session.Output.Table(
            rows,
            new("endpoint", row => row.Endpoint),
            new("name", row => row.Name),
            new("version", row => row.Version),
            new("role", row => row.Role),
            new("leader", row => row.LeaderName) { IsDetail = true },
            new("term", row => row.Term) { IsDetail = true },
            new("revision", row => row.Revision),
            new("chosen", row => row.Chosen) { IsDetail = true },
            new("applied", row => row.Applied),
            new("size", row => row.Size is { } size ? Units.Size(size) : null),
            new("quota", row => row.Quota > 0 ? Units.Size(row.Quota.Value) : null) { IsDetail = true },
            new("errors", row => string.Join("; ", row.Errors))
        );
        if (!answers)
        {
            throw MemberProbe.CreateNoneAvailable(session, probes);
        }

        return rows.All(row => row.Errors.Count == 0) ? Ctl.Success : Ctl.Failure;
    }

    /// <summary>The metrics have the version of PaxosStore, and answer when a member can't sign anybody in.</summary>
    private static async Task<MetricsPage?> ReadMetricsAsync(Session session, Uri endpoint) =>
        (
            await MetricsPage.ReadAsync(session.Cluster.ConnectAnonymously([endpoint]), session.Cancellation).TryAsync()
        ).Value;

    /// <summary>Says why no endpoint has a leader, and returns the names of the members.</summary>
    private static async Task<MemberDirectory> DiagnoseAsync(Session session)
    {
        var (directory, members) = await new Examination(session).ObserveMembersAsync();
        var hasQuorum = members.Any(member => member.HasLeader);
        var cluster = new ClusterCondition([.. members.Select(member => member.ToCondition())], hasQuorum);
        foreach (var finding in Diagnosis.Of(cluster).Where(p => p.Topic == Topic.Quorum).Select(Finding.Of))
        {
            session.Output.Warn($"problem: {finding.Message}\n  -> {finding.Advice}");
        }

        return directory.Value ?? new MemberDirectory([]);
    }

    private static StatusRow CreateRowWithoutStatus(MemberProbe probe, MetricsPage? metrics, MemberDirectory directory)
    {
        var id = metrics?.GetLabel("etcd_server_id", "server_id");
        var member = directory.Members.FirstOrDefault(m =>
            id is null ? MemberDirectory.GetEndpoint(m) == probe.Endpoint : $"{m.Id:x}" == id
        );
        var role = metrics is null ? "unreachable" : "waiting";
        return new StatusRow(probe.Endpoint.Authority, role, [probe.Failure!.Reason])
        {
            Id = id,
            Name = member?.Name,
            Version = metrics?.Version,
            Revision = (long?)metrics?["etcd_debugging_mvcc_current_revision"],
            Applied = (ulong?)metrics?.AppliedSlot,
        };
    }

    private static StatusRow CreateRow(MemberProbe probe, MetricsPage? metrics, MemberDirectory directory)
    {
        if (probe.Status is not { } status)
        {
            return CreateRowWithoutStatus(probe, metrics, directory);
        }

        var role = status switch
        {
            { IsReplica: true } => "replica",
            { IsVoting: false } => "nonVoting",
            _ when status.LeaderId == status.MemberId => "leader",
            _ => "voter",
        };
        return new StatusRow(
            probe.Endpoint.Authority,
            role,
            [.. status.Errors.Select(error => NameMembers(error, directory))]
        )
        {
            Id = $"{status.MemberId:x}",
            Name = directory.GetName(status.MemberId),
            Version = metrics?.Version,
            Leader = status.LeaderId == 0 ? null : $"{status.LeaderId:x}",
            LeaderName = status.LeaderId == 0 ? null : directory.GetName(status.LeaderId),
            Term = status.Term,
            Revision = status.Revision,
            Chosen = status.ChosenSlot,
            Applied = status.AppliedSlot,
            Size = status.SizeBytes,
            Quota = status.QuotaBytes,
        };
    }

    /// <summary>Replaces the decimal member ID in the text of an alarm.</summary>
    private static string NameMembers(string error, MemberDirectory directory) =>
        directory
            .Members.Aggregate(error, (text, member) =>
                text.Replace(
                    $"memberID:{member.Id} ",
                    $"member:{directory.GetName(member.Id)} ",
                    StringComparison.Ordinal
                )
            )
            .Trim();

    internal sealed record StatusRow(string Endpoint, string Role, IReadOnlyList<string> Errors)
    {
        public string? Id { get; init; }

        public string? Name { get; init; }

        public string? Version { get; init; }

        public string? Leader { get; init; }

        public string? LeaderName { get; init; }

        public ulong? Term { get; init; }

        public long? Revision { get; init; }

        public ulong? Chosen { get; init; }

        public ulong? Applied { get; init; }

        public long? Size { get; init; }

        public long? Quota { get; init; }
    }
}
