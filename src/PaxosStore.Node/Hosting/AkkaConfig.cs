using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Event;
using Akka.Persistence.Sql;
using Akka.Persistence.Sql.Config;
using LinqToDB;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Diagnostics;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Messages;
using PaxosStore.Node.Tls;
using PaxosStore.Node.Transport;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Hosting;

/// <summary>Builds the ActorSystem's configuration from the node's settings.</summary>
internal static class AkkaConfig
{
    /// <summary>Starts the node's ActorSystem.</summary>
    /// <param name="settings">The node's settings.</param>
    /// <param name="log">Receives the log of Akka and of the transport.</param>
    /// <param name="tls">TLS between peers; null = none.</param>
    /// <param name="throttler">Adds Akka's adapter with which tests cut and slow down links.</param>
    /// <param name="directory">Holds the journal of files.</param>
    /// <param name="metrics">Counts the bytes between members.</param>
    /// <param name="links">Carries the data that Akka.Remote does not.</param>
    public static ActorSystem Start(
        NodeSettings settings,
        ILogger log,
        PeerTls? tls = null,
        bool throttler = false,
        DataDirectory? directory = null,
        NodeMetrics? metrics = null,
        PeerLinks? links = null
    )
    {
        var config = For(settings, throttler);
        var setup = ActorSystemSetup.Create(
            PeerLinkLog.Hide(new LogFilterBuilder()).Build(),
            new NodeSetup(tls, log, metrics) { Links = links }
        );
        if (SqlStorage.IsSupported && settings.Sql is { } sql)
        {
            (config, setup) = WithDatabase(config, setup, sql);
        }

        if (directory is not null)
        {
            setup = setup.And(new FileJournalSetup(directory));
        }

        return Start(config, setup);
    }

    /// <summary>
    /// Starts an ActorSystem that reaches the node's database and opens no port. Its caller reports errors, so it logs
    /// nothing.
    /// </summary>
    public static ActorSystem StartLocal(NodeSettings settings, SqlStorage sql)
    {
        var local = ConfigurationFactory
            .ParseString("akka.actor.provider = local")
            .WithFallback(For(settings, throttler: false));
        var (config, setup) = WithDatabase(
            local,
            ActorSystemSetup.Create(new NodeSetup(tls: null, NullLogger.Instance, metrics: null)),
            sql
        );
        return Start(config, setup);
    }

    private static ActorSystem Start(Config config, ActorSystemSetup setup) =>
        ActorSystem.Create(AkkaNames.SystemName, setup.And(BootstrapSetup.Create().WithConfig(config)));

