using System.CommandLine;
using System.Text.RegularExpressions;
using PaxosStore.Testing.ClientCheck;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.ClientCheck;

/// <summary>Compares what programs see of one member's trouble, on PaxosStore and on the original servers.</summary>
internal static class ClientsCommand
{
    private const string Description = """
        Runs real client libraries against three members while one member has trouble, and prints what they saw.
        Fails if a program reads stale data, or loses something that it keeps on etcd, ZooKeeper or Consul.
        Needs root and the sandbox. PAXOSTEST_SERVER selects the PaxosStore executable. See docs/failures.md.
        """;

    private static readonly string[] Servers = [ResultTable.Ours, "etcd", "ZooKeeper", "Consul"];
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(15);

    /// <summary>Gets the words that start this command again.</summary>
    public static string[] Self => ["dotnet", typeof(ClientsCommand).Assembly.Location, "clients"];

    public static Command Create()
    {
        var rows = Flags.Text("--rows", "REGEX", "The events, such as 'full-disk-leader' or 'crash' (default: all).");
        var servers = Flags.Text("--servers", "REGEX", $"Any of {string.Join('|', Servers)} (default: all).");
        var results = Flags.Text("--results", "FILE", "Adds the results to this file, and compares with those in it.");
        var jobs = Flags.Count("--jobs", "The number of clusters that run at a time.", 2);
        var command = new Command("clients", Description) { rows, servers, results, jobs };
        command.SetAction(parsed =>
            RunAsync(
                Select(Servers, server => server, parsed.GetValue(servers)),
                Select(Row.All, row => row.Name, parsed.GetValue(rows)),
                parsed.GetValue(results),
                parsed.GetValue(jobs)!.Value
            )
        );

        var names = new Argument<string[]>("server-and-row") { Arity = new ArgumentArity(2, 2) };
        var run = new Command("run") { Hidden = true, Arguments = { names } };
        run.SetAction(parsed => RunInsideAsync(parsed.GetValue(names)![0], parsed.GetValue(names)![1]));
        var dotnet = new Command("dotnet") { Hidden = true };
        dotnet.SetAction(_ => DotNetProgram.RunAllAsync());
        command.Add(run);
        command.Add(dotnet);
        return command;
    }

    private static T[] Select<T>(IReadOnlyList<T> all, Func<T, string> name, string? pattern)
    {
        try
        {
            T[] selected = [.. all.Where(item => Regex.IsMatch(name(item), pattern ?? "", RegexOptions.IgnoreCase))];
            return selected.Length > 0
                ? selected
                : throw new FormatException($"'{pattern}' matches none of {string.Join(", ", all.Select(name))}");
        }
        catch (RegexParseException e)
        {
            throw new FormatException(e.Message, e);
        }
    }

    private static async Task<int> RunAsync(string[] servers, Row[] rows, string? file, int jobs)
    {
        if (Library.FindMissingPrerequisite() is { } missing)
        {
            throw new FileNotFoundException($"the check needs {missing}");
        }

        var directory = Directory.CreateTempSubdirectory("paxosstore-clients-").FullName;
        await Console.Error.WriteLineAsync($"the logs are in {directory}, and stay there if the check fails");
        await BuildGoProgramAsync(directory);
        var table = File.Exists(file) ? new ResultTable().Load(file) : new ResultTable();
        var faults = new List<string>();
        var runs =
            from server in servers
            from row in rows
            where Library.Of(server, row).Any()
            select (Server: server, Row: row);

        // A crowd takes all cores, so it would disturb a cluster beside it.
        foreach (var group in runs.GroupBy(run => run.Row.Trouble == Trouble.Crowd ? 1 : jobs))
        {
            var options = new ParallelOptions { MaxDegreeOfParallelism = group.Key };
            await Parallel.ForEachAsync(group, options, (run, _) => RecordAsync(run.Server, run.Row));
        }

        faults.AddRange(table.FindFaults(rows));
        Console.Write(table.ToMarkdown(rows));
        Console.WriteLine(faults.Count == 0 ? "OK" : string.Join('\n', faults.Select(fault => $"FAULT: {fault}")));
        return faults.Count == 0 ? 0 : 1;

        async ValueTask RecordAsync(string server, Row row)
        {
            var own = Directory.CreateDirectory(Path.Combine(directory, $"{server}-{row.Name}")).FullName;
            var result = await RunIsolatedAsync(server, row, own);
            await File.WriteAllTextAsync(Path.Combine(own, "run.log"), result.ToString());
            await Console.Error.WriteLineAsync($"{row.Name} on {server} has ended");
            lock (faults)
            {
                if (result.ExitCode != 0)
                {
                    table.Remove(server, row);
                    faults.Add($"{row.Name} on {server} did not finish: {result.Error.Split('\n')[0]}");
                }
                else
                {
                    table.Load(Path.Combine(own, ClientRun.ResultFile));
                }

                table.Save(file ?? Path.Combine(directory, ClientRun.ResultFile));
            }
        }
    }

    private static Task<string> BuildGoProgramAsync(string directory) =>
        GoPrograms.BuildAsync(Path.Combine(ResultTable.Sources, "etcd.go"), Path.Combine(directory, "etcd-client"));

    private static Task<ProgramResult> RunIsolatedAsync(string server, Row row, string directory)
    {
        // The libraries would obey a proxy or a CA bundle in the environment.
        var inherited = Environment
            .GetEnvironmentVariables()
            .Keys.Cast<string>()
            .Where(name =>
                name is "PATH" or "HOME" or "PAXOSTEST_SANDBOX" || name.StartsWith("DOTNET_", StringComparison.Ordinal)
            )
            .Select(name => $"{name}={Environment.GetEnvironmentVariable(name)}");
        var executable = $"{Testing.TestEnvironment.ServerVariable}={Path.GetFullPath(Target.PaxosStore.Executable)}";
        string[] arguments = ["-i", .. inherited, executable, .. Lab.Isolate, .. Self, "run", server, row.Name];
        return Programs.RunAsync("env", arguments, timeout: Timeout, directory: directory);
    }

    private static async Task<int> RunInsideAsync(string server, string row)
    {
        try
        {
            await new ClientRun(server, Row.All.Single(other => other.Name == row)).RunAsync();
            return 0;
        }
        catch (Exception e)
        {
            // The runtime would abort, but the first process of a namespace ignores that signal.
            await Console.Error.WriteLineAsync(e.ToString());
            return 1;
        }
    }
}
