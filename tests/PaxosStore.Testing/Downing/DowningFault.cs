using System.Diagnostics;
using PaxosStore.Testing.Processes;
using Host = PaxosStore.Testing.Downing.PacketNetwork.Host;

namespace PaxosStore.Testing.Downing;

/// <summary>A fault that ends by itself, so that every node which is downed for it was alive.</summary>
/// <param name="Name">Selects it, such as <c>all-8</c>.</param>
/// <param name="Title">Describes it.</param>
/// <param name="InjectAsync">Causes it, and completes when it has ended.</param>
internal sealed record DowningFault(string Name, string Title, Func<HostedCluster, Task> InjectAsync)
{
    // The shortest silence that can end a session of the default failover.
    private const int SessionSeconds = 6;

    // A failure detector may report a short fault only after its end.
    private static readonly TimeSpan Calm = TimeSpan.FromSeconds(6);

    // A downed node needs some seconds to stop, and the nodes do not decide at the same moment.
    private static readonly TimeSpan Stragglers = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(3);
    private static readonly int[] LossSeconds = [2, 4, 8, 15];

    public static IReadOnlyList<DowningFault> All { get; } =
    [
        .. LossSeconds.Select(seconds =>
            Loss("all", seconds, "between all nodes", cluster => Links(cluster.Nodes, cluster.Nodes))
        ),
        .. LossSeconds.Select(seconds => Loss("one", seconds, "for one node", cluster =>
            {
                Host[] others = [.. cluster.Nodes.Union(cluster.Members)];
                return [.. Links([cluster.Nodes[0]], others), .. Links(others, [cluster.Nodes[0]])];
            }) with { Silences = _ => seconds >= SessionSeconds }),
        .. LossSeconds.Select(seconds =>
            Loss("from", seconds, "from one node to the others", cluster =>
                Links([cluster.Nodes[0]], cluster.Nodes)
            ) with
            {
                Silences = deployment => deployment.IsEmbedded && seconds >= SessionSeconds,
            }
        ),
        Pause(5),
        Pause(15),
        new("failover", "`kill -9` and restart of the store's leader", async cluster =>
            await cluster.RestartAsync(await cluster.FindLeaderAsync(), Signals.Kill)
        ),
        new("restart", "rolling restart of the store", async cluster =>
        {
            foreach (var member in cluster.Members)
            {
                await cluster.RestartAsync(member, Signals.Terminate);
            }
        }),
    ];

    /// <summary>Gets whether the fault keeps a single node from the store for its whole session.</summary>
    public Func<Deployment, bool> Silences { get; private init; } = _ => false;

    public static DowningFault Named(string name) =>
        All.FirstOrDefault(fault => fault.Name == name)
        ?? throw new FormatException($"'{name}' is none of {string.Join(", ", All.Select(fault => fault.Name))}");

    /// <summary>Returns the most nodes that the failover may down where Akka's resolver has downed these.</summary>
    public int AllowedBeside(int byAkka, Deployment deployment) => Math.Max(byAkka, Silences(deployment) ? 1 : 0);

    /// <summary>Strikes a cluster in which no node was downed so far, and returns how many are downed now.</summary>
    public async Task<int> CountDownedAsync(HostedCluster cluster)
    {
        await InjectAsync(cluster);
        var calm = Stopwatch.StartNew();
        await Poll.UntilAsync(
            $"the nodes reach each other after {Name}, or one is downed",
            async () =>
            {
                if (!await cluster.IsReachableAsync())
                {
                    calm.Restart();
                }

                return calm.Elapsed >= Calm || cluster.Downed > 0;
            },
            MaxWait,
            () => $"the logs are in {cluster.Folder}",
            interval: TimeSpan.FromSeconds(1)
        );
        await Task.Delay(cluster.Downed > 0 ? Stragglers : TimeSpan.Zero);
        return cluster.Downed;
    }

    private static (Host From, Host To)[] Links(IEnumerable<Host> senders, IReadOnlyList<Host> receivers) =>
        [.. senders.SelectMany(sender => receivers.Except([sender]), (sender, receiver) => (sender, receiver))];

    private static DowningFault Loss(
        string name,
        int seconds,
        string where,
        Func<HostedCluster, (Host, Host)[]> links
    ) =>
        new($"{name}-{seconds}", $"{seconds} s of loss {where}", cluster =>
            PacketNetwork.LoseAsync(links(cluster), TimeSpan.FromSeconds(seconds))
        );

    private static DowningFault Pause(int seconds) =>
        new($"pause-{seconds}", $"{seconds} s of pause of one node", async cluster =>
        {
            cluster.Signal(cluster.Nodes[0], Signals.Stop);
            await Task.Delay(TimeSpan.FromSeconds(seconds));
            cluster.Signal(cluster.Nodes[0], Signals.Continue);
        }) { Silences = _ => seconds >= SessionSeconds };
}
