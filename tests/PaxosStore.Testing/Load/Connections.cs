using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>One client's connections to the members of a cluster, opened at first use.</summary>
internal sealed class Connections(TestCluster cluster) : IDisposable
{
    private readonly Dictionary<MemberProcess, MemberClient> _clients = [];

    /// <summary>Returns the connection to a random member, other than <paramref name="except"/> if possible.</summary>
    public MemberClient Any(Random random, string? except = null)
    {
        var members = cluster.Members;
        var others = members.Where(n => n.Name != except).ToArray();
        return To(others.Length == 0 ? members[0] : others[random.Next(others.Length)]);
    }

    /// <summary>Returns the connection to one member.</summary>
    public MemberClient To(MemberProcess member)
    {
        if (!_clients.TryGetValue(member, out var client))
        {
            _clients[member] = client = cluster.Connect(member);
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
