using System.Text.Json.Nodes;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Tests.Persistence;
using PaxosStore.AkkaNet.Tests.Support;
using PaxosStore.Testing.Processes;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests;

/// <summary>
/// Runs <c>paxosctl akka</c> on what a real node has stored, because Akka chooses the names of the leases.
/// </summary>
[Trait("Suite", "Long")]
public sealed class OperatorTests : WorkTestKit
{
    [Fact]
    public async Task Paxosctl_shows_a_node_with_its_work_and_the_events_of_an_entity()
    {
        var node = await StartNodeAsync(
            $"""
            akka.paxos-store.key-prefix = "staging/"
            akka.cluster.roles = ["eu/west"]
            akka.cluster.downing-provider-class = "{PaxosDowningProvider.ClassName}"
            akka.persistence.journal.plugin = akka.persistence.journal.paxos-store
            akka.persistence.snapshot-store.plugin = akka.persistence.snapshot-store.paxos-store
            """
        );
        StartSingleton(node, ReporterProps(), "eu/west");
        var region = await StartRegionAsync(node, "order lines", ReporterProps());
        region.Tell("a-1");
        region.Tell("2");
        for (var started = 0; started < 3; started++)
        {
            await ExpectStartAsync();
        }

        await (await Notebook.OpenAsync(node, "orders/1")).WriteAsync("paid");
        var name = NodeNames.Of(AkkaCluster.Get(node).SelfUniqueAddress);
        var roster = new RosterStore(Store, "staging/clusters/My-Shop/");
        await EventuallyAsync(async () =>
            (await roster.ReadAsync(default, withAnswers: false, default)).Reading.Roster.Survivors.Contains(name)
        );

        var expected = $$"""
            [{
              "system": "My-Shop",
              "nodes": [{ "name": "{{name}}", "state": "running" }],
              "singletons": [
                { "name": "/system/sharding/order%20linesCoordinator", "role": null, "node": "{{name}}", "count": 1 },
                { "name": "/user/cleanup", "role": "eu/west", "node": "{{name}}", "count": 1 }
              ],
              "shards": [{ "name": "order lines", "role": null, "node": "{{name}}", "count": 2 }],
              "last_downing": null
            }]
            """;
        Assert.Equal($"{JsonNode.Parse(expected)}", $"{await RunAsync()}");
        Assert.Equal("paid", (string?)(await RunAsync("--events=orders/1"))[0]!["event"]);
    }

    private async Task<JsonNode> RunAsync(params string[] arguments)
    {
        string[] command = ["akka", $"--endpoints={Server.Endpoint}", "--key-prefix=staging/", "--write-out=json"];
        var result = await Programs.RunAsync(Target.ControlProgram(), [.. command, .. arguments]);
        return JsonNode.Parse(result.EnsureSuccess())!;
    }
}
