using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>Disturbs the PostgreSQL servers of the target's journals. No member may exit because of that.</summary>
internal static class DatabaseFaults
{
    private static readonly TimeSpan DropInterval = TimeSpan.FromMilliseconds(300);

    /// <summary>Closes all connections again and again.</summary>
    public static Task DropConnectionsAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        InjectAsync(context, fault, async server =>
        {
            var end = FaultContext.WaitAsync(fault, heal);
            do
            {
                await server.DropConnectionsAsync();
            } while (await Task.WhenAny(end, Task.Delay(DropInterval, CancellationToken.None)) != end);
        });

    /// <summary>Crashes the server, and starts it after the fault's duration.</summary>
    public static Task RestartAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        InjectAsync(context, fault, async server =>
        {
            await server.CrashAsync();
            await FaultContext.WaitAsync(fault, heal);
            await server.StartAsync();
        });

    /// <summary>Crashes the server, and promotes its synchronous replica after the fault's duration.</summary>
    public static Task FailOverAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        InjectAsync(context, fault, async server =>
        {
            await server.FailOverAsync();
            await FaultContext.WaitAsync(fault, heal);
            await server.StartAsync();
        });

    private static Task InjectAsync(FaultContext context, PlannedFault fault, Func<PostgresServer, Task> disturb) =>
        context.DisturbDatabaseAsync(async () =>
        {
            var members = context.Find(fault.Target);
            var servers = members
                .Select(member =>
                    context.Cluster.Journals.FindServer(member.Name)
                    ?? throw new InvalidOperationException($"{fault.Kind} needs a plan with PostgreSQL")
                )
                .ToHashSet();
            var from = HistoryRecorder.Now;
            await Task.WhenAll(servers.Select(disturb));
            context.Counts.Add(fault.Kind, servers.Count);
            context.Mark(fault.Kind, string.Join(' ', members), from);
        });
}
