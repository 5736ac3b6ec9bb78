using PaxosStore.Cli.Connections;

namespace PaxosStore.Cli.Doctor;

/// <summary>The answers of all members, once they have settled.</summary>
internal sealed record Examination(IReadOnlyList<HealthAnswer> Answers)
{
    // Members give up on a peer after five seconds.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan SignInTimeout = TimeSpan.FromSeconds(3);

    internal static async Task<Examination> RunAsync(CommandContext context, IReadOnlyCollection<string> skipped) =>
        new(
            await HealthAnswer.AskUntilSettledAsync(
                () => HealthAnswer.AskAllMembersAsync(context),
                finding => !skipped.Contains(finding.Check),
                SettleTime,
                context.Cancellation
            )
        );

    internal IReadOnlyList<Finding> GetFindings() =>
        HealthAnswer.Diagnose(Answers) is { } cluster
            ? [.. cluster.Findings, .. CheckEndpoints(cluster)]
            :
            [
                new Finding(Verdict.Problem, $"no member answers: {string.Join("; ", Answers.Select(a => a.Reason))}")
                {
                    Check = Diagnosis.QuorumCheck,
                    Advice =
                        "Start the members, or check --endpoints. Members with TLS need --cacert, and may need --cert "
                        + "and --key. No certificate may have expired.",
                },
            ];

    /// <summary>
    /// Only root learns names, and signing in needs a quorum. Everybody else gets the same findings without them.
    /// </summary>
    internal async Task<Examination> AddNamesAsync(CommandContext context)
    {
        if (HealthAnswer.Diagnose(Answers) is not { HasQuorum: true, Reference: { Own.State: not null } reference })
        {
            return this;
        }

        var asked = Answers.First(answer => ReferenceEquals(answer.Seen, reference));
        var client = context.Cluster.Connect(asked.Endpoint, SignInTimeout);
        var (named, _) = await HealthAnswer.ReadAsync(client, withNames: true, context.Cancellation).TryAsync();
        return new([.. Answers.Select(a => ReferenceEquals(a, asked) ? a with { Seen = named ?? a.Seen } : a)]);
    }

    /// <summary>Reports the endpoints that gave no answer, and that no finding about a member covers.</summary>
    private IEnumerable<Finding> CheckEndpoints(Diagnosis cluster) =>
        from answer in Answers
        where answer.Seen is null
        where !cluster.Reference.Members.Any(member => HealthAnswer.GetEndpoint(member) == answer.Endpoint)
        select new Finding(
            Verdict.Problem,
            $"the endpoint {answer.Endpoint.Authority} is the client URL of no member, and fails ({answer.Reason})"
        )
        {
            Check = Diagnosis.QuorumCheck,
            Advice =
                "If a member belongs there, start it or add it again. Otherwise make sure that no former member runs "
                + "there, and take the address from the clients and from paxosctl.conf.",
        };
}
