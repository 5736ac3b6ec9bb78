using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats;
using Paxosstorepb;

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
                + "the member has applied. A member that keeps lagging is slow or disconnected. A member that has not "
                + "caught up or can't vote yet is 'waiting'. A narrow terminal shows fewer columns."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var answers = context.Get(CommonOptions.WholeCluster)
            ? await HealthAnswer.AskAllMembersAsync(context)
            : await HealthAnswer.AskAsync(context, context.Cluster.Endpoints);
        var best = HealthAnswer.FindBest(answers)?.Report;
        foreach (var problem in GetProblems(best).Where(problem => problem.Check == "quorum"))
        {
            context.Output.Warn($"problem: {problem.Message}\n  -> {HealthAnswer.GetAdvice(problem)}");
        }

        var rows = Array.ConvertAll(answers, answer => CreateRow(answer, best));
        context.Output.Table(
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
        if (best is null)
        {
            throw MemberProbe.CreateNoneAvailable(context, [.. answers.Select(answer => answer.Failure!)]);
        }

        return rows.All(row => row.Errors.Count == 0) ? Ctl.Success : Ctl.Failure;
    }

    private static IEnumerable<Finding> GetProblems(HealthReport? report) =>
        (report?.Findings ?? []).Where(finding => finding.Verdict == Finding.Types.Verdict.Problem);

    private static StatusRow CreateRow(HealthAnswer answer, HealthReport? best)
    {
        if (answer is not { Report: { } report, Member: { } member })
        {
            return new StatusRow(
                answer.Endpoint.Authority,
                answer.IsForeign ? "foreign" : "unreachable",
                [answer.Reason]
            )
            {
                Name = best?.Members.FirstOrDefault(other => HealthAnswer.GetEndpoint(other) == answer.Endpoint)?.Name,
            };
        }

        var role = member switch
        {
            { Self: { HasState: false } or { LacksVote: true } } => "waiting",
            { Role: MemberCondition.Types.Role.Replica } => "replica",
            { Role: MemberCondition.Types.Role.NonVoting } => "nonVoting",
            _ => report.LeaderId == member.Id ? "leader" : "voter",
        };
        var errors = GetProblems(report)
            .Where(problem =>
                problem.StopsWrites || (problem.MemberId == member.Id && problem.Check is "quorum" or "lag")
            )
            .Select(problem => problem.Message);
        return new StatusRow(answer.Endpoint.Authority, role, [.. errors])
        {
            Id = $"{member.Id:x}",
            Name = member.Name,
            Version = member.Self.Version,
            Leader = report.LeaderId == 0 ? null : $"{report.LeaderId:x}",
            LeaderName = report.Members.FirstOrDefault(other => other.Id == report.LeaderId)?.Name,
            Term = report.Term,
            Revision = report.HasRevision ? report.Revision : null,
            Chosen = report.ChosenSlot,
            Applied = member.AppliedSlot,
            Size = report.UsedBytes,
            Quota = report.HasQuotaBytes ? report.QuotaBytes : null,
        };
    }

    internal sealed record StatusRow(string Endpoint, string Role, IReadOnlyList<string> Errors)
    {
        public string? Id { get; init; }

        public string? Name { get; init; }

        public string? Version { get; init; }

        public string? Leader { get; init; }

        public string? LeaderName { get; init; }

        public ulong? Term { get; init; }

        public long? Revision { get; init; }

        public long? Chosen { get; init; }

        public long? Applied { get; init; }

        public long? Size { get; init; }

        public long? Quota { get; init; }
    }
}
