using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Catalog;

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

    /// <summary>Writes the letter of its table, then its fields.</summary>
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
/// <param name="Name">Its name; unique without regard to case.</param>
/// <param name="Id">A UUID, or empty.</param>
/// <param name="Address">Where it is reached.</param>
/// <param name="TaggedAddresses">Other addresses, by purpose.</param>
/// <param name="Meta">Whatever its operators note.</param>
/// <param name="IsImplied">
/// The store made it for a client's address: it goes with the last service, check and session on it.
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
    internal override string NodeName => Name;

    internal static CatalogNode Read(ref ByteReader reader) =>
        new(reader.Text(), reader.Text(), reader.Text(), reader.NamedTexts(), reader.NamedTexts(), reader.Flag());

    internal override void Write(ByteWriter writer) =>
        writer.Text(Name).Text(Id).Text(Address).Texts(TaggedAddresses).Texts(Meta).Flag(IsImplied);
}

/// <summary>An instance of a service.</summary>
/// <param name="Node">The node it runs on.</param>
/// <param name="Id">Unique on that node without regard to case.</param>
/// <param name="Name">Name of the service.</param>
/// <param name="Tags">In the order in which they were given.</param>
/// <param name="Address">Its own address; empty for that of the node.</param>
/// <param name="Port">Its port, or 0.</param>
/// <param name="TaggedAddresses">Other addresses by purpose, each as <c>port address</c>.</param>
/// <param name="Meta">Whatever its owners note.</param>
/// <param name="PassingWeight">Share of the load while it is healthy.</param>
/// <param name="WarningWeight">Share of the load while a check warns.</param>
/// <param name="EnableTagOverride">Others than its owner may change the tags.</param>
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
    internal override string NodeName => Node;

    internal static CatalogService Read(ref ByteReader reader) =>
        new(
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Texts(),
            reader.Text(),
            reader.Signed(),
            reader.NamedTexts(),
            reader.NamedTexts(),
            reader.Signed(),
            reader.Signed(),
            reader.Flag()
        );

    internal override void Write(ByteWriter writer) =>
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
            .Flag(EnableTagOverride);
}

/// <summary>What a check says, best first.</summary>
public enum CheckStatus : byte
{
    /// <summary>All is well.</summary>
    Passing = 0,

    /// <summary>The service works, but not as it should.</summary>
    Warning = 1,

    /// <summary>The service is not to be used.</summary>
    Critical = 2,
}

/// <summary>A health check of a node or of one service on it.</summary>
/// <param name="Node">The node.</param>
/// <param name="Id">Unique on that node without regard to case.</param>
/// <param name="Name">Its name.</param>
/// <param name="ServiceId">The service it is about; empty for the node itself.</param>
/// <param name="ServiceName">Name of that service.</param>
/// <param name="Status">What it says.</param>
/// <param name="Notes">A note for people.</param>
/// <param name="Output">What the last probe said.</param>
/// <param name="Kind"><c>http</c>, <c>tcp</c>, <c>ttl</c>, … or empty for one that nobody runs.</param>
/// <param name="Definition">How servers run it, as JSON; the state machine does not look into it.</param>
/// <param name="Ttl">It turns critical when its client is silent for longer; zero for never.</param>
/// <param name="DeregisterAfter">Its service is removed when it was critical for so long; zero for never.</param>
public sealed record CatalogCheck(
    string Node,
    string Id,
    string Name,
    string ServiceId,
    string ServiceName,
    CheckStatus Status,
    string Notes,
    string Output,
    string Kind,
    string Definition,
    TimeSpan Ttl,
    TimeSpan DeregisterAfter
) : CatalogItem
{
    /// <summary>
    /// The check that every node has without a record. It always passes: there is no agent on the node that could die.
    /// </summary>
    public const string NodeAlive = "serfHealth";

    /// <summary>The check that a node has while it is in maintenance.</summary>
    public const string NodeMaintenance = "_node_maintenance";

    internal override string NodeName => Node;

    internal static CatalogCheck Read(ref ByteReader reader) =>
        new(
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Enum<CheckStatus>(),
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Text(),
            new TimeSpan(reader.Signed()),
            new TimeSpan(reader.Signed())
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
            .Text(Kind)
            .Text(Definition)
            .Signed(Ttl.Ticks)
            .Signed(DeregisterAfter.Ticks);
}

/// <summary>A session: a lease that holds locks on keys and ends with the checks it is bound to.</summary>
/// <param name="Id">Id of its lease.</param>
/// <param name="Name">Its name, or empty.</param>
/// <param name="Node">The node of its client.</param>
/// <param name="LockDelay">How long nobody gets a lock that it held when it ended.</param>
/// <param name="DeletesKeys">Keys that it has locked are deleted with it; else they are only released.</param>
/// <param name="Ttl">As its client wrote it; empty for none.</param>
/// <param name="Lifetime">How long it lasts without being renewed; zero for ever.</param>
/// <param name="NodeChecks">Checks of the node that end it when they turn critical.</param>
/// <param name="ServiceChecks">Checks of services on the node that do so too.</param>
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
    internal static CatalogSession Read(ref ByteReader reader) =>
        new(
            reader.Signed(),
            reader.Text(),
            reader.Text(),
            new TimeSpan(reader.Signed()),
            reader.Flag(),
            reader.Text(),
            new TimeSpan(reader.Signed()),
            reader.Texts(),
            reader.Texts()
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

/// <summary>Something that a client has told everybody.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Payload">What its client sends with it.</param>
/// <param name="NodeFilter">A pattern of the nodes that it concerns; empty for all.</param>
/// <param name="ServiceFilter">The same for services.</param>
/// <param name="TagFilter">The same for tags of those services.</param>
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
