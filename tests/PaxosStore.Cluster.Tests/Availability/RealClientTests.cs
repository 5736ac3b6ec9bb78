using PaxosStore.Testing;
using PaxosStore.Testing.ClientCheck;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Runs one row of the client check, and compares it with the published results of the originals.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public class RealClientTests(ITestOutputHelper output)
{
    [SkippableFact]
    public async Task Programs_keep_what_they_keep_on_the_original_servers()
    {
        var missing = Library.FindMissingPrerequisite();
        Programs.Require(missing is null, $"{missing}");

        // A crowd needs the whole machine. During a pause, the libraries' own timers race against their leases.
        Row[] rows = [.. Row.All.Where(row => row.Trouble is not (Trouble.Crowd or Trouble.Pause))];
        var sample = TestEnvironment.Sample is { } number
            ? rows[number % rows.Length]
            : new Row(Trouble.FullDisk, HitsLeader: false);
        var results = Path.Combine(Repository.Results, "clients.jsonl");
        File.Copy(ResultTable.Published, results, overwrite: true);

        var result = await Programs.RunAsync(
            $"{Repository.Root}/tests/PaxosStore.Tools/bin/{Repository.Configuration}/net10.0/PaxosStore.Tools.dll",
            ["clients", "--servers", ResultTable.Ours, "--rows", sample.Name, "--results", results],
            timeout: TimeSpan.FromMinutes(15)
        );

        output.WriteLine(result.Output);
        Assert.True(result.ExitCode == 0, result.ToString());
    }
}
