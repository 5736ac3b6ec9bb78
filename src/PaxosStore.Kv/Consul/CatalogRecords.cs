using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Consul;

/// <summary>A node, a service or a check.</summary>
public abstract record CatalogItem
{
    internal abstract string NodeName { get; }

    internal static CatalogItem ReadAny(ref ByteReader reader) =>
        reader.Byte() switch
        {
            CatalogKeys.Nodes => CatalogNode.Read(ref reader),
            CatalogKeys.Services => CatalogService.Read(ref reader),
            CatalogKeys.Checks => CatalogCheck.Read(ref reader),
            _ => throw ByteReader.Malformed("record is unknown"),
        };

    /// <summary>Writes the table prefix, then the fields.</summary>
    internal void WriteAny(ByteWriter writer) =>
        Write(
            writer.Byte(
                this switch
                {
                    CatalogNode => CatalogKeys.Nodes,
                    CatalogService => CatalogKeys.Services,
                    _ => CatalogKeys.Checks,
                }
            )
        );

    internal abstract void Write(ByteWriter writer);
}

/// <summary>A host that services run on.</summary>
/// <param name="Name">A unique, case-insensitive name.</param>
/// <param name="Id">A UUID, or empty.</param>
/// <param name="Address">The network address.</param>
/// <param name="TaggedAddresses">Additional addresses, by tag.</param>
/// <param name="Meta">User-defined metadata.</param>
/// <param name="IsImplied">
/// Whether the node was created automatically for a client address. Such a node is removed with its last service, check
/// or session.
/// </param>
public sealed record CatalogNode(
    string Name,
    string Id,
    string Address,
    Texts TaggedAddresses,
    Texts Meta,
    bool IsImplied
) : CatalogItem
{
    /// <summary>Gets the region and the zone, if the client has named them.</summary>
    public Texts Locality { get; init; } = Texts.Empty;

    internal override string NodeName => Name;

    internal byte[][] IndexKeys =>
        Id.Length == 0
            ? [CatalogKeys.Of(CatalogKeys.Addresses, Address, Name)]
            : [CatalogKeys.Of(CatalogKeys.Addresses, Address, Name), CatalogKeys.Of(CatalogKeys.NodeIds, Id, Name)];

    internal static CatalogNode Read(ref ByteReader reader) =>
        new(
            Name: reader.Text(),
            Id: reader.Text(),
            Address: reader.Text(),
            TaggedAddresses: reader.NamedTexts(),
            Meta: reader.NamedTexts(),
            IsImplied: reader.Flag()
        )
        {
            Locality = reader.NamedTexts(),
        };

    internal override void Write(ByteWriter writer) =>
        writer.Text(Name).Text(Id).Text(Address).Texts(TaggedAddresses).Texts(Meta).Flag(IsImplied).Texts(Locality);
}

