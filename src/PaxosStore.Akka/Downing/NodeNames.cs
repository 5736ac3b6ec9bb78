using Akka.Cluster;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>Names nodes in the store, as in <c>10.0.0.1:4053#1738291</c>.</summary>
internal static class NodeNames
{
    /// <summary>Returns a node's name. It has the UID, so a restarted process is another node.</summary>
    public static string Of(UniqueAddress node) => $"{node.Address.Host}:{node.Address.Port}#{node.Uid}";

    /// <summary>Returns the host and the port.</summary>
    public static string AddressOf(string node) => node.Split('#')[0];
}
