using System.Collections.Concurrent;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Allocates each node's ports for Consul's and ZooKeeper's APIs.</summary>
internal sealed class ApiPorts
{
    private readonly ConcurrentDictionary<string, (int Consul, int ZooKeeper)> _ports = [];

    public int Consul(string node) => _ports[node].Consul;

    public int ZooKeeper(string node) => _ports[node].ZooKeeper;

    /// <summary>Returns the flags that enable both APIs on a new node.</summary>
    public string[] Allocate(string node)
    {
        _ports[node] = (FreePorts.One(), FreePorts.One());
        return
        [
            $"--consul-listen-urls=http://127.0.0.1:{Consul(node)}",
            $"--consul-dns-port={FreePorts.One()}",
            $"--zookeeper-listen-urls=tcp://127.0.0.1:{ZooKeeper(node)}",
            // A short tick permits sessions that expire within a run.
            "--zookeeper-tick-time=500ms",
            // The watch checker must know every compaction.
            "--auto-compaction-retention=0",
        ];
    }
}