/// <summary>An instance of a service.</summary>
/// <param name="Node">The node it runs on.</param>
/// <param name="Id">A case-insensitive ID that is unique on the node.</param>
/// <param name="Name">Name of the service.</param>
/// <param name="Tags">The tags, in their original order.</param>
/// <param name="Address">The service address, or empty to use the node's address.</param>
/// <param name="Port">The port, or 0.</param>
/// <param name="TaggedAddresses">Additional addresses by tag, each formatted as <c>port address</c>.</param>
/// <param name="Meta">User-defined metadata.</param>
/// <param name="PassingWeight">The load-balancing weight while all checks pass.</param>
/// <param name="WarningWeight">The load-balancing weight while a check has the warning status.</param>
/// <param name="EnableTagOverride">Whether external clients may change the tags.</param>
public sealed record CatalogService(
    string Node,
    string Id,
    string Name,
    ImmutableArray<string> Tags,
    string Address,
    long Port,
    Texts TaggedAddresses,
    Texts Meta,
    long PassingWeight,
    long WarningWeight,
    bool EnableTagOverride
) : CatalogItem
{
    /// <summary>Gets the region and the zone, if the client has named them.</summary>
    public Texts Locality { get; init; } = Texts.Empty;

    /// <summary>Gets the named ports, if the client has listed any. <see cref="Port"/> is the default one.</summary>
    public ImmutableArray<NamedPort> Ports { get; init; } = [];

    internal override string NodeName => Node;

    internal static CatalogService Read(ref ByteReader reader)
    {
        var service = new CatalogService(
            Node: reader.Text(),
            Id: reader.Text(),
            Name: reader.Text(),
            Tags: reader.Texts(),
            Address: reader.Text(),
            Port: reader.Signed(),
            TaggedAddresses: reader.NamedTexts(),
            Meta: reader.NamedTexts(),
            PassingWeight: reader.Signed(),
            WarningWeight: reader.Signed(),
            EnableTagOverride: false
        );
        var flags = reader.Flags(2);
        return service with
        {
            EnableTagOverride = (flags & 1) != 0,
            Locality = reader.NamedTexts(),
            Ports = (flags & 2) != 0 ? ReadPorts(ref reader) : [],
        };
    }

    internal override void Write(ByteWriter writer)
    {
        writer
            .Text(Node)
            .Text(Id)
            .Text(Name)
            .Texts(Tags)
            .Text(Address)
            .Signed(Port)
            .Texts(TaggedAddresses)
            .Texts(Meta)
            .Signed(PassingWeight)
            .Signed(WarningWeight)
            .Flags(EnableTagOverride, !Ports.IsEmpty)
            .Texts(Locality);
        if (!Ports.IsEmpty)
        {
            writer.List(Ports, static (writer, port) => writer.Text(port.Name).Signed(port.Port));
        }
    }

    /// <summary>
    /// Rejects an empty list. A service without ports omits the list, and each record has only one valid encoding.
    /// </summary>
    private static ImmutableArray<NamedPort> ReadPorts(ref ByteReader reader)
    {
        var ports = reader.List(static (ref reader) => new NamedPort(reader.Text(), reader.Signed()));
        return ports.IsEmpty ? throw ByteReader.Malformed("list of ports is empty") : ports;
    }
}

/// <summary>One of several ports of a service.</summary>
/// <param name="Name">The name, by which DNS finds the port.</param>
/// <param name="Port">The number.</param>
public sealed record NamedPort(string Name, long Port);

/// <summary>The status of a health check, ordered from best to worst.</summary>
public enum CheckStatus : byte
{
    /// <summary>The target is healthy.</summary>
    Passing = 0,

    /// <summary>The target is degraded.</summary>
    Warning = 1,

    /// <summary>The target is unhealthy and should not be used.</summary>
    Critical = 2,
}

/// <summary>A health check of a node or of one service on it.</summary>
/// <param name="Node">The node.</param>
/// <param name="Id">A case-insensitive ID that is unique on the node.</param>
/// <param name="Name">The name.</param>
/// <param name="ServiceId">The ID of the checked service, or empty for a node check.</param>
/// <param name="ServiceName">Name of that service.</param>
/// <param name="Status">The current status.</param>
/// <param name="Notes">Human-readable notes.</param>
/// <param name="Output">The output of the last probe.</param>
/// <param name="Kind">How the check gets its status.</param>
/// <param name="Definition">The probe definition as JSON. It is opaque to the state machine.</param>
/// <param name="Ttl">The time without updates after which the check becomes critical, or zero to disable.</param>
/// <param name="DeregisterAfter">
/// The time in critical status after which the service is deregistered, or zero to disable. An agent's lease
/// deregisters its node.
/// </param>
public sealed record CatalogCheck(
    string Node,
    string Id,
    string Name,
    string ServiceId = "",
    string ServiceName = "",
    CheckStatus Status = CheckStatus.Critical,
    string Notes = "",
    string Output = "",
    CheckKind Kind = CheckKind.None,
    string Definition = "",
    TimeSpan Ttl = default,
    TimeSpan DeregisterAfter = default
) : CatalogItem
{
    /// <summary>The ID of the implicit check of every node. It is stored only if the node runs an agent.</summary>
    public const string NodeAlive = "serfHealth";

    /// <summary>The ID of the check that marks a node as in maintenance.</summary>
    public const string NodeMaintenance = "_node_maintenance";

    internal override string NodeName => Node;

    /// <summary>Returns the output of a check whose TTL has run out.</summary>
    /// <param name="lastOutput">The output until then.</param>
    public static string DescribeExpiry(string lastOutput) =>
        string.IsNullOrEmpty(lastOutput)
            ? "TTL expired"
            : $"TTL expired (last output before timeout follows): {lastOutput}";

    /// <summary>Returns whether the check is the lease of its node's agent. Only that has a TTL and no kind.</summary>
    public bool IsAgentLease() => this is { Id: NodeAlive, ServiceId: "", Kind: CheckKind.None, Ttl.Ticks: > 0 };

    internal static CatalogCheck Read(ref ByteReader reader) =>
        new(
            Node: reader.Text(),
            Id: reader.Text(),
            Name: reader.Text(),
            ServiceId: reader.Text(),
            ServiceName: reader.Text(),
            Status: reader.Enum<CheckStatus>(),
            Notes: reader.Text(),
            Output: reader.Text(),
            Kind: CheckKindNames.Parse(reader.Text()),
            Definition: reader.Text(),
            Ttl: new TimeSpan(reader.Signed()),
            DeregisterAfter: new TimeSpan(reader.Signed())
        );

    internal override void Write(ByteWriter writer) =>
        writer
            .Text(Node)
            .Text(Id)
            .Text(Name)
            .Text(ServiceId)
            .Text(ServiceName)
            .Byte((byte)Status)
            .Text(Notes)
            .Text(Output)
            .Text(CheckKindNames.Format(Kind))
            .Text(Definition)
            .Signed(Ttl.Ticks)
            .Signed(DeregisterAfter.Ticks);
}

