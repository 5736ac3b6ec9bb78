using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.State;

/// <summary>The catalog entries of a server. They derive from the membership and are not stored.</summary>
internal sealed class ServerEntries(MemberInfo member)
{
    internal const string ServiceName = "consul";
    internal const int Port = 8300;

    internal bool IsUnreachable => member.IsUnreachable;

    internal Recorded<CatalogNode> Node => field ??= Unversioned(CreateNode());

    internal Recorded<CatalogService> Service =>
        Unversioned(
            new NodeService
            {
                Service = ServiceName,
                Port = Port,
                Meta = StringMaps.Empty.Add("version", ConsulApi.Version),
            }.ToRecord(member.Name)
        );

    /// <summary>
    /// The check that an unreachable server has. It belongs to the service <c>consul</c>, because a failed node check
    /// would also hide the other services on that host.
    /// </summary>
    internal Recorded<CatalogCheck> FailedCheck =>
        Unversioned(
            new CatalogCheck(member.Name, "serverHealth", "Server Health Status")
            {
                ServiceId = ServiceName,
                ServiceName = ServiceName,
                Status = CheckStatus.Critical,
                Output = "Server not live or unreachable",
            }
        );

    private CatalogNode CreateNode()
    {
        var peerUrl = member.PeerUrls[0];
        var address = Uri.TryCreate(peerUrl, UriKind.Absolute, out var url) ? url.Host.Trim('[', ']') : peerUrl;
        string[] tags = ["lan", "wan", .. ServiceAddress.DefaultTags(address)];
        return new CatalogNode(
            Name: member.Name,
            Id: ConsulIds.FormatServer(member.Id),
            Address: address,
            TaggedAddresses: StringMaps.ToStored(tags.ToDictionary(tag => tag, _ => address)),
            Meta: StringMaps.Empty.Add("consul-network-segment", ""),
            IsImplied: false
        );
    }

    private static Recorded<T> Unversioned<T>(T record) => new(record, CreateRevision: 1, ModRevision: 1);
}
