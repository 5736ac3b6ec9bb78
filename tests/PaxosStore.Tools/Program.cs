using PaxosStore.Tools.Benchmarks;
using PaxosStore.Tools.Campaign;
using PaxosStore.Tools.Differential;

try
{
    return args switch
    {
        ["bench", .. var rest] => await BenchCommand.RunAsync(rest),
        ["campaign", .. var rest] => await CommandLine.RunAsync(rest),
        ["differential", .. var rest] => await DifferentialCommand.RunAsync(rest),
        _ => throw new FormatException("the first argument must be bench, campaign or differential"),
    };
}
catch (Exception e) when (e is FormatException or FileNotFoundException or DirectoryNotFoundException)
{
    await Console.Error.WriteLineAsync($"error: {e.Message}; each tool has --help");
    return 2;
}
