using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Growth;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Pressure;

public sealed partial class PressureTests
{
    private const int Callers = 16;

    // Consul's limit, less what JSON adds.
    private const int RequestBytes = 200_000;
    private const int RoundsWhenFull = 3;

    private readonly List<GrowthPlan> _plans = [];
    private int _sentPlans;

    /// <summary>
    /// Sends the commands that <see cref="GrowthSearch"/> finds, from many callers at once. After some rounds against a
    /// full store, all members restart, and the test goes on with an empty one.
    /// </summary>
    [Fact]
    public async Task No_generated_command_stops_a_member_or_its_restart()
    {
        var duration = Profile.Choose(ci: TimeSpan.FromSeconds(30), full: TimeSpan.FromMinutes(20));
        var random = new Random(TestEnvironment.Seed ?? 1);
        var running = Stopwatch.StartNew();
        do
        {
            var extraPorts = TakePorts();
            await using var cluster = await TestCluster.StartAsync(CreatePlan(extraPorts));
            await cluster.RunAsync(() =>
                FillAndRestartAsync(cluster, GetPorts(cluster, extraPorts), random, () => running.Elapsed > duration)
            );
        } while (running.Elapsed < duration);
    }

    private async Task FillAndRestartAsync(TestCluster cluster, MemberPorts[] members, Random random, Func<bool> isOver)
    {
        var users = await AddUsersAsync(cluster.Clients[0]);
        var senders = Enumerable
            .Range(0, Callers)
            .Select(i => new CommandSender(
                cluster.Clients[i % 3],
                members[i % 3],
                i % 2 == 0 ? users.Root : users.Mallory
            ))
            .ToArray();
        var (rounds, fullRounds, accepted) = (0, 0, 0);
        for (; fullRounds < RoundsWhenFull && (rounds < RoundsWhenFull || !isOver()); rounds++)
        {
            var plan = NextPlan();
            var count = await SendGeneratedAsync(plan, senders, random);
            output.WriteLine($"{plan}: {count} accepted, peak {GetPeakMegabytes(cluster)} MB");
            accepted += count;
            fullRounds += cluster.Members[0].LogSinceStart.Contains("alarm NOSPACE", StringComparison.Ordinal) ? 1 : 0;
        }

        Array.ForEach(senders, sender => sender.Dispose());
        var peak = GetPeakMegabytes(cluster);
        Assert.All(cluster.Members, member =>
            Assert.DoesNotContain("OutOfMemory", member.LogSinceStart, StringComparison.Ordinal)
        );
        await RestartAsync(cluster);
        Report(
            $"{rounds} generated attacks with {accepted} accepted requests; peak {peak} MB, "
                + $"and {GetPeakMegabytes(cluster)} MB after a restart"
        );
        Assert.InRange(Math.Max(peak, GetPeakMegabytes(cluster)), 1, LimitMegabytes);
        Assert.InRange(accepted, 1, int.MaxValue);
    }

    /// <summary>Goes through all plans in turn. A short run reaches only those that amplify the most.</summary>
    private GrowthPlan NextPlan()
    {
        var searches =
            from goal in Enum.GetValues<GrowthGoal>()
            from command in CommandSender.Commands
            from start in GrowthPlan.All
            where start.Command == command
            select (Start: start, Goal: goal);
        if (searches.Skip(_plans.Count).Take(1).ToList() is [var next])
        {
            _plans.Add(GrowthSearch.Find(next.Start, next.Goal));
        }

        return _plans[_sentPlans++ % _plans.Count];
    }

    /// <summary>Runs the fillers, then the attack with ever shorter lists. Returns the accepted requests.</summary>
    private static async Task<int> SendGeneratedAsync(GrowthPlan plan, CommandSender[] senders, Random random)
    {
        var view = new GrowthStore(quotaBytes: 0, callers: 1).View;
        var builder = new CommandBuilder(plan, () => view);
        var characters = random.Next(2) == 0 ? Scale.Small.Characters : RequestBytes / 2;
        var fillers = plan
            .Fillers.Select(filler => (Type: filler, Scale: builder.Fit(filler, characters, RequestBytes)))
            .ToList();
        for (var round = 8 << random.Next(5); round > 0; round--)
        {
            foreach (var (type, scale) in fillers)
            {
                await senders[0].TrySendAsync(builder.BuildFiller(type, scale));
            }
        }

        var accepted = 0;
        var largest = builder.Fit(filler: null, characters, RequestBytes);
        for (var items = largest.Items; items > 0; items /= 8)
        {
            var commands = Array.ConvertAll(senders, _ => builder.BuildAttack(largest with { Items = items }));
            var outcomes = await Task.WhenAll(senders.Zip(commands, (sender, command) => sender.TrySendAsync(command)));
            accepted += outcomes.Count(isAccepted => isAccepted);
        }

        return accepted;
    }
}
