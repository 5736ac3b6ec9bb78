using System.Collections.Concurrent;
using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Downing;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Counts the living nodes that the failover and Akka's own resolver down for the same faults.</summary>
internal static class DowningBenchmark
{
    // For this long after an outage, the failover is as patient as Akka. That would flatter the next row.
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(20);

    private static readonly Deployment[] Deployments = [new(3, false), new(3, true), new(5, true)];
    private static readonly string[] FaultsOfFive = ["all-8", "one-4", "from-8", "failover"];

    /// <summary>
    /// Prints the report. Returns 1 if the failover has downed too many, or two owners were confirmed.
    /// </summary>
    /// <param name="loads">Deployments and faults with commas between them; null for all.</param>
    public static async Task<int> RunAsync(string? loads)
    {
        var names = loads?.Split(',') ?? [];
        var named = Array.FindAll(Deployments, deployment => names.Contains($"{deployment}"));
        var deployments = named.Length > 0 ? named : Deployments;
        DowningFault[] faults = [.. names.Except(named.Select(one => $"{one}")).Select(DowningFault.Named)];
        faults = faults.Length > 0 ? faults : [.. DowningFault.All];

        var downed = new Dictionary<(Deployment, bool UsesResolver), Dictionary<DowningFault, int>>();
        var errors = new ConcurrentQueue<string>();
        var clock = Stopwatch.StartNew();
        foreach (var deployment in deployments)
        {
            var own = Array.FindAll(faults, fault => deployment.Nodes == 3 || FaultsOfFive.Contains(fault.Name));
            var (ours, akka) = (MeasureAsync(deployment, false, own), MeasureAsync(deployment, true, own));
            downed[(deployment, false)] = await ours;
            downed[(deployment, true)] = await akka;
            foreach (var fault in own)
            {
                var (byUs, byAkka) = (downed[(deployment, false)][fault], downed[(deployment, true)][fault]);
                if (byUs > fault.AllowedBeside(byAkka, deployment))
                {
                    errors.Enqueue($"{deployment}, {fault.Name}: the failover has downed {byUs}, and Akka {byAkka}");
                }
            }
        }

        var table = new Table<string>("fault", [.. faults.Select(fault => fault.Title)]);
        foreach (var ((deployment, usesResolver), counts) in downed)
        {
            table.Add($"{deployment}: {(usesResolver ? "Akka" : "ours")}", "F0", title =>
                counts.TryGetValue(faults.Single(fault => fault.Title == title), out var count) ? count : double.NaN
            );
        }

        Console.WriteLine($"Living nodes that were downed, on {Environment.ProcessorCount} cores.\n\n{table}\n");
        errors.ToList().ForEach(error => Console.WriteLine($"- {error}"));
        return errors.IsEmpty ? 0 : 1;

        async Task<Dictionary<DowningFault, int>> MeasureAsync(
            Deployment deployment,
            bool usesResolver,
            DowningFault[] all
        )
        {
            var counts = new Dictionary<DowningFault, int>();
            while (counts.Count < all.Length)
            {
                // A cluster serves until it has lost a node.
                await using var cluster = await HostedCluster.StartAsync(deployment, usesResolver);
                foreach (var fault in all.Skip(counts.Count).TakeWhile(_ => cluster.Downed == 0))
                {
                    await Task.Delay(usesResolver ? TimeSpan.Zero : Rest);
                    counts[fault] = await fault.CountDownedAsync(cluster);
                    cluster.KeepsFiles = !usesResolver && counts[fault] > fault.AllowedBeside(byAkka: 0, deployment);
                    await Console.Error.WriteLineAsync(
                        $"[{clock.Elapsed:mm\\:ss}] {deployment}, {fault.Name}: {(usesResolver ? "Akka" : "ours")} downed "
                            + $"{counts[fault]}{(cluster.KeepsFiles ? $"; logs in {cluster.Folder}" : "")}"
                    );
                }

                Confirmation.FindTwoOwners(cluster.ReadConfirmations()).ToList().ForEach(errors.Enqueue);
            }

            return counts;
        }
    }
}
