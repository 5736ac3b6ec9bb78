using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;

namespace PaxosStore.Testing;

/// <summary>Creates and reads fake logs.</summary>
internal static class FakeLogs
{
    /// <summary>Returns a provider that keeps warnings and errors.</summary>
    public static FakeLoggerProvider Warnings()
    {
        var options = new FakeLogCollectorOptions
        {
            FilteredLevels = { LogLevel.Warning, LogLevel.Error, LogLevel.Critical },
        };
        return new FakeLoggerProvider(FakeLogCollector.Create(options));
    }

    /// <summary>Returns the entries so far, each with its level and its exception.</summary>
    public static string[] Lines(this FakeLoggerProvider log) =>
        [.. log.Collector.GetSnapshot().Select(entry => $"{entry.Level}: {entry.Message} {entry.Exception}")];

    /// <summary>Returns the messages so far.</summary>
    public static string[] Lines(this FakeLogger log) =>
        [.. log.Collector.GetSnapshot().Select(entry => entry.Message)];
}
