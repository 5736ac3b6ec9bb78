using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.ZooKeeper;

/// <summary>
/// A three-member cluster that serves the ZooKeeper API and is shared by a test class. Member indexes wrap around, so
/// leader + 1 is a follower.
/// </summary>
public sealed class Ensemble : IAsyncLifetime
{
    internal static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(60);

    private readonly int[] _ports = [.. FreePorts.Take(3)];

    internal TestCluster Cluster =>
        field ??= TestCluster.Prepare(
            new ClusterPlan("zookeeper", 3)
            {
                Target = Target.PaxosStore,
                FlagsOf = i => ["--zookeeper-listen-urls", $"tcp://127.0.0.1:{Port(i)}"],
            }
        );

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => Cluster.DisposeAsync().AsTask();

    internal int Port(int member) => _ports[member % 3];

    internal MemberProcess Member(int member) => Cluster.Members[member % 3];

    internal string Hosts(int first) =>
        string.Join(',', Enumerable.Range(first, 3).Select(member => $"127.0.0.1:{Port(member)}"));

    /// <summary>Starts any stopped members and runs a scenario, passing it the leader's index.</summary>
    internal Task RunAsync(Func<int, Task> scenario) =>
        Cluster.RunAsync(async () =>
        {
            await Cluster.StartAllAsync();
            await scenario(await Cluster.LeaderAsync(MaxWait));
        });

    /// <summary>Opens a new session, or resumes the session of <paramref name="former"/>.</summary>
    internal Task<ZkClient> ConnectAsync(int member, ZkClient? former = null, int timeoutMs = 40_000) =>
        RetryAsync(() => ZkClient.ConnectAsync(Port(member), timeoutMs, former?.Session, former?.LastZxid ?? 0));

    /// <summary>Retries while the member is not listening yet or closes connections because it has no leader.</summary>
    internal static Task<T> RetryAsync<T>(Func<Task<T>> attempt) =>
        Poll.RetryAsync(attempt, e => e is IOException, MaxWait);
}
