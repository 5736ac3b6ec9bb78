using System.Diagnostics;
using CliWrap.Buffered;

namespace PaxosStore.Simulator;

/// <summary>
/// Runs seeds of a world in parallel, one thread per run. Stops at the first failure, except in survey mode.
/// </summary>
internal sealed class Batch(World world, ulong from, ulong count, int jobs, bool survey = false)
{
    private readonly Lock _lock = new();
    private readonly Counters[] _counters = [.. Enumerable.Range(0, jobs).Select(_ => new Counters())];
    private long _next;
    private long _done;
    private volatile bool _stop;

    public ulong Count => count;

    public int Jobs => jobs;

    public long Done => Interlocked.Read(ref _done);

    public List<Outcome> Failures { get; } = [];

    /// <summary>Trace hashes of every 100th seed, and of failed ones.</summary>
    public SortedDictionary<ulong, ulong> Hashes { get; } = [];

    public void Run() => RunThreads(jobs, RunWorker);

    /// <summary>Runs some work on each of several threads, and waits for all of them.</summary>
    public static void RunThreads(int jobs, Action<int> work)
    {
        var threads = Enumerable.Range(0, jobs).Select(i => new Thread(() => work(i))).ToArray();
        foreach (var thread in threads)
        {
            thread.Start();
        }

        foreach (var thread in threads)
        {
            thread.Join();
        }
    }

    public Counters Totals()
    {
        var total = new Counters();
        foreach (var counters in _counters)
        {
            total.Add(counters);
        }

        return total;
    }

    private void RunWorker(int job)
    {
        while (!_stop)
        {
            var index = (ulong)(Interlocked.Increment(ref _next) - 1);
            if (index >= count)
            {
                return;
            }

            var outcome = Runner.Run(world.Draw(from + index));
            _counters[job].Add(outcome.Counters);
            Interlocked.Increment(ref _done);
            if (outcome.Failed || index % 100 == 0)
            {
                RecordOutcome(outcome);
            }
        }
    }

    private void RecordOutcome(Outcome outcome)
    {
        lock (_lock)
        {
            Hashes[outcome.Plan.Seed] = outcome.Hash;
            if (!outcome.Failed)
            {
                return;
            }

            Failures.Add(outcome);
            _stop = !survey;
        }
    }
}

/// <summary>
/// Runs seeds again in another process, to find runs that depend on hash seeds, addresses or the order of allocation.
/// </summary>
internal static class Verification
{
    public static bool Check(World world, IReadOnlyDictionary<ulong, ulong> hashes)
    {
        var wrong = 0;
        foreach (var chunk in hashes.Keys.Chunk(500))
        {
            foreach (var (seed, hash) in InAnotherProcess(world, chunk))
            {
                if (hashes[seed] == hash)
                {
                    continue;
                }

                wrong++;
                Console.WriteLine($"seed {seed}: trace hash {hashes[seed]:x16} here, {hash:x16} in another process");
            }
        }

        Console.WriteLine($"{hashes.Count} seeds run again in another process, {wrong} differ");
        return wrong == 0;
    }

    public static IEnumerable<(ulong Seed, ulong Hash)> InAnotherProcess(World world, IEnumerable<ulong> seeds)
    {
        string[] mode = ["--world", world.Name, "--hash"];
        var command = CliWrap
            .Cli.Wrap("dotnet")
            .WithArguments([typeof(Verification).Assembly.Location, .. mode, .. seeds.Select(seed => $"{seed}")]);
        var output = command.ExecuteBufferedAsync().GetAwaiter().GetResult().StandardOutput;
        foreach (var line in output.Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries))
        {
            var parts = line.Split(' ');
            yield return (ulong.Parse(parts[0]), ulong.Parse(parts[1], System.Globalization.NumberStyles.HexNumber));
        }
    }
}
