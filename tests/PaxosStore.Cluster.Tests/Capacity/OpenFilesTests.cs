using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>The managed runtime raises the limit by itself, so only a native server can fail here.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public sealed class OpenFilesTests
{
    private static readonly string[] LowSoftLimit = ["prlimit", "--nofile=1024:4096"];

    [SkippableFact]
    public async Task A_member_and_an_agent_may_open_as_many_files_as_the_hard_limit_allows()
    {
        Programs.Require("prlimit");
        var plan = new ClusterPlan("open-files", 1) { Target = Target.PaxosStore, Wrapper = _ => LowSoftLimit };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            using var http = new HttpClient();
            Assert.Contains(
                "process_max_fds 4096",
                (await http.GetStringAsync($"{member.ClientUrl}/metrics")).Split('\n')
            );

            string[] flags =
            [
                $"--servers={member.ClientUrl}",
                $"--http-port={FreePorts.One()}",
                "--dns-port=0",
                "--advertise=127.0.1.1",
            ];
            using var agent = new BackgroundProcess(
                Path.Combine(cluster.Directory, "agent.log"),
                [.. LowSoftLimit, .. Target.PaxosStore.Command, "agent", .. flags]
            );
            await Poll.UntilAsync("the agent runs", () => agent.Log.Contains("using server", StringComparison.Ordinal));
            Assert.Matches("Max open files +4096 +4096", await File.ReadAllTextAsync($"/proc/{agent.Id}/limits"));
        });
    }
}
