using System.Text.Json;
using Akka.Configuration;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Configures an ActorSystem for Akka.Persistence.Sql with SQLite.</summary>
internal static class SqlPlugins
{
    public static Config Config(string journalFile, string snapshotFile)
    {
        var extension = Type.GetType("Akka.Persistence.Sql.SqlPersistence, Akka.Persistence.Sql", throwOnError: true)!;
        return ConfigurationFactory
            .ParseString(
                $$"""
                akka.loglevel = OFF
                akka.logger-startup-timeout = 60s
                akka.persistence {
                  journal.plugin = akka.persistence.journal.sql
                  snapshot-store.plugin = akka.persistence.snapshot-store.sql
                  journal.sql { {{Section(journalFile)}} }
                  snapshot-store.sql { {{Section(snapshotFile)}} }
                  query.journal.sql { {{Section(journalFile)}} }
                  query.journal.sql.refresh-interval = 50ms
                }
                """
            )
            .WithFallback((Config)extension.GetField("DefaultConfiguration")!.GetValue(null)!);
    }

    private static string Section(string file) =>
        $"""
            connection-string = {JsonSerializer.Serialize($"Data Source={file}")}
            provider-name = SQLite.MS
            recovery-event-timeout = 60s
            circuit-breaker.call-timeout = 60s
            """;
}
