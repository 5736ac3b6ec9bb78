namespace PaxosStore.Api.Consul.Model;

/// <summary>The reply of <c>/v1/agent/self</c>.</summary>
internal sealed record AgentSelf(
    AgentConfig Config,
    AgentDebugConfig DebugConfig,
    Coordinate Coord,
    AgentMember Member,
    Dictionary<string, Dictionary<string, string>> Stats,
    IReadOnlyDictionary<string, string> Meta
);

/// <summary>The stable part of an agent's configuration.</summary>
internal sealed record AgentConfig(string Datacenter, string NodeName, string NodeID)
{
    public string PrimaryDatacenter => Datacenter;
    public string Revision { get; } = "";
    public bool Server { get; } = true;
    public string Version { get; } = ConsulApi.Version;

    /// <summary>Patroni reads this value, although Consul no longer reports it.</summary>
    public long SessionTTLMin { get; init; }
}

/// <summary>The runtime settings that Nomad and <c>paxosctl migrate</c> read.</summary>
internal sealed class AgentDebugConfig(ConsulOptions options, TimeSpan minSessionTtl)
{
    private const int DisabledPort = -1;

    public bool ConnectEnabled { get; }
    public string[] DNSAddrs =>
        [.. options.DnsEndPoints.SelectMany(address => new[] { $"tcp://{address}", $"udp://{address}" })];
    public bool DNSEnableTruncate => options.DnsMarksTruncation;
    public bool DNSOnlyPassing => options.DnsOnlyPassing;
    public string DNSDomain => options.Domain + ".";
    public int DNSPort => options.DnsEndPoints is [var first, ..] ? first.Port : DisabledPort;
    public string DNSNodeTTL => GoSyntax.FormatDuration(options.NodeTtl);
    public string[] DNSRecursors => [.. options.Recursors.Select(server => $"{server}")];
    public Dictionary<string, string> DNSServiceTTL =>
        options.ServiceTtl > TimeSpan.Zero ? new() { ["*"] = GoSyntax.FormatDuration(options.ServiceTtl) } : [];
    public long KVMaxValueSize => options.MaxRequestBytes;
    public string SessionTTLMin => GoSyntax.FormatDuration(minSessionTtl);
    public long TxnMaxReqLen => options.MaxRequestBytes;
    public int GRPCPort { get; } = DisabledPort;
    public int GRPCTLSPort { get; } = DisabledPort;
}

/// <summary>The status of a member, with the numbers of Consul's gossip protocol.</summary>
internal enum GossipStatus
{
    Alive = 1,
    Failed = 4,
}

/// <summary>A member of the cluster. The store has no gossip, so the port and the versions are constants.</summary>
internal sealed record AgentMember(string Name, string Addr, IReadOnlyDictionary<string, string> Tags, long Status)
{
    public long Port { get; } = 8301;
    public long ProtocolMin { get; } = 1;
    public long ProtocolMax { get; } = 5;
    public long ProtocolCur { get; } = 2;
    public long DelegateMin { get; } = 2;
    public long DelegateMax { get; } = 5;
    public long DelegateCur { get; } = 4;
}

/// <summary>The reply of <c>/v1/agent/version</c>.</summary>
internal sealed record AgentVersion(string HumanVersion, string SHA = "", string FIPS = "")
{
    /// <summary>A placeholder. Consul.NET requires a valid date.</summary>
    public DateTime BuildDate { get; } = DateTime.UnixEpoch;
}

/// <summary>An empty set of metrics. The store serves its own at <c>/metrics</c>.</summary>
internal sealed record AgentMetrics(string Timestamp)
{
    public string[] Gauges { get; } = [];
    public string[] Points { get; } = [];
    public string[] Counters { get; } = [];
    public string[] Samples { get; } = [];
}
