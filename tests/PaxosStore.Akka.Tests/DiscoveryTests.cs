using Akka.Configuration;
using Akka.Discovery;
using PaxosStore.AkkaNet.Tests.Support;

namespace PaxosStore.AkkaNet.Tests;

public sealed class DiscoveryTests : StoreTestKit
{
    private const string Section = "akka.discovery.paxos-store";
    private const string Bootstrap = "akka.management.cluster.bootstrap.contact-point-discovery";
    private const string Management = "akka.management.http { hostname = node-1, port = 9000 }";

    [Theory]
    [InlineData("", "my-shop")]
    [InlineData(Bootstrap + " { service-name = a, service-namespace = b }", "a.b")]
    [InlineData(Bootstrap + ".effective-name = c", "c")]
    [InlineData(Section + ".service-name = \"d/e\"", "d/e")]
    public async Task A_node_is_registered_until_it_stops(string hocon, string service)
    {
        var reader = DiscoveryOf(StartSystem($"{Section}.register = off"));
        var node = StartSystem($"{Management}\n{Section}.time-to-live = 1h\n{hocon}");
        DiscoveryOf(node);

        await EventuallyAsync(async () => await LookUpAsync(reader, service) == "node-1:9000");
        Assert.Empty(await LookUpAsync(reader, service[..1] + "x"));
        Assert.Empty(await LookUpAsync(reader, "d"));

        await node.Terminate();
        await EventuallyAsync(async () => await LookUpAsync(reader, service) == "");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_registration_expires_during_an_outage_and_returns_after_it()
    {
        var reader = DiscoveryOf(StartSystem($"{Section}.register = off", Store));
        DiscoveryOf(StartSystem($"{Management}\n{Section}.time-to-live = 2s"));
        await EventuallyAsync(async () => await LookUpAsync(reader, "my-shop") == "node-1:9000");

        Link.Before = (_, _) => throw new PaxosStoreException(StoreError.Unavailable, Outcome.DidNotHappen, "cut");
        await EventuallyAsync(async () => await LookUpAsync(reader, "my-shop") == "");

        Link.Heal();
        await EventuallyAsync(async () => await LookUpAsync(reader, "my-shop") == "node-1:9000");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_node_repairs_its_registration_when_someone_deletes_or_overwrites_it()
    {
        const string key = "akka/services/my-shop/node-1:9000";
        DiscoveryOf(StartSystem($"{Management}\n{Section}.time-to-live = 6s"));
        await EventuallyAsync(async () => await Store.GetAsync(key) is not null);
        var registered = (await Store.GetAsync(key))!;

        await Store.DeleteAsync(key);
        await EventuallyAsync(async () => await Store.GetAsync(key) is not null);

        // Without its lease, the registration would outlive the node.
        await Store.PutAsync(key, registered.Value);
        await EventuallyAsync(async () => await Store.GetAsync(key) is { LeaseId: not 0 });
    }

    [Fact]
    public async Task A_lookup_without_the_store_fails_instead_of_finding_nobody()
    {
        var reader = DiscoveryOf(StartSystem($"{Section}.register = off"));
        Link.Cut();
        await Assert.ThrowsAsync<TimeoutException>(() => reader.Lookup("shop", TimeSpan.FromMilliseconds(50)));
    }

    [Fact]
    public void A_random_port_cannot_be_registered()
    {
        var error = Assert.ThrowsAny<Exception>(() => DiscoveryOf(StartSystem("akka.management.http.port = 0")));
        Assert.Contains("public-port", Assert.IsType<ConfigurationException>(error.GetBaseException()).Message);
    }

    private static ServiceDiscovery DiscoveryOf(ActorSystem system) =>
        Discovery.Get(system).LoadServiceDiscovery(PaxosDiscovery.Method);

    private static async Task<string> LookUpAsync(ServiceDiscovery discovery, string service)
    {
        var resolved = await discovery.Lookup(service, MaxWait);
        return string.Join(',', resolved.Addresses.Select(target => $"{target.Host}:{target.Port}"));
    }
}
