namespace PaxosStore.Testing.History;

/// <summary>The protocol or library that a client uses.</summary>
public enum ClientKind
{
    /// <summary>etcd's gRPC API.</summary>
    Etcd,

    /// <summary>Consul's HTTP API. It shares its keys with etcd's API.</summary>
    Consul,

    /// <summary>ZooKeeper's protocol. Znodes share only the revision counter with the keys.</summary>
    ZooKeeper,

    /// <summary>PaxosStore.Client, with its own failover and retries.</summary>
    DotNet,

    /// <summary>The HTTP facade. It shares its keys with etcd's API.</summary>
    Http,

    /// <summary>The facade actor of PaxosStore.Akka, in a cluster whose nodes embed the members.</summary>
    Akka,

    /// <summary>etcd's Go client, with its own retries and short deadlines.</summary>
    Go,
}
