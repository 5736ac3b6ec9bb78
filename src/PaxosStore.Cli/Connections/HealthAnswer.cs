using System.Diagnostics;
using System.Net.Sockets;
using Grpc.Core;
using PaxosStore.Client;
using PaxosStore.Client.Transport;
using PaxosStore.Kv;
using PaxosStore.Platform.Options;
using Paxosstorepb;

namespace PaxosStore.Cli.Connections;

/// <summary>What one endpoint says about its cluster. That needs neither a quorum nor a user.</summary>
/// <param name="Endpoint">The client URL.</param>
/// <param name="Seen">The member's observation; null if it gave none.</param>
/// <param name="Failure">Why it gave none.</param>
internal sealed record HealthAnswer(Uri Endpoint, Observation? Seen, PaxosStoreException? Failure)
{
    /// <summary>Gets the entry of the member that answered, or null.</summary>
    internal MemberInfo? Member => Seen?.Members.FirstOrDefault(member => member.Id == Seen.Own.Id);

    /// <summary>Gets why there is no observation.</summary>
    internal string Reason => IsForeign ? "it is no member of PaxosStore" : Failure!.Reason;

    /// <summary>Gets whether the server runs but lacks the call, as etcd does.</summary>
    internal bool IsForeign => IsMissingCall(Failure);

    internal static bool IsMissingCall(PaxosStoreException? failure) =>
        failure?.InnerException is RpcException { StatusCode: StatusCode.Unimplemented };

    /// <exception cref="CtlException">The member's answer is malformed.</exception>
    internal static async Task<Observation> ReadAsync(
        PaxosStoreClient client,
        bool withNames,
        CancellationToken cancellation
    )
    {
        var report = await client.Connection.CallAsync(
            CallKind.Read,
            new HealthRequest { WithNames = withNames },
            static (member, request, options) => member.Report.HealthAsync(request, options),
            cancellation
        );
        return Observation.TryDecode(report.Observation.Span)
            ?? throw new CtlException("a member's status can't be read: use the paxosctl of its version");
    }

    internal static Task<HealthAnswer[]> AskAsync(CommandContext context, IEnumerable<Uri> endpoints) =>
        Task.WhenAll(
            endpoints.Select(async endpoint =>
            {
                var client = context.Cluster.ConnectAnonymously([endpoint]);
                var (seen, failure) = await ReadAsync(client, withNames: false, context.Cancellation).TryAsync();
                return new HealthAnswer(endpoint, seen, failure);
            })
        );

    /// <summary>
    /// Asks the endpoints, and then the other members. A forwarded port differs from its member's URL.
    /// </summary>
    internal static async Task<HealthAnswer[]> AskAllMembersAsync(CommandContext context)
    {
        var answers = await AskAsync(context, context.Cluster.Endpoints);
        var others = (Diagnose(answers)?.Reference.Members ?? [])
            .ExceptBy(answers.Select(answer => answer.Member?.Id), member => member.Id)
            .Select(member => FindEndpoint(member, answers))
            .OfType<Uri>()
            .Except(context.Cluster.Endpoints)
            .ToList();
        if (others.Count == 0)
        {
            return answers;
        }

        var refreshing = RefreshAsync(context, answers);
        var more = await AskAsync(context, others);
        return [.. await refreshing, .. more];
    }

    /// <summary>
    /// Asks again those that have answered. Only answers of the same moment can be compared:
    /// <list type="number">
    /// <item>Two members answer at once, and the command waits ten seconds for a dead third.</item>
    /// <item>The command asks one of the two again, which has applied more writes meanwhile.</item>
    /// <item>The other seems to lag. If the operator restarts it, the cluster loses its quorum.</item>
    /// </list>
    /// </summary>
    internal static Task<HealthAnswer[]> RefreshAsync(CommandContext context, IEnumerable<HealthAnswer> answers) =>
        Task.WhenAll(
            answers.Select(async answer =>
                answer.Seen is null ? answer : (await AskAsync(context, [answer.Endpoint]))[0]
            )
        );

