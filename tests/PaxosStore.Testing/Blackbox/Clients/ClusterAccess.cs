using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>The addresses and credentials with which clients reach the cluster.</summary>
/// <param name="Cluster">The cluster, whose members may change.</param>
/// <param name="Ports">The ports of Consul's and ZooKeeper's APIs.</param>
/// <param name="Credentials">The token for Consul's API.</param>
/// <param name="Password">The password of the user root, or null if the run never enables authentication.</param>
internal sealed record ClusterAccess(TestCluster Cluster, ApiPorts Ports, Credentials Credentials, string? Password)
{
    /// <summary>Gets the time limit of one request.</summary>
    public static TimeSpan Timeout { get; } = TimeSpan.FromSeconds(3);

    /// <summary>Gets the Akka cluster that embeds the members, or null if they are servers.</summary>
    public AkkaNodes? Nodes { get; init; }

    /// <summary>Returns a random member, other than <paramref name="except"/> if possible.</summary>
    public MemberProcess AnyMember(Random random, string except)
    {
        var members = Cluster.Members;
        var others = members.Where(n => n.Name != except).ToArray();
        return others.Length == 0 ? members[0] : others[random.Next(others.Length)];
    }
}