    /// <summary>
    /// Passes the connection string outside the HOCON configuration because it may contain a password. The method is
    /// not inlined, so that only nodes with a database load the SQL assemblies.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (Config Config, ActorSystemSetup Setup) WithDatabase(
        Config config,
        ActorSystemSetup setup,
        SqlStorage sql
    ) =>
        (
            config.WithFallback(SqlPersistence.DefaultConfiguration),
            setup.And(new DataOptionsSetup(new DataOptions().UseConnectionString(sql.Provider, sql.Connection)))
        );

    private static Config For(NodeSettings settings, bool throttler)
    {
        var tickMs = Math.Clamp((int)(settings.ElectionTimeout / 3).TotalMilliseconds, 10, 500);
        var hocon = $$"""
            akka {
              loglevel = ERROR
              loggers = ["PaxosStore.Node.Diagnostics.AkkaLogger, PaxosStore.Node"]
              stdout-loglevel = OFF
              log-dead-letters = off
              log-dead-letters-during-shutdown = off
              # Only the node may end its ActorSystem.
              coordinated-shutdown.terminate-actor-system = off
              coordinated-shutdown.run-by-actor-system-terminate = off
              coordinated-shutdown.exit-clr = off
              coordinated-shutdown.run-by-clr-shutdown-hook = off
              # The scheduler wakes for each of its ticks. The roles have their own timers, so it can be coarse.
              scheduler.tick-duration = {{tickMs}}ms
              actor {
                provider = remote
                ask-timeout = 10s
                # These actors never block and do little work per message, so they run on the sender's thread. The
                # learner stays on the thread pool, because a long apply must not hold up heartbeats.
                deployment {
                  "/{{AkkaNames.RootActor}}/{{AkkaNames.FacadeActor}}".dispatcher = akka.inline
                  "/{{AkkaNames.RootActor}}/{{Routes.GetActorName(Role.Proposer)}}".dispatcher = akka.inline
                  "/{{AkkaNames.RootActor}}/{{Routes.GetActorName(Role.Acceptor)}}".dispatcher = akka.inline
                  # The journal's child, which passes on the results of writes.
                  "/akka.persistence.journal.files/*".dispatcher = akka.inline
                }
                serialization-settings.allow-unregistered-types = false
                serializers.paxosstore = "PaxosStore.Node.Wire.PaxosSerializer, PaxosStore.Node"
                serialization-bindings {
                  "PaxosStore.Node.Wire.PeerMessage, PaxosStore.Node" = paxosstore
                  "PaxosStore.Node.Joining.JoinRequest, PaxosStore.Node" = paxosstore
                  "PaxosStore.Node.Joining.JoinAnswer, PaxosStore.Node" = paxosstore
                  "PaxosStore.Node.Journal.JournalBatch, PaxosStore.Node" = paxosstore
                }
              }
              remote {
                # A stopping node has handed over, and Paxos tolerates lost messages.
                flush-wait-on-shutdown = 100ms
                # A connection that a proxy has reset must return within the election timeout.
                retry-gate-closed-for = {{tickMs / 2}}ms
                # A failed machine closes no connection, and its member may return at another address. Only a new
                # connection resolves the name again, so a silent one must end soon.
                transport-failure-detector { heartbeat-interval = 1s, acceptable-heartbeat-pause = 6s }
                handshake-timeout = 5s
                # A quarantine protects system messages, which members never exchange. It ends at the next pruning.
                prune-quarantine-marker-after = 1ms
                # A peer can neither stop, watch nor deploy actors.
                untrusted-mode = on
                # Each node writes only on connections that it opened. Otherwise, when two nodes connect at the same
                # time, Akka.Remote can leave one reading from a connection on which the other no longer writes.
                use-passive-connections = off
                default-remote-dispatcher.executor = "PaxosStore.Node.Hosting.InlineExecutorConfigurator, PaxosStore.Node"
                backoff-remote-dispatcher.executor = "PaxosStore.Node.Hosting.InlineExecutorConfigurator, PaxosStore.Node"
                log-remote-lifecycle-events = off
                enabled-transports = ["akka.remote.peers"]
                peers {
                  transport-class = "PaxosStore.Node.Transport.PeerTransport, PaxosStore.Node"
                  applied-adapters = [{{(throttler ? "\"trttl\"" : "")}}]
                  hostname = "{{settings.ListenPeerUrl.Host}}"
                  port = {{settings.ListenPeerUrl.Port}}
                  public-hostname = "{{settings.AdvertisePeerUrl.Host}}"
                  public-port = {{settings.AdvertisePeerUrl.Port}}
                }
              }
              inline {
                type = Dispatcher
                executor = "PaxosStore.Node.Hosting.InlineExecutorConfigurator, PaxosStore.Node"
              }
              # For a journal that blocks while it writes.
              journal-thread {
                type = Dispatcher
                executor = "PaxosStore.Node.Hosting.DiskThreadConfigurator, PaxosStore.Node"
              }
              persistence {
                # Akka's dedicated thread pools spin while they wait, which starves small machines.
                dispatchers {
                  default-plugin-dispatcher.type = Dispatcher
                  default-replay-dispatcher.type = Dispatcher
                  default-stream-dispatcher.type = Dispatcher
                }
                # The node keeps its own snapshots. Akka's default store would create a folder in the working directory.
                snapshot-store.plugin = "akka.persistence.no-snapshot-store"
                journal {
                  plugin = "akka.persistence.journal.{{(settings.Sql is null ? "files" : "sql")}}"
                  files {
                    class = "PaxosStore.Node.Journal.FileJournal, PaxosStore.Node"
                    file-size = 8MiB
                    plugin-dispatcher = "akka.journal-thread"
                    replay-dispatcher = "akka.actor.default-dispatcher"
                    replay-filter.mode = off
                    recovery-event-timeout = 120s
                    # Truncation shares the breaker with writes, and may fail without harm.
                    circuit-breaker { max-failures = {{int.MaxValue}}, call-timeout = 20s, reset-timeout = 5s }
                  }
                  sql {
                    class = "Akka.Persistence.Sql.Journal.SqlWriteJournal, Akka.Persistence.Sql"
                    provider-name = "{{settings.Sql?.Provider}}"
                    parallelism = 1
                    tag-write-mode = Csv
                    read-isolation-level = read-uncommitted
                    prefer-parameters-on-multirow-insert = true
                    replay-filter.mode = fail
                    # This includes the start of the database library, which is slow on a busy machine.
                    recovery-event-timeout = 60s
                    plugin-dispatcher = "akka.actor.default-dispatcher"
                    replay-dispatcher = "akka.actor.default-dispatcher"
                    materializer-dispatcher = "akka.journal-thread"
                    # Reads share the breaker with writes, so it must never open. A failed write stops the node anyway.
                    circuit-breaker { max-failures = {{int.MaxValue}}, call-timeout = 20s, reset-timeout = 5s }
                  }
                }
              }
            }
            """;
        return settings.AkkaOverrides.WithFallback(ConfigurationFactory.ParseString(hocon));
    }
}
