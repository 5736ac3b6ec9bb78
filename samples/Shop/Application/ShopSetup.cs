using Akka.Actor;
using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using PaxosStore.AkkaNet;

namespace Shop.Application;

/// <summary>Configures one node of the shop.</summary>
internal static class ShopSetup
{
    public static AkkaConfigurationBuilder WithShop(this AkkaConfigurationBuilder akka, IConfiguration configuration)
    {
        akka.ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory());
        akka.WithRemoting(configuration.GetValue("Host", "127.0.0.1"), configuration.GetValue("Port", 4053));
        akka.WithClustering().WithPaxosClustering();
        AddActors(akka);
        AddSubscriptions(akka, configuration["Subscribe"]?.Split(',') ?? []);
        return akka;
    }

    public static void AddShopConsole(this ILoggingBuilder logging) =>
        logging.SetMinimumLevel(LogLevel.Error).AddSimpleConsole(console => console.SingleLine = true);

    private static void AddActors(AkkaConfigurationBuilder akka)
    {
        akka.WithShardRegion<Order>(
            "orders",
            id => Props.Create<Order>(id),
            HashCodeMessageExtractor.Create(maxNumberOfShards: 10, message => (message as Charge)?.OrderId),
            new ShardOptions { StateStoreMode = StateStoreMode.DData }
        );
        akka.WithSingleton<Billing>("billing", (_, registry, _) => Props.Create<Billing>(registry.Get<Order>()));
    }

    private static void AddSubscriptions(AkkaConfigurationBuilder akka, string[] newCustomers)
    {
        akka.WithPaxosPersistence();
        akka.WithShardRegion<Subscription>(
            "subscriptions",
            customer => Props.Create<Subscription>(customer),
            HashCodeMessageExtractor.Create(maxNumberOfShards: 10, message => (message as IForCustomer)?.Customer),
            new ShardOptions
            {
                StateStoreMode = StateStoreMode.DData,
                RememberEntities = true,
                RememberEntitiesStore = RememberEntitiesStore.Eventsourced,
            }
        );
        akka.WithSingleton<Revenue>("revenue", (_, registry, _) => Props.Create<Revenue>(registry.Get<Subscription>()));
        akka.WithActors(
            (system, registry) => system.ActorOf(Props.Create<SignUp>(registry.Get<Subscription>(), newCustomers))
        );
    }
}
