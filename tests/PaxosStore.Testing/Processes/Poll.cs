using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>Waits for a condition in another process.</summary>
internal static class Poll
{
    public static async Task UntilAsync(string description, Func<Task<bool>> condition)
    {
        var stopwatch = Stopwatch.StartNew();
        while (!await condition())
        {
            Assert.True(stopwatch.Elapsed < TimeSpan.FromSeconds(40), $"Timed out waiting until {description}.");
            await Task.Delay(50);
        }
    }
}
