using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats;
using PaxosStore.Kv;

namespace PaxosStore.Cli.Commands;

/// <summary>Shows the status of each endpoint.</summary>
internal static class StatusCommand
{
    private const string ByPeers = "(by peers)";

    // How long to ask again before reporting a quorum problem. After a member starts, its links can seem down for a
    // second, until they are tested again.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(1.5);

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
        var answers = await HealthAnswer.AskUntilSettledAsync(
            () =>
                context.Get(CommonOptions.WholeCluster)
                    ? HealthAnswer.AskAllMembersAsync(context)
                    : HealthAnswer.AskAsync(context, context.Cluster.Endpoints),
            IsQuorumProblem,
            SettleTime,
            context.Cancellation
        );
        var diagnosis = HealthAnswer.Diagnose(answers);
        foreach (var problem in diagnosis?.Findings.Where(IsQuorumProblem) ?? [])
        {
            context.Output.Warn($"problem: {problem.Message}\n  -> {HealthAnswer.GetAdvice(problem)}");
        }

        StatusRow[] rows =
        [
            .. answers.Select(answer => CreateRow(answer, diagnosis)),
            .. diagnosis is not null && context.Get(CommonOptions.WholeCluster) ? ListUnasked(answers, diagnosis) : [],
        ];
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
        if (diagnosis is null)
        {
            throw MemberProbe.CreateNoneAvailable(context, [.. answers.Select(answer => answer.Failure!)]);
        }

        return rows.All(row => row.Errors.Count == 0) ? Ctl.Success : Ctl.Failure;
    }

    private static bool IsQuorumProblem(Finding finding) =>
        finding is { Verdict: Verdict.Problem, Check: Diagnosis.QuorumCheck };

    private static StatusRow CreateRow(HealthAnswer answer, Diagnosis? diagnosis)
    {
        if (answer.Seen is not { Own: var own } seen)
        {
            return new StatusRow(
                answer.Endpoint.Authority,
                answer.IsForeign ? "foreign" : "unreachable",
                [answer.Reason]
            )
            {
                Name = diagnosis
                    ?.Members.FirstOrDefault(m => HealthAnswer.GetEndpoint(m.Info) == answer.Endpoint)
                    ?.Name,
            };
        }

        return CreateRow(answer.Endpoint.Authority, own, seen.Members, diagnosis!);
    }

    /// <summary>Lists the members without a client port that this host can reach, as their peers see them.</summary>
    private static IEnumerable<StatusRow> ListUnasked(HealthAnswer[] answers, Diagnosis diagnosis) =>
        from member in diagnosis.Members
        where !member.IsPending && HealthAnswer.FindEndpoint(member.Info, answers) is null
        where !answers.Any(answer => answer.Seen?.Own.Id == member.Id)
        select member.Status is { } status
            ? CreateRow(ByPeers, status, diagnosis.Reference.Members, diagnosis)
            : new StatusRow(ByPeers, "unreachable", ["its peers have no recent answer"]) { Name = member.Name };

    private static StatusRow CreateRow(
        string endpoint,
        MemberStatus own,
        IReadOnlyList<MemberInfo> members,
        Diagnosis diagnosis
    )
    {
        var role = members.FirstOrDefault(member => member.Id == own.Id) switch
        {
            _ when own is { State: null } or { LacksVote: true } => "waiting",
            { IsStandby: true } => "standby",
            { IsReplica: true } => "replica",
            null or { IsNonVoting: true } => "nonVoting",
            _ => own.LeaderId == own.Id ? "leader" : "voter",
        };
        var errors = diagnosis
            .Problems.Where(problem =>
                problem.StopsWrites
                || (problem.MemberIds.Contains(own.Id) && problem.Check is Diagnosis.QuorumCheck or "lag")
            )
            .Select(problem => problem.Message);
        return new StatusRow(endpoint, role, [.. errors])
        {
            Id = $"{own.Id:x}",
            Name = own.Name,
            Version = own.Version,
            Leader = own.LeaderId == 0 ? null : $"{own.LeaderId:x}",
            LeaderName = members.FirstOrDefault(other => other.Id == own.LeaderId)?.Name,
            Term = own.Term,
            Revision = own.State?.Revision,
            Chosen = own.ChosenSlot,
            Applied = own.AppliedSlot,
            Size = own.Storage.BytesInUse,
            Quota = own.State?.QuotaBytes,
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
