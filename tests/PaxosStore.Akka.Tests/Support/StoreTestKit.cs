using Akka.Configuration;
using Akka.TestKit.Xunit2;
using PaxosStore.Testing;

namespace PaxosStore.AkkaNet.Tests.Support;

/// <summary>A test with an in-memory store behind the real gRPC API.</summary>
public abstract class StoreTestKit() : TestKit(TestConfig), IAsyncLifetime
{
    protected static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(60);

    private const string TestConfig = """
        akka.loglevel = OFF
        akka.logger-startup-timeout = 60s
        akka.test.single-expect-default = 60s
        akka.test.default-timeout = 60s
        akka.test.testkit.startup-timeout = 60s
        """;

    private readonly List<ActorSystem> _systems = [];

    protected ApiHost Server { get; private set; } = null!;

    protected PaxosStoreClient Store { get; private set; } = null!;

    /// <summary>The default client of the actor systems that <see cref="StartSystem"/> creates.</summary>
    protected StoreLink Link { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Server = await ApiHost.StartAsync();
        Store = new PaxosStoreClient(
            new PaxosStoreClientOptions { Endpoints = [Server.Endpoint], RequestTimeout = MaxWait }
        );
        Link = new StoreLink(Store);

        // Warm up the connection, so that a slow first request cannot make a short lease expire.
        await Store.PutAsync("warm-up", "");
    }

    public virtual async Task DisposeAsync()
    {
        Link.Heal();
        await Task.WhenAll(_systems.Select(system => system.Terminate()));
        Store.Dispose();
        await Server.DisposeAsync();
    }

    protected ActorSystem StartSystem(string hocon = "", IPaxosStoreClient? client = null)
    {
        var config = ConfigurationFactory
            .ParseString($"{TestConfig}\n{hocon}")
            .WithFallback(PaxosStoreExtension.DefaultConfig);
        var setup = BootstrapSetup.Create().WithConfig(config).And(new PaxosStoreSetup(client ?? Link));
        var system = ActorSystem.Create("My-Shop", setup);
        _systems.Add(system);
        return system;
    }

    protected Task EventuallyAsync(Func<Task<bool>> condition) =>
        AwaitConditionAsync(condition, MaxWait, TimeSpan.FromMilliseconds(50));

    protected Task EventuallyAsync(Func<bool> condition) => EventuallyAsync(() => Task.FromResult(condition()));
}
