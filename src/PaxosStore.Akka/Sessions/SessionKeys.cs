using Akka.Actor;
using Akka.Cluster;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>Names the keys that hang on the sessions of one node.</summary>
internal sealed class SessionKeys(ActorSystem system, string clusterPrefix, string leasePrefix)
{
    // Lazy, because Akka.Cluster creates the extension while it starts.
    private readonly Lazy<string> _node = new(() =>
        system.Settings.HasCluster
            ? NodeNames.Of(Cluster.Get(system).SelfUniqueAddress)
            : $"{Environment.MachineName}#{Random.Shared.Next()}"
    );

    public string Node => _node.Value;

    public string LeasePrefix => leasePrefix;

    /// <summary>The leases of all singletons and shards of the systems with this name.</summary>
    public KeyRange[] ClusterLeases =>
        [
            KeyRange.Prefix(leasePrefix + LeaseKey.SingletonPrefix(system.Name)),
            KeyRange.Prefix(leasePrefix + LeaseKey.ShardPrefix(system.Name)),
        ];

    /// <summary>Has one key for each node that is in its graceful shutdown.</summary>
    public string StoppingPrefix => clusterPrefix + KeyLayout.StoppingFolder;

    public string Stopping => StoppingPrefix + Node;

    /// <summary>Returns the write that tells whose a session is. The downing provider fills in the value.</summary>
    public PutOperation Announce(string suffix, long leaseId) =>
        Operation.Put(clusterPrefix + KeyLayout.SessionFolder + Node + suffix, "", leaseId);
}

/// <summary>What all sessions of one node share.</summary>
internal sealed record SessionContext(IPaxosStoreClient Client, SessionKeys Keys, NodeStatus Status);
