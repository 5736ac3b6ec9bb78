using System.Diagnostics;
using System.Net.Sockets;
using PaxosStore.Cli.Connections;
using Paxosstorepb;
using Verdict = Paxosstorepb.Finding.Types.Verdict;

namespace PaxosStore.Cli.Doctor;

/// <summary>
/// Collects the findings of the member that knows the most. It adds only what that member can't see: the client ports,
/// and what a member that is cut off or waits for its place says about itself.
/// </summary>
internal sealed class Examination(CommandContext context)
{
    private const string Quorum = "quorum";

    // Members give up on a ping after five seconds.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Asks again while a finding may pass, so that an election or brief lag is no problem.</summary>
    internal async Task<IReadOnlyList<Finding>> RunAsync(IReadOnlyCollection<string> skipped)
    {
        var elapsed = Stopwatch.StartNew();
        while (true)
        {
            var findings = await CollectAsync(skipped);
            if (!findings.Exists(finding => finding.MayPass) || elapsed.Elapsed > SettleTime)
            {
                return findings;
            }

            await Task.Delay(Interval, context.Cancellation);
        }
    }

    private static Finding Problem(string message, string advice) =>
        new()
        {
            Check = Quorum,
            Verdict = Verdict.Problem,
            Message = message,
            Advice = advice,
        };

    private static IEnumerable<Finding> FindSilent(HealthReport report, HealthAnswer[] answers) =>
        from member in report.Members
        where member is { IsUnreachable: false, IsPending: false }
        where !answers.Any(answer => answer.Report?.MemberId == member.Id)
        let asked = Array.Find(answers, answer => answer.Endpoint == HealthAnswer.GetEndpoint(member))
        where asked is not null
        let reason = asked.Report is null ? asked.Reason : "another process answers there"
        select new Finding(
            Problem(
                $"member {member.Name} does not answer on its client port ({reason})",
                "Check that it runs, and check its certificate and the network."
            )
        )
        {
            MayPass = true,
        };

    /// <summary>Peers only know that a member is silent. Its client port tells why.</summary>
    private static Finding AddCause(Finding finding, HealthReport report, HealthAnswer[] answers)
    {
        if (
            report.Members.FirstOrDefault(member => member.Id == finding.MemberId)
            is not { IsUnreachable: true, IsPending: false } silent
        )
        {
            return finding;
        }

        var asked = Array.Find(answers, answer => answer.Report?.MemberId == silent.Id)
            ?? Array.Find(answers, answer => answer.Endpoint == HealthAnswer.GetEndpoint(silent));
        var advice = asked switch
        {
            { Report: { } own } when own.MemberId == silent.Id =>
                "It runs, so check the network and the certificates between the peer ports.",
            { Failure: { } failure }
                when Hints.FindCause(failure) is SocketException { SocketErrorCode: SocketError.ConnectionRefused } =>
                $"It has stopped: nothing listens on its client port. {finding.Advice}",
            { Failure: { } failure } when Hints.IsSilence(failure) =>
                $"It hangs, or its host is down or cut off: its client port is silent too. {finding.Advice}",
            _ => finding.Advice,
        };
        return new Finding(finding) { Advice = advice };
    }

    /// <summary>Returns the problems that the other members have found with themselves, and the report lacks.</summary>
    private static IEnumerable<Finding> FindOwn(HealthReport report, HealthAnswer[] answers) =>
        from answer in answers.DistinctBy(answer => answer.Report?.MemberId)
        where answer.Report is not null
        where !report.Members.Any(member => member.Id == answer.Report!.MemberId && !member.IsUnreachable)
        from finding in answer.Report!.Findings
        where finding.Check == Quorum && finding.MemberId == answer.Report!.MemberId
        select finding;

    private async Task<List<Finding>> CollectAsync(IReadOnlyCollection<string> skipped)
    {
        var answers = await HealthAnswer.AskAllMembersAsync(context);
        if (HealthAnswer.FindBest(answers) is not { } best)
        {
            const string Advice =
                "Start the members, or check --endpoints. Members with TLS need --cacert, and may need --cert and "
                + "--key. No certificate may have expired.";
            return
            [
                Problem($"no member answers: {string.Join("; ", answers.Select(answer => answer.Reason))}", Advice),
            ];
        }

        var report = await AddNamesAsync(best);
        Finding[] added = [.. FindSilent(report, answers), .. FindOwn(report, answers)];
        var checks = report.Findings.ToLookup(finding => finding.Check == Quorum);
        Finding[] all =
        [
            .. checks[true]
                .Where(finding => added.Length == 0 || finding.Verdict != Verdict.Ok)
                .Select(finding => AddCause(finding, report, answers)),
            .. added,
            .. checks[false],
        ];
        return [.. all.Where(finding => !skipped.Contains(finding.Check))];
    }

    /// <summary>
    /// Only root learns names, and signing in needs a quorum. Everybody else gets the same findings without them.
    /// </summary>
    private async Task<HealthReport> AddNamesAsync(HealthAnswer answer)
    {
        if (answer.Report is not { HasQuorum: true, HasRevision: true })
        {
            return answer.Report!;
        }

        var client = context.Cluster.Connect(answer.Endpoint, Interval * 3);
        return (await HealthAnswer.ReadAsync(client, withNames: true, context.Cancellation).TryAsync()).Value
            ?? answer.Report;
    }
}
