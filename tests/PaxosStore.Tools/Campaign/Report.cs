using System.Text;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Campaign;

/// <summary>Writes the results of the last tested commit into docs/evidence/testing.md.</summary>
internal static class Report
{
    private static string Document => Path.Combine(Repository.Root, "docs", "evidence", "testing.md");

    /// <summary>Replaces the text between the marks of each generated part.</summary>
    public static void Write()
    {
        // A sum over several commits would credit today's code with runs that it has not passed.
        var all = Results.All();
        var commit = all[^1].Stamp.Commit;
        Result[] results = [.. all.Where(result => result.Stamp.Commit == commit)];
        Replace("figures", FormatFigures(commit, results));
        Replace("broken builds", FormatBrokenBuilds([.. results.OfType<BrokenResult>()]));
        Console.WriteLine($"wrote {Document}");
    }

    private static void Replace(string part, string with)
    {
        var text = File.ReadAllText(Document);
        var begin = $"<!-- {part}: start -->";
        var end = $"<!-- {part}: end -->";
        var from = text.IndexOf(begin, StringComparison.Ordinal);
        var to = text.IndexOf(end, StringComparison.Ordinal);
        if (from < 0 || to < from)
        {
            throw new FormatException($"{Document} has no part between {begin} and {end}");
        }

        File.WriteAllText(Document, text[..(from + begin.Length)] + "\n" + with + text[to..]);
    }

    private static string FormatFigures(string commit, IReadOnlyList<Result> results)
    {
        var text = new StringBuilder();
        text.AppendLine($"All tables are those of commit {commit}.").AppendLine();
        text.AppendLine(
            "| Campaign | Runs | Failed | Invalid | Operations | Acknowledged | Unknown outcome | Watch events | "
                + "Leader changes | Minutes |"
        );
        text.AppendLine("|---|---|---|---|---|---|---|---|---|---|");
        if (results.OfType<BlackboxResult>().ToArray() is { Length: > 0 } box)
        {
            text.AppendLine(
                $"| black box | {box.Sum(r => r.Passed + r.Failed):N0} | {box.Sum(r => r.Failed):N0} | "
                    + $"{box.Sum(r => r.Invalid):N0} | {box.Sum(r => r.Operations):N0} | "
                    + $"{box.Sum(r => r.Acknowledged):N0} | {box.Sum(r => r.Unknown):N0} | "
                    + $"{box.Sum(r => r.WatchEvents):N0} | {box.Sum(r => r.LeaderChanges):N0} | "
                    + $"{box.Sum(r => r.Seconds) / 60:N0} |"
            );
        }

        foreach (var kind in results.OfType<SimulatorResult>().GroupBy(r => r.Name))
        {
            text.AppendLine(
                $"| simulator: {kind.Key} | {kind.Sum(r => r.Seeds):N0} seeds | "
                    + $"{kind.Sum(r => r.Violations):N0} | | | | | | | {kind.Sum(r => r.Seconds) / 60:N0} |"
            );
        }

        AppendClients(text, results.OfType<BlackboxResult>());
        var faults = results
            .OfType<BlackboxResult>()
            .SelectMany(r => r.Faults)
            .GroupBy(f => f.Key, f => f.Value)
            .OrderBy(g => g.Key, StringComparer.Ordinal)
            .ToArray();
        if (faults.Length > 0)
        {
            text.AppendLine()
                .Append("The faults and other events of the black-box runs, each counted where it happened. ")
                .AppendLine("None is a violation:")
                .AppendLine();
            text.AppendLine("| Event | Times |").AppendLine("|---|---|");
            foreach (var fault in faults)
            {
                text.AppendLine($"| {fault.Key} | {fault.Sum():N0} |");
            }
        }

        return text.ToString();
    }

    private static void AppendClients(StringBuilder text, IEnumerable<BlackboxResult> results)
    {
        var clients = ClientCounts.Sum(results.SelectMany(r => r.Clients));
        if (clients.Count == 0)
        {
            return;
        }

        text.AppendLine().AppendLine("Clients of the black-box runs:").AppendLine();
        text.AppendLine("| Client | Acknowledged operations | Locks granted | Sessions checked | Sessions expired |");
        text.AppendLine("|---|---|---|---|---|");
        foreach (var (kind, counts) in clients)
        {
            text.AppendLine(
                $"| {kind} | {counts.Acknowledged:N0} | {counts.Locks:N0} | {counts.Sessions:N0} | "
                    + $"{counts.Expired:N0} |"
            );
        }
    }

    private static string FormatBrokenBuilds(BrokenResult[] results)
    {
        if (results.Length == 0)
        {
            return "That campaign has not run on the commit of the figures.\n";
        }

        var text = new StringBuilder();
        text.AppendLine("| Bug | What it does | Caught by | Runs needed |");
        text.AppendLine("|---|---|---|---|");
        foreach (var last in results.GroupBy(r => r.Name).Select(g => g.Last()))
        {
            text.AppendLine($"| {last.Name} | {last.What} | {last.CaughtBy ?? "**nobody**"} | {last.Runs} |");
        }

        return text.ToString();
    }
}
