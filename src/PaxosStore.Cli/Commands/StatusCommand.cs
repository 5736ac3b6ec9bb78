using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;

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
                + "the member has applied. A member that keeps lagging is slow or disconnected. A narrow terminal "
                + "shows fewer columns."
        );

    private static async Task<int> RunAsync(Session session)
    {
        var probes = await MemberProbe.SendToAllAsync(session);
        var directory = await MemberDirectory.ReadNamesAsync(session, probes);
        var rows = await Task.WhenAll(probes.Select(probe => CreateRowAsync(session, probe, directory)));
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
            new("size", row => row.Size is { } size ? Format.Size(size) : null),
            new("quota", row => row.Quota > 0 ? Format.Size(row.Quota.Value) : null) { IsDetail = true },
            new("errors", row => string.Join("; ", row.Errors))
        );
        if (probes.All(probe => probe.Status is null))
        {
            throw MemberProbe.CreateNoneAvailable(session, probes);
        }

        return rows.All(row => row.Errors.Count == 0) ? Ctl.Success : Ctl.Failure;
    }

    private static async Task<StatusRow> CreateRowAsync(Session session, MemberProbe probe, MemberDirectory directory)
    {
        if (probe.Status is not { } status)
        {
            var member = directory.Members.FirstOrDefault(m => MemberDirectory.GetEndpoint(m) == probe.Endpoint);
            return new StatusRow(probe.Endpoint.Authority, "unreachable", [probe.Failure!.Reason])
            {
                Name = member?.Name,
            };
        }

        // The status has the version of the etcd API. Only the metrics have that of PaxosStore.
        var (metrics, _) = await MetricsPage.ReadAsync(probe.Client, session.Cancellation).TryAsync();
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
    internal static string NameMembers(string error, MemberDirectory directory) =>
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
