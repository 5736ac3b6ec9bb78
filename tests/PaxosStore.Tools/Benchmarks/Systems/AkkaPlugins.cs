using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence.Query;
using PaxosStore.AkkaNet;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Configures an ActorSystem for our persistence plug-ins, or for those of SQL, with their defaults.</summary>
internal sealed class AkkaPlugins(string name, Config settings)
{
    public Config Config { get; } =
        ConfigurationFactory
            .ParseString(
                $"""
                akka.loglevel = OFF
                akka.stdout-loglevel = OFF
                akka.persistence.journal.plugin = akka.persistence.journal.{name}
                akka.persistence.snapshot-store.plugin = akka.persistence.snapshot-store.{name}
                """
            )
            .WithFallback(settings);

    public static AkkaPlugins Ours(IEnumerable<string> urls) =>
        new(
            "paxos-store",
            ConfigurationFactory
                .ParseString($"akka.paxos-store.endpoints = [\"{string.Join("\", \"", urls)}\"]")
                .WithFallback(PaxosStoreExtension.DefaultConfig)
        );

    public static AkkaPlugins Sql(string postgresConnection)
    {
        var sql = $"""
            provider-name = PostgreSQL.15, connection-string = "{postgresConnection};Maximum Pool Size=50"
            """;
        var settings = ConfigurationFactory.ParseString(
            $$"""
            akka.persistence {
              journal.sql { {{sql}} }
              snapshot-store.sql { {{sql}} }
              query.journal.sql { {{sql}} }
            }
            """
        );
        var extension = Type.GetType("Akka.Persistence.Sql.SqlPersistence, Akka.Persistence.Sql", throwOnError: true)!;
        return new("sql", settings.WithFallback((Config)extension.GetField("DefaultConfiguration")!.GetValue(null)!));
    }

    public IReadJournal QueriesOf(ActorSystem system) =>
        PersistenceQuery.Get(system).ReadJournalFor<IReadJournal>($"akka.persistence.query.journal.{name}");
}
