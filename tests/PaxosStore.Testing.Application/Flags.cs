using System.Globalization;
using Akka.Actor;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Microsoft.Extensions.Configuration;
using PaxosStore.AkkaNet;
using PaxosStore.Embedded;

namespace PaxosStore.Testing.Application;

/// <summary>
/// Reads the flags of the server, so that the harness starts this program like any member. The flags that begin with
/// <c>--app-</c> have the ports and the work of the application.
/// </summary>
internal sealed class Flags(string[] arguments)
{
    public const string SystemName = "blackbox";

    // Starting three processes at once can take this long on a busy machine.
    private const string SlowStart = "akka { logger-startup-timeout = 60s, remote.startup-timeout = 60s }";

    private readonly IConfiguration _values = new ConfigurationBuilder().AddCommandLine(arguments).Build();

    public string DriverUrl => $"http://{Host}:{Port("app-driver-port")}";

    /// <summary>Gets the endpoints of a separate store, or none if the node embeds a member.</summary>
    public string[] Store => _values["app-store"]?.Split(',') ?? [];

    /// <summary>Gets whether Akka's own resolver downs the nodes, with its defaults and without leases.</summary>
    public bool UsesResolver => _values["app-failover"] == "akka";

    private string Host => _values["app-host"] ?? "127.0.0.1";

    public void Configure(EmbeddedOptions options)
    {
        // The watch checker must know every compaction.
        options.CompactionRetention = TimeSpan.Zero;
        foreach (var (flag, value) in _values.GetChildren().Select(section => (section.Key, section.Value!)))
        {
            switch (flag)
            {
                case "name":
                    options.Name = value;
                    break;
                case "data-dir":
                    options.DataDirectory = value;
                    break;
                case "listen-client-urls":
                    options.ListenClientUrl = value;
                    break;
                case "listen-peer-urls":
                    options.ListenPeerUrl = value;
                    break;
                case "initial-cluster":
                    foreach (var member in value.Split(',').Select(entry => entry.Split('=')))
                    {
                        options.Members[member[0]] = member[1];
                    }

                    break;
                case "advertise-client-urls" or "initial-advertise-peer-urls":
                    // An embedded member derives these from ListenClientUrl and Members.
                    break;
                case var _ when !flag.StartsWith("app-", StringComparison.Ordinal):
                    options.Settings[flag] = value;
                    break;
            }
        }
    }

    public void Configure(AkkaConfigurationBuilder akka)
    {
        var seeds = (_values["app-seeds"]?.Split(',') ?? []).Select(seed => $"akka.tcp://{SystemName}@{seed}");
        akka.ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory())
            .AddHocon(SlowStart, HoconAddMode.Prepend)
            .WithRemoting(Host, Port("app-akka-port"), Host, Port("app-public-port"))
            .WithClustering(new ClusterOptions { SeedNodes = [.. seeds] })
            .WithPaxosStore(Store);
        if (!seeds.Any())
        {
            akka.WithPaxosClustering().WithActors((system, _) => system.ActorOf(Props.Create<Witness>()));
        }

        if (_values.GetValue<bool>("app-diaries"))
        {
            Diary.AddTo(akka);
        }

        if (!UsesResolver)
        {
            var hasTime = double.TryParse(_values["app-failover"], CultureInfo.InvariantCulture, out var seconds);
            akka.WithPaxosFailover(hasTime ? TimeSpan.FromSeconds(seconds) : null);
        }

        new Workload(
            _values.GetValue("app-shards", 4),
            !UsesResolver,
            _values.GetValue<bool>("app-writes"),
            _values.GetValue<bool>("app-careless")
        ).AddTo(akka);
    }

    private int Port(string flag) => int.Parse(_values[flag]!, CultureInfo.InvariantCulture);
}
