namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>A member that lags gets the values that its peers have evicted from memory.</summary>
public sealed class CatchUpScenarios
{
    private static readonly string[] Names = ["a", "b", "c"];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_catches_up_from_the_journals_of_its_peers(bool usesDatabase)
    {
        await using var fleet = new Fleet();
        foreach (var name in Names)
        {
            Start(name);
        }

        await fleet.EventuallyAsync("every member votes", () =>
            fleet.Nodes.All(node => node.Store.HasState && !node.Store.Status.LacksVote)
        );
        await fleet.StopAsync("c");
        await fleet.FillAsync("a", "missed/", 200);

        // After its restart, "b" knows the places of the values only from reading its journal.
        await fleet.StopAsync("b");
        Start("b");
        await fleet.ReadyAsync("b");
        await fleet.StopAsync("a");
        Start("c");
        await fleet.ReadyAsync("c");

        await fleet.EqualDigestsAsync();
        Assert.DoesNotContain(fleet.LogOf("c"), line => line.Contains("snapshot", StringComparison.Ordinal));

        void Start(string name) =>
            fleet.Start(name, Names, adjust: settings =>
                settings with
                {
                    Paxos = settings.Paxos with { LogMemoryBytes = 0, MessageBytes = 4 << 10 },
                    Sql = usesDatabase
                        ? new SqlStorage("SQLite.MS", $"Data Source={Path.Combine(fleet.DirectoryOf(name), "log.db")}")
                        : null,
                }
            );
    }
}
