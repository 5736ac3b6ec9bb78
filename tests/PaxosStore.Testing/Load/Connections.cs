using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>One client's connections to the members of a cluster, opened at first use.</summary>
internal sealed class Connections(TestCluster cluster) : IDisposable
{
    private readonly Dictionary<MemberProcess, MemberClient> _clients = [];

    /// <summary>Returns the connection to a random member, other than <paramref name="except"/> if possible.</summary>
    public MemberClient Any(Random random, string? except = null)
    {
        var nodes = cluster.Nodes;
        var others = nodes.Where(n => n.Name != except).ToArray();
        return To(others.Length == 0 ? nodes[0] : others[random.Next(others.Length)]);
    }

    /// <summary>Returns the connection to one node.</summary>
    public MemberClient To(MemberProcess node)
    {
        if (!_clients.TryGetValue(node, out var client))
        {
            _clients[node] = client = cluster.Connect(node);
        }

        return client;
    }

    public void Dispose()
    {
        foreach (var client in _clients.Values)
        {
            client.Dispose();
        }
    }
}
