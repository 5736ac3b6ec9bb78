using Grpc.Core;
using PaxosStore.Client;
using PaxosStore.Client.Transport;
using PaxosStore.Platform.Options;
using Paxosstorepb;

namespace PaxosStore.Cli.Connections;

/// <summary>What one endpoint says about the health of its cluster. That needs neither a quorum nor a user.</summary>
/// <param name="Endpoint">The client URL.</param>
/// <param name="Report">The member's report; null if it gave none.</param>
/// <param name="Failure">Why it gave none.</param>
internal sealed record HealthAnswer(Uri Endpoint, HealthReport? Report, PaxosStoreException? Failure)
{
    /// <summary>Gets the member that answered, or null.</summary>
    internal MemberCondition? Member => Report?.Members.First(member => member.Id == Report.MemberId);

    /// <summary>Gets why there is no report.</summary>
    internal string Reason => IsForeign ? "it is no member of PaxosStore" : Failure!.Reason;

    /// <summary>Gets whether the server runs but lacks the call, as etcd does.</summary>
    internal bool IsForeign => Failure?.InnerException is RpcException { StatusCode: StatusCode.Unimplemented };

    internal static Task<HealthReport> ReadAsync(
        PaxosStoreClient client,
        bool withNames,
        CancellationToken cancellation
    ) =>
        client.Connection.CallAsync(
            CallKind.Read,
            new HealthRequest { WithNames = withNames },
            static (member, request, options) => member.Report.HealthAsync(request, options),
            cancellation
        );

    internal static Task<HealthAnswer[]> AskAsync(CommandContext context, IEnumerable<Uri> endpoints) =>
        Task.WhenAll(
            endpoints.Select(async endpoint =>
            {
                var client = context.Cluster.ConnectAnonymously([endpoint]);
                var (report, failure) = await ReadAsync(client, withNames: false, context.Cancellation).TryAsync();
                return new HealthAnswer(endpoint, report, failure);
            })
        );

    /// <summary>
    /// Asks the endpoints, and then the other members. A forwarded port differs from its member's URL.
    /// </summary>
    internal static async Task<HealthAnswer[]> AskAllMembersAsync(CommandContext context)
    {
        var answers = await AskAsync(context, context.Cluster.Endpoints);
        var others = (FindBest(answers)?.Report!.Members ?? [])
            .ExceptBy(answers.Select(answer => answer.Report?.MemberId), member => member.Id)
            .Select(GetEndpoint)
            .OfType<Uri>()
            .Except(context.Cluster.Endpoints);
        return [.. answers, .. await AskAsync(context, others)];
    }

    /// <summary>Returns the answer of the member that knows the most, or null if none answered.</summary>
    internal static HealthAnswer? FindBest(IEnumerable<HealthAnswer> answers) =>
        answers
            .Where(answer => answer.Report is not null)
            .MaxBy(answer =>
                (
                    answer.Report!.HasQuorum,
                    answer.Report.HasRevision,
                    answer.Report.LeaderId == answer.Report.MemberId,
                    answer.Member!.AppliedSlot
                )
            );

    /// <summary>Returns a member's first TCP client URL, or null if it has published none.</summary>
    internal static Uri? GetEndpoint(MemberCondition member) =>
        member.ClientUrls.Select(url => OptionValue.ParseUrl(url.TrimEnd('/'))).FirstOrDefault(url => url is not null);

    /// <summary>Returns the advice with its command, or null if there is none.</summary>
    internal static string? GetAdvice(Finding finding) =>
        finding switch
        {
            { Advice: "" } => null,
            { Command: "" } => finding.Advice,
            _ => $"{finding.Advice} The command is '{finding.Command}'.",
        };
}
