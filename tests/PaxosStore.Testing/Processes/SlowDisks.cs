namespace PaxosStore.Testing.Processes;

/// <summary>Delays every flush of running members until it is disposed.</summary>
internal sealed class SlowDisks : IAsyncDisposable
{
    private readonly List<BackgroundProcess> _straces = [];

    private SlowDisks() { }

    /// <summary>Returns when the flushes of all these members are slow.</summary>
    public static async Task<SlowDisks> StartAsync(IReadOnlyList<MemberProcess> members, TimeSpan flush)
    {
        var disks = new SlowDisks();
        var injection = $"{Strace.Flushes}:delay_enter={(long)flush.TotalMicroseconds}";
        foreach (var member in members)
        {
            disks._straces.Add(Strace.Inject(member, injection, $"{member.LogFile}.strace-slow"));
        }

        try
        {
            await Poll.UntilAsync("strace traces all threads", () => members.All(Strace.IsAttached));
            return disks;
        }
        catch
        {
            await disks.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var strace in _straces)
        {
            await strace.StopAsync();
            strace.Dispose();
        }
    }
}