    /// <summary>Asks again while a finding may pass, so that an election or brief lag is no problem.</summary>
    /// <param name="ask">Asks the members.</param>
    /// <param name="matters">Selects the findings to wait for.</param>
    /// <param name="maxWait">The time after which it asks no more.</param>
    /// <param name="cancellation">Ends the wait.</param>
    internal static async Task<HealthAnswer[]> AskUntilSettledAsync(
        Func<Task<HealthAnswer[]>> ask,
        Func<Finding, bool> matters,
        TimeSpan maxWait,
        CancellationToken cancellation
    )
    {
        for (var elapsed = Stopwatch.StartNew(); ; await Task.Delay(maxWait / 10, cancellation))
        {
            var answers = await ask();
            var mayPass = Diagnose(answers)?.Findings.Any(finding => finding.MayPass && matters(finding));
            if (mayPass != true || elapsed.Elapsed > maxWait)
            {
                return answers;
            }
        }
    }

    /// <summary>Compares all answers, or returns null if no member has answered.</summary>
    internal static Diagnosis? Diagnose(IReadOnlyList<HealthAnswer> answers)
    {
        if (answers.Select(answer => answer.Seen).OfType<Observation>().ToList() is not [_, ..] observations)
        {
            return null;
        }

        var reference = Diagnosis.ChooseReference(observations);
        var ports =
            from member in reference.Members
            where
                !observations.Exists(seen => (seen.Own.ClusterId, seen.Own.Id) == (reference.Own.ClusterId, member.Id))
            from answer in answers
            where answer.Endpoint == FindEndpoint(member, answers)
            select answer.DescribeFailure(member.Id);
        return new Diagnosis(observations, [.. ports], TimeProvider.System.GetUtcNow());
    }

    /// <summary>Returns a member's first TCP client URL, or null if it has published none.</summary>
    internal static Uri? GetEndpoint(MemberInfo? member) =>
        member?.ClientUrls.Select(url => OptionValue.ParseUrl(url.TrimEnd('/'))).FirstOrDefault(url => url is not null);

    /// <summary>Returns a member's client URL, unless that is the loopback address of another host.</summary>
    /// <remarks>
    /// Three hosts may each serve only <c>127.0.0.1:2379</c>. From the first of them, that URL leads to the first
    /// member, so the other two would seem to have lost their ports to another process. Their peers report on them.
    /// </remarks>
    internal static Uri? FindEndpoint(MemberInfo member, IEnumerable<HealthAnswer> answers)
    {
        var endpoint = GetEndpoint(member);
        if (endpoint is not { IsLoopback: true } || GetPeerUrl(member) is not { IsLoopback: false } peer)
        {
            return endpoint;
        }

        var local = answers.Where(answer => answer.Endpoint.IsLoopback);
        return local.Any(answer => GetPeerUrl(answer.Member)?.Host == peer.Host) ? endpoint : null;
    }

    /// <summary>Returns the advice with its command, or null if there is none.</summary>
    internal static string? GetAdvice(Finding finding) =>
        finding.Command is null ? finding.Advice : $"{finding.Advice} The command is '{finding.Command}'.";

    private static Uri? GetPeerUrl(MemberInfo? member) =>
        member?.PeerUrls.Select(url => OptionValue.ParseUrl(url.TrimEnd('/'))).FirstOrDefault();

    private PortFailure DescribeFailure(ulong member) =>
        Failure switch
        {
            null => new(member, PortFault.Other, "another process answers there"),
            _ when Hints.FindCause(Failure) is SocketException { SocketErrorCode: SocketError.ConnectionRefused } =>
                new(member, PortFault.Refused, Reason),
            _ => new(member, Hints.IsSilence(Failure) ? PortFault.Silent : PortFault.Other, Reason),
        };
}
