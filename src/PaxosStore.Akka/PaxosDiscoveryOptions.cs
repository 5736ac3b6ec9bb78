namespace PaxosStore.AkkaNet;

/// <summary>Options for <c>WithPaxosDiscovery</c>. Null keeps the value of the HOCON configuration.</summary>
public sealed class PaxosDiscoveryOptions
{
    /// <summary>Whether this node registers itself. The default is true.</summary>
    public bool? Register { get; set; }

    /// <summary>The name to register under. The default is the name that Cluster Bootstrap looks up.</summary>
    public string? ServiceName { get; set; }

    /// <summary>The host to register. The default is that of Akka.Management.</summary>
    public string? HostName { get; set; }

    /// <summary>The port to register. The default is that of Akka.Management.</summary>
    public int? Port { get; set; }

    /// <summary>How long the registration of a crashed node remains. The default is 15 seconds.</summary>
    public TimeSpan? TimeToLive { get; set; }
}
