using System.Diagnostics.CodeAnalysis;
using Akka.Actor;

namespace PaxosStore.TestKit;

/// <summary>The node of one role. A restart keeps its ports and files, and gives it a new host.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The log holds no resource.")]
public sealed class ApplicationNode
{
    private volatile NodeHost? _host;

    internal ApplicationNode(RoleName role, string directory, Func<int> findFreePort)
    {
        Role = role;
        Directory = directory;
        Port = findFreePort();
        PeerPort = findFreePort();
        ClientPort = findFreePort();
    }

    /// <summary>The node's role.</summary>
    public RoleName Role { get; }

    /// <summary>The port of Akka.Remote on 127.0.0.1.</summary>
    public int Port { get; }

    /// <summary>
    /// A directory for the node's files. It survives restarts, and the end of the scenario deletes it. An embedded
    /// member has its data in the subdirectory <c>member</c>.
    /// </summary>
    public string Directory { get; }

    /// <summary>False before the start, after a crash or a shutdown, and when the node has stopped by itself.</summary>
    public bool IsRunning => _host?.RunningSystem is not null;

    /// <summary>The node's ActorSystem.</summary>
    /// <exception cref="InvalidOperationException">The node does not run.</exception>
    public ActorSystem System => _host?.RunningSystem ?? throw NotRunning();

    /// <summary>The services of the node's host, such as the <c>ActorRegistry</c>.</summary>
    /// <exception cref="InvalidOperationException">The node does not run.</exception>
    public IServiceProvider Services => _host is { RunningSystem: not null } host ? host.Services : throw NotRunning();

    /// <summary>
    /// The store's URL for a client that the application creates itself. With embedded members, it leads to the node's
    /// own member, or else to the first. The conductor can cut this link. The URL changes with each start of the node.
    /// </summary>
    public string StoreEndpoint => _host?.StoreEndpoint ?? throw NotRunning();

    /// <summary>The port on which an embedded member listens for its peers.</summary>
    internal int PeerPort { get; }

    /// <summary>The port on which an embedded member listens for clients.</summary>
    internal int ClientPort { get; }

    internal NodeLog Log { get; } = new();

    /// <summary>The node's latest life; null before the first.</summary>
    internal NodeHost? Host
    {
        get => _host;
        set => _host = value;
    }

    private InvalidOperationException NotRunning() =>
        new($"The node '{Role}' does not run. Check IsRunning, or start it with TestConductor.StartAsync.");
}
