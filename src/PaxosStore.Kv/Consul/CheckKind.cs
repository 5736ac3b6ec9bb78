using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>How a check gets its status. Records store the lowercase name, so never rename a member.</summary>
public enum CheckKind
{
    /// <summary>An external monitor writes the status to the catalog. It is stored as an empty name.</summary>
    None,

    /// <summary>The client reports the status before a timer expires.</summary>
    Ttl,

    /// <summary>An HTTP request.</summary>
    Http,

    /// <summary>A TCP connection.</summary>
    Tcp,

    /// <summary>A UDP datagram.</summary>
    Udp,

    /// <summary>An HTTP/2 ping.</summary>
    H2ping,

    /// <summary>A call of the gRPC health service.</summary>
    Grpc,

    /// <summary>The status of another service or node.</summary>
    Alias,

    /// <summary>Always critical, while a node or service is in maintenance mode.</summary>
    Maintenance,

    /// <summary>A program that the node's agent runs. Only the agent's files name the program.</summary>
    Script,
}

/// <summary>Converts a <see cref="CheckKind"/> to and from its stored name.</summary>
internal static class CheckKindNames
{
    private static readonly string[] Names =
    [
        "",
        .. Enum.GetNames<CheckKind>().Skip(1).Select(name => name.ToLowerInvariant()),
    ];

    public static string Format(CheckKind kind) => Names[(int)kind];

    public static CheckKind Parse(string name)
    {
        var index = Array.IndexOf(Names, name);
        return index >= 0 ? (CheckKind)index : throw ByteReader.Malformed("check kind is unknown");
    }
}
