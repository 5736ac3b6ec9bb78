using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>The kinds of <see cref="AclGrant"/>.</summary>
public enum AclGrantKind : byte
{
    /// <summary>Grants what an <see cref="AclRole"/> grants. Roles do not nest.</summary>
    Role = 0,

    /// <summary>Allows registering one service and discovering all others.</summary>
    ServiceIdentity = 1,

    /// <summary>Allows writing one node and reading all services.</summary>
    NodeIdentity = 2,
}

/// <summary>A source of permissions other than a policy.</summary>
/// <param name="Kind">The kind of source.</param>
/// <param name="Name">The ID of the role, or the name of the service or node.</param>
/// <param name="Datacenter">The datacenter that an identity names, or nothing for all.</param>
/// <param name="IsElsewhere">Whether that is another datacenter, so that the identity grants nothing.</param>
public readonly record struct AclGrant(AclGrantKind Kind, string Name, string Datacenter = "", bool IsElsewhere = false)
{
    /// <summary>The rules that Consul derives from an identity.</summary>
    public IEnumerable<AclRule> Rules => IsElsewhere ? [] : WriteRules.Concat(ReadRules);

    /// <summary>The exact rules that depend on the identity's name.</summary>
    internal AclRule[] WriteRules =>
        Kind switch
        {
            _ when Name.Length == 0 => [],
            AclGrantKind.ServiceIdentity =>
            [
                WriteOne(AclResource.Service, Name),
                WriteOne(AclResource.Service, Name + "-sidecar-proxy"),
            ],
            AclGrantKind.NodeIdentity => [WriteOne(AclResource.Node, Name)],
            _ => [],
        };

    private AclRule[] ReadRules =>
        Kind switch
        {
            AclGrantKind.ServiceIdentity => [ReadAll(AclResource.Service), ReadAll(AclResource.Node)],
            AclGrantKind.NodeIdentity => [ReadAll(AclResource.Service)],
            _ => [],
        };

    internal static AclGrant Read(ref ByteReader reader) =>
        new(reader.Enum<AclGrantKind>(), reader.Text(), reader.Text(), reader.Flag());

    internal static void Write(ByteWriter writer, AclGrant grant) =>
        writer.Byte((byte)grant.Kind).Text(grant.Name).Text(grant.Datacenter).Flag(grant.IsElsewhere);

    private static AclRule WriteOne(AclResource resource, string name) =>
        new(resource, name, IsPrefix: false, Access.ReadWrite);

    private static AclRule ReadAll(AclResource resource) => new(resource, "", IsPrefix: true, Access.Read);
}
