using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Capacity;

[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public sealed class OpenFilesTests
{
    private static readonly string[] LowSoftLimit = ["prlimit", "--nofile=1024:4096"];

    /// <summary>The managed runtime raises the limit by itself, so only a native server can fail here.</summary>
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

            using var agent = await StartAgentAsync(cluster, $"{member.ClientUrl}", LowSoftLimit, FreePorts.One());
            Assert.Matches("Max open files +4096 +4096", await File.ReadAllTextAsync($"/proc/{agent.Id}/limits"));
        });
    }

    [SkippableFact]
    public async Task A_program_that_leaks_connections_does_not_use_up_the_files_of_an_agent()
    {
        Programs.Require("prlimit");
        var consul = $"http://127.0.0.1:{FreePorts.One()}";
        var plan = new ClusterPlan("leaked-connections", 1)
        {
            Target = Target.PaxosStore,
            FlagsOf = _ => [$"--consul-listen-urls={consul}", "--consul-dns-port=0"],
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var port = FreePorts.One();
            using var agent = await StartAgentAsync(cluster, consul, ["prlimit", "--nofile=1024:1024"], port);
            var clients = Enumerable.Range(0, 1_100).Select(_ => new HttpClient()).ToList();
            try
            {
                foreach (var client in clients)
                {
                    client.Timeout = TimeSpan.FromSeconds(20);
                    Assert.Equal("{}", await client.GetStringAsync($"http://127.0.0.1:{port}/v1/agent/services"));
                }
            }
            finally
            {
                clients.ForEach(client => client.Dispose());
            }
        });
    }

    private static async Task<BackgroundProcess> StartAgentAsync(
        TestCluster cluster,
        string server,
        string[] limit,
        int port
    )
    {
        string[] flags = [$"--servers={server}", $"--http-port={port}", "--dns-port=0", "--advertise=127.0.1.1"];
        var agent = new BackgroundProcess(
            Path.Combine(cluster.Directory, "agent.log"),
            [.. limit, .. Target.PaxosStore.Command, "agent", .. flags]
        );
        try
        {
            await Poll.UntilAsync("the agent runs", () => agent.Log.Contains("using server", StringComparison.Ordinal));
            return agent;
        }
        catch
        {
            agent.Dispose();
            throw;
        }
    }
}