/// <summary>A Consul session: a lease that can lock keys and is invalidated when one of its checks fails.</summary>
/// <param name="Id">ID of its lease.</param>
/// <param name="Name">The name, or empty.</param>
/// <param name="Node">The node of its client.</param>
/// <param name="LockDelay">How long the session's locks stay unavailable after its end, up to a minute.</param>
/// <param name="DeletesKeys">Whether invalidation deletes the locked keys instead of releasing them.</param>
/// <param name="Ttl">The TTL as the client specified it, or empty.</param>
/// <param name="Lifetime">The time without renewal after which the session expires, or zero for no expiry.</param>
/// <param name="NodeChecks">The node checks that invalidate the session when they become critical.</param>
/// <param name="ServiceChecks">The service checks that invalidate the session when they become critical.</param>
public sealed record CatalogSession(
    long Id,
    string Name,
    string Node,
    TimeSpan LockDelay,
    bool DeletesKeys,
    string Ttl,
    TimeSpan Lifetime,
    ImmutableArray<string> NodeChecks,
    ImmutableArray<string> ServiceChecks
)
{
    /// <summary>The index keys that bind the session to its node and to each of its checks.</summary>
    internal IEnumerable<byte[]> Bindings =>
        DistinctChecks().Union([""]).Select(check => CatalogKeys.Binding(Node, check, Id));

    /// <summary>Returns the ID of each node check and service check once. IDs are case-insensitive.</summary>
    public IEnumerable<string> DistinctChecks() => NodeChecks.Concat(ServiceChecks).DistinctBy(CatalogKeys.Fold);

    internal static CatalogSession Read(ref ByteReader reader) =>
        new(
            Id: reader.Signed(),
            Name: reader.Text(),
            Node: reader.Text(),
            LockDelay: new TimeSpan(reader.Signed()),
            DeletesKeys: reader.Flag(),
            Ttl: reader.Text(),
            Lifetime: new TimeSpan(reader.Signed()),
            NodeChecks: reader.Texts(),
            ServiceChecks: reader.Texts()
        );

    internal void Write(ByteWriter writer) =>
        writer
            .Signed(Id)
            .Text(Name)
            .Text(Node)
            .Signed(LockDelay.Ticks)
            .Flag(DeletesKeys)
            .Text(Ttl)
            .Signed(Lifetime.Ticks)
            .Texts(NodeChecks)
            .Texts(ServiceChecks);
}

/// <summary>A Consul user event.</summary>
/// <param name="Name">The name.</param>
/// <param name="Payload">The opaque payload.</param>
/// <param name="NodeFilter">A pattern that selects the target nodes, or empty for all.</param>
/// <param name="ServiceFilter">A pattern that selects the target services.</param>
/// <param name="TagFilter">A pattern that selects the target service tags.</param>
public sealed record CatalogEvent(
    string Name,
    ReadOnlyMemory<byte> Payload,
    string NodeFilter,
    string ServiceFilter,
    string TagFilter
)
{
    internal static CatalogEvent Read(ref ByteReader reader) =>
        new(reader.Text(), reader.Bytes(), reader.Text(), reader.Text(), reader.Text());

    internal void Write(ByteWriter writer) =>
        writer.Text(Name).Bytes(Payload.Span).Text(NodeFilter).Text(ServiceFilter).Text(TagFilter);
}
