using Akka.Actor.Setup;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>Configures the client in code. It takes precedence over HOCON and dependency injection.</summary>
public sealed class PaxosStoreSetup : Setup
{
    /// <summary>Uses an existing client. The caller disposes it.</summary>
    public PaxosStoreSetup(IPaxosStoreClient client) => Client = client;

    /// <summary>Creates a client that lives as long as the ActorSystem.</summary>
    public PaxosStoreSetup(PaxosStoreClientOptions options) => Options = options;

    internal IPaxosStoreClient? Client { get; }

    internal PaxosStoreClientOptions? Options { get; }
}
