using System.Collections.Concurrent;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Allocates each member's ports for Consul's and ZooKeeper's APIs.</summary>
internal sealed class ApiPorts
{
    private readonly ConcurrentDictionary<string, (int Consul, int ZooKeeper)> _ports = [];

    public int Consul(string member) => _ports[member].Consul;

    public int ZooKeeper(string member) => _ports[member].ZooKeeper;

    /// <summary>Returns the flags that enable both APIs on a new member.</summary>
    public string[] Allocate(string member)
    {
        _ports[member] = (FreePorts.One(), FreePorts.One());
        return
        [
            $"--consul-listen-urls=http://127.0.0.1:{Consul(member)}",
            $"--consul-dns-port={FreePorts.One()}",
            $"--zookeeper-listen-urls=tcp://127.0.0.1:{ZooKeeper(member)}",
            // A short tick permits sessions that expire within a run.
            "--zookeeper-tick-time=500ms",
            // The watch checker must know every compaction.
            "--auto-compaction-retention=0",
        ];
    }
}
