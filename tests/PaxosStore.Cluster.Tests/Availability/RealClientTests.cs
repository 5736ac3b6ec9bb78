using PaxosStore.Testing;
using PaxosStore.Testing.ClientCheck;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Runs rows of the client check, and compares them with the published results of the originals.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public class RealClientTests(ITestOutputHelper output)
{
    /// <summary>
    /// A crowd needs the whole machine. During a pause, the libraries' own timers race against their leases.
    /// </summary>
    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public Task Programs_keep_what_they_keep_on_the_original_servers() =>
        CheckAsync(Row.All.Where(row => row.Trouble is not (Trouble.Crowd or Trouble.Pause)));

    private async Task CheckAsync(IEnumerable<Row> rows)
    {
        var missing = Library.FindMissingPrerequisite();
        Programs.Require(missing is null, $"{missing}");
        var results = Path.Combine(Repository.Results, "clients.jsonl");
        File.Copy(ResultTable.Published, results, overwrite: true);
        var pattern = string.Join('|', rows.Select(row => row.Name));

        var result = await Programs.RunAsync(
            $"{Repository.Root}/tests/PaxosStore.Tools/bin/{Repository.Configuration}/net10.0/PaxosStore.Tools.dll",
            ["clients", "--servers", ResultTable.Ours, "--rows", pattern, "--results", results],
            timeout: TimeSpan.FromMinutes(20)
        );

        output.WriteLine(result.Output);
        Assert.True(result.ExitCode == 0, result.ToString());
    }
}
