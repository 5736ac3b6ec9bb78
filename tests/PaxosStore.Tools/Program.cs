using System.CommandLine;
using PaxosStore.Testing;
using PaxosStore.Tools.Benchmarks;
using PaxosStore.Tools.Campaign;
using PaxosStore.Tools.ClientCheck;
using PaxosStore.Tools.Differential;

const int UsageError = 2;

Isolation.Apply();

var root = new RootCommand("Long runs. The exit code is 0 for success, 1 for a finding, and 2 for invalid usage.")
{
    BenchCommand.Create(),
    CampaignCommand.Create(),
    ClientsCommand.Create(),
    DifferentialCommand.Create(),
};
try
{
    // The tools stop their servers themselves when a signal arrives.
    var configuration = new InvocationConfiguration
    {
        EnableDefaultExceptionHandler = false,
        ProcessTerminationTimeout = null,
    };
    var parsed = root.Parse(args);
    var exitCode = await parsed.InvokeAsync(configuration);
    return parsed.Errors.Count > 0 ? UsageError : exitCode;
}
catch (Exception e) when (e is FormatException or FileNotFoundException or DirectoryNotFoundException)
{
    await Console.Error.WriteLineAsync($"error: {e.Message}; each tool has --help");
    return UsageError;
}
