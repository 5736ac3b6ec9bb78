using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>Injects faults into the connections between members.</summary>
internal static class LinkFaults
{
    /// <summary>Cuts a member off from all others, and refuses new connections.</summary>
    public static Task IsolateAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        CutAsync(context, fault, context.Find(fault.Target), heal);

    /// <summary>Cuts the connections between the target members and the others.</summary>
    public static Task PartitionAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        CutAsync(context, fault, context.Find(fault.Target), heal);

    /// <summary>
    /// Stalls the member's incoming traffic if the fault's amount is 0, or its outgoing traffic if it is 1. Connections
    /// stay open.
    /// </summary>
    public static async Task OneWayAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var member = context.Find(fault.Target)[0];
        var from = HistoryRecorder.Now;
        var stalled = new LinkRule { Stalled = true };
        using (
            fault.Amount == 0
                ? context.Network.Impose(stalled, n => n != member, n => n == member)
                : context.Network.Impose(stalled, n => n == member, n => n != member)
        )
        {
            await FaultContext.WaitAsync(fault, heal);
        }

        context.Counts.Add("one-way cut", 1);
        context.Mark(fault.Amount == 0 ? "incoming stalled" : "outgoing stalled", member.Name, from);
    }

    /// <summary>Delays the members' traffic by the fault's amount, in milliseconds.</summary>
    public static Task DelayAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        ImposeAsync(
            context,
            fault,
            new LinkRule { Delay = TimeSpan.FromMilliseconds(fault.Amount) },
            $"delay {fault.Amount} ms",
            heal
        );

    /// <summary>Limits the members' bandwidth to the fault's amount, in bytes per second.</summary>
    public static Task ThrottleAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        ImposeAsync(
            context,
            fault,
            new LinkRule { BytesPerSecond = fault.Amount },
            $"{fault.Amount / 1000} kB/s",
            heal
        );

    /// <summary>Damages the members' traffic. The fault's amount is the interval in milliseconds.</summary>
    public static async Task DamageAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var members = context.Find(fault.Target);
        var from = HistoryRecorder.Now;
        var damage = new LinkDamage(TimeSpan.FromMilliseconds(fault.Amount), context.Counts, seed: fault.Amount);
        var rule = new LinkRule { Damage = damage };
        using (context.Network.Impose(rule, members.Contains, _ => true))
        using (context.Network.Impose(rule, _ => true, members.Contains))
        {
            await FaultContext.WaitAsync(fault, heal);

            // A member that is joining has yet to greet the others, and to fetch a snapshot.
            damage.SparesMessages = true;
            await context.ChangeMembersAsync(() => Task.CompletedTask);
        }

        context.Mark("damaged bytes", string.Join(' ', members), from);
    }

    /// <summary>
    /// Resets the members' connections repeatedly. The fault's amount is the interval in milliseconds.
    /// </summary>
    public static async Task ResetAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var members = context.Find(fault.Target);
        var from = HistoryRecorder.Now;
        var end = from + (long)(fault.Seconds * 1e9);
        while (HistoryRecorder.Now < end && !heal.IsCancellationRequested)
        {
            context.Network.Break(members.Contains, _ => true, reset: true);
            await FaultContext.WaitAsync(TimeSpan.FromMilliseconds(fault.Amount), heal);
        }

        context.Mark("resets", string.Join(' ', members), from);
    }

    /// <summary>Drops packets to and from the member's peer port; the amount is the percentage.</summary>
    public static async Task LosePacketsAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var member = context.Find(fault.Target)[0];
        var from = HistoryRecorder.Now;
        var share = $"{fault.Amount / 100.0:F2}";
        string[][] rules =
        [
            .. ((string[])["--dport", "--sport"]).Select(side =>
                (string[])
                    [
                        "INPUT",
                        "-i",
                        "lo",
                        "-p",
                        "tcp",
                        side,
                        $"{member.Ports.Peer}",
                        "-m",
                        "statistic",
                        "--mode",
                        "random",
                        "--probability",
                        share,
                        "-j",
                        "DROP",
                    ]
            ),
        ];
        foreach (var rule in rules)
        {
            await RunIptablesAsync(["-A", .. rule]);
        }

        await FaultContext.WaitAsync(fault, heal);
        context.Counts.Add(
            "packets lost",
            CountLostPackets(await RunIptablesAsync(["-L", "INPUT", "-v", "-n", "-x"]), member.Ports.Peer)
        );
        foreach (var rule in rules)
        {
            await RunIptablesAsync(["-D", .. rule]);
        }

        context.Mark($"packets lost {fault.Amount} %", member.Name, from);
    }

    private static async Task CutAsync(
        FaultContext context,
        PlannedFault fault,
        IReadOnlyList<MemberProcess> inside,
        CancellationToken heal
    )
    {
        var from = HistoryRecorder.Now;
        var refused = new LinkRule { Refused = true };
        using (context.Network.Impose(refused, inside.Contains, n => !inside.Contains(n)))
        {
            await FaultContext.WaitAsync(fault, heal);
        }

        context.Counts.Add("partition", 1);
        context.Mark("partition", string.Join(' ', inside), from);
    }

    private static async Task ImposeAsync(
        FaultContext context,
        PlannedFault fault,
        LinkRule rule,
        string what,
        CancellationToken heal
    )
    {
        var members = context.Find(fault.Target);
        var from = HistoryRecorder.Now;
        using (context.Network.Impose(rule, members.Contains, _ => true))
        using (context.Network.Impose(rule, n => !members.Contains(n), members.Contains))
        {
            await FaultContext.WaitAsync(fault, heal);
        }

        context.Mark(what, string.Join(' ', members), from);
    }

    private static async Task<string> RunIptablesAsync(string[] arguments)
    {
        var result = await Programs.RunAsync("iptables", ["-w", .. arguments]);
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException($"iptables {string.Join(' ', arguments)}: {result}");
    }

    private static long CountLostPackets(string list, int port) =>
        list.Split('\n')
            .Where(l => l.Contains($"pt:{port} ", StringComparison.Ordinal))
            .Sum(l => long.Parse(l.Split(' ', StringSplitOptions.RemoveEmptyEntries)[0]));
}
