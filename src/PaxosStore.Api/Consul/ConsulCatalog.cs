using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>
/// The catalog as clients see it: the records of one state, and entries without a record. Each server has a node and an
/// instance of the service <c>consul</c>. Each node has the check <c>serfHealth</c>, which always passes. Lists leave
/// out what the caller may not read.
/// </summary>
internal sealed class ConsulCatalog(CallerView seen, IEnumerable<MemberInfo> members)
{
    internal const string Datacenter = "dc1";

    /// <summary>The version of Consul whose API this is: clients read it.</summary>
    internal const string Version = "1.8.7";

    private const string ServerService = "consul";
    internal const int ServerPort = 8300;
    private static readonly ImmutableSortedDictionary<string, string> NoTexts = ImmutableSortedDictionary.Create<
        string,
        string
    >(StringComparer.Ordinal);

    private readonly CatalogView _records = new(seen.View);

    // By name. A member that has never started has none yet.
    private readonly Dictionary<string, CatalogNode> _servers = members
        .Where(member => member.Name.Length > 0)
        .Select(Server)
        .GroupBy(node => node.Name, StringComparer.OrdinalIgnoreCase)
        .ToDictionary(same => same.Key, same => same.First(), StringComparer.OrdinalIgnoreCase);

    /// <summary>Nodes of the servers.</summary>
    internal IEnumerable<CatalogNode> Servers => _servers.Values;

    /// <summary>All nodes.</summary>
    internal IEnumerable<Recorded<CatalogNode>> Nodes
    {
        get
        {
            var records = _records.Nodes.Select(Known).ToList();
            var unrecorded = _servers
                .Values.Where(server => _records.Node(server.Name) is null)
                .Select(Unrecorded)
                .ToList();
            var all = unrecorded.Count == 0 ? records : Sorted(records.Concat(unrecorded), node => node.Record.Name);
            return all.Where(node => Shows(AclResource.Node, node.Record.Name));
        }
    }

    /// <summary>All services.</summary>
    internal IEnumerable<Recorded<CatalogService>> Services =>
        _records
            .Services.Concat(Instances())
            .Where(Shows)
            .DistinctBy(service => (service.Record.Node, service.Record.Id));

    /// <summary>All checks.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> Checks => Nodes.SelectMany(ChecksOf);

    /// <summary>Whether the caller may read a resource.</summary>
    internal bool Shows(AclResource resource, string name) =>
        !seen.View.Auth.Enabled || seen.Check(AclRule.KeyOf(resource, name)) == KvErrorCode.None;

    /// <exception cref="KvException">The caller lacks the access.</exception>
    internal void Demand(AclResource resource, string name = "", Access access = Access.Read) =>
        GuardedStore.Demand(seen.View.Auth.Check(seen.Caller, access, AclRule.KeyOf(resource, name)));

    /// <summary>A node that the caller may read, or null.</summary>
    internal Recorded<CatalogNode>? Node(string name) => Shows(AclResource.Node, name) ? AnyNode(name) : null;

    /// <summary>A node whatever the caller may read, or null.</summary>
    internal Recorded<CatalogNode>? AnyNode(string name)
    {
        if (_records.Node(name) is { } record)
        {
            return Known(record);
        }

        return _servers.TryGetValue(name, out var server) ? Unrecorded(server) : null;
    }

    /// <summary>Whether the state holds a record of a node.</summary>
    internal bool IsRecorded(CatalogNode node) => _records.Node(node.Name) is not null;

    /// <summary>A service on a node, or null.</summary>
    internal Recorded<CatalogService>? Service(string node, string id) => _records.Service(node, id);

    /// <summary>A check of a node, or null.</summary>
    internal Recorded<CatalogCheck>? Check(string node, string id) => _records.Check(node, id);

    /// <summary>The services of a node that were registered.</summary>
    internal IEnumerable<Recorded<CatalogService>> RegisteredOn(string node) => _records.ServicesOf(node).Where(Shows);

    /// <summary>The checks of a node and its services that were registered.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> RegisteredChecksOf(string node) =>
        _records.ChecksOf(node).Where(Shows);

    /// <summary>Tags of the service that a check is about.</summary>
    internal IEnumerable<string> TagsOf(CatalogCheck check) =>
        check.ServiceId.Length > 0 && Service(check.Node, check.ServiceId) is { } service ? service.Record.Tags : [];

    /// <summary>All services of a node.</summary>
    internal IEnumerable<Recorded<CatalogService>> ServicesOf(string node)
    {
        var records = RegisteredOn(node);
        if (!_servers.TryGetValue(node, out var server) || _records.Service(node, ServerService) is not null)
        {
            return records;
        }

        return Sorted(records.Append(Instance(server)).Where(Shows), service => service.Record.Id);
    }

    /// <summary>The instances of a service, by node.</summary>
    internal IEnumerable<Recorded<CatalogService>> Instances(string service)
    {
        if (!Shows(AclResource.Service, service))
        {
            return [];
        }

        var records = _records.Instances(service).Where(ShowsNode);
        if (!string.Equals(service, ServerService, StringComparison.OrdinalIgnoreCase))
        {
            return records;
        }

        return Sorted(
            records.Concat(Instances().Where(ShowsNode)).DistinctBy(found => (found.Record.Node, found.Record.Id)),
            found => found.Record.Node
        );
    }

    /// <summary>The checks of a node and of its services.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> ChecksOf(Recorded<CatalogNode> node) =>
        WithAlive(node, RegisteredChecksOf(node.Record.Name));

    /// <summary>The checks of a node itself.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> OwnChecksOf(Recorded<CatalogNode> node) =>
        WithAlive(node, _records.ChecksOf(node.Record.Name, ""));

    /// <summary>The checks of a service on a node.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> ChecksOf(CatalogService service) =>
        _records.ChecksOf(service.Node, service.Id);

    /// <summary>The recorded nodes at an address.</summary>
    internal IEnumerable<CatalogNode> NodesAt(string address) =>
        _records.NodesAt(address).OrderBy(node => node.CreateRevision).Select(node => node.Record);

    /// <summary>The worst status of the checks of a service and of its node.</summary>
    internal CheckStatus StatusOf(CatalogService service) => _records.StatusOf(service);

    private bool ShowsNode(Recorded<CatalogService> service) => Shows(AclResource.Node, service.Record.Node);

    private bool Shows(Recorded<CatalogService> service) => Shows(AclResource.Service, service.Record.Name);

    private bool Shows(Recorded<CatalogCheck> check) =>
        check.Record.ServiceId.Length > 0
            ? Shows(AclResource.Service, check.Record.ServiceName)
            : Shows(AclResource.Node, check.Record.Node);

    private IEnumerable<Recorded<CatalogCheck>> WithAlive(
        Recorded<CatalogNode> node,
        IEnumerable<Recorded<CatalogCheck>> records
    )
    {
        if (_records.Check(node.Record.Name, CatalogCheck.NodeAlive) is not null)
        {
            return records;
        }

        var alive = new CatalogCheck(
            node.Record.Name,
            CatalogCheck.NodeAlive,
            "Serf Health Status",
            "",
            "",
            CheckStatus.Passing,
            "",
            "Agent alive and reachable",
            "",
            "",
            TimeSpan.Zero,
            TimeSpan.Zero
        );
        return Sorted(
            records.Append(new Recorded<CatalogCheck>(alive, node.CreateRevision, node.CreateRevision)),
            check => check.Record.Id
        );
    }

    /// <summary>Whether two names are one: they do not differ by case alone.</summary>
    internal static bool IsSame(string name, string other) =>
        string.Equals(name, other, StringComparison.OrdinalIgnoreCase);

    /// <summary>A server's node shows the server's own address, whatever its record says.</summary>
    private Recorded<CatalogNode> Known(Recorded<CatalogNode> record) =>
        _servers.TryGetValue(record.Record.Name, out var server) ? record with { Record = server } : record;

    private IEnumerable<Recorded<CatalogService>> Instances() => _servers.Values.Select(Instance);

    internal static CatalogNode Server(MemberInfo member)
    {
        var address = Uri.TryCreate(member.PeerUrls[0], UriKind.Absolute, out var url)
            ? url.Host.Trim('[', ']')
            : member.PeerUrls[0];
        var addresses = NoTexts.Add("lan", address).Add("wan", address);
        if (IPAddress.TryParse(address, out var ip))
        {
            var family = ip.AddressFamily == AddressFamily.InterNetwork ? "ipv4" : "ipv6";
            addresses = addresses.Add("lan_" + family, address).Add("wan_" + family, address);
        }

        return new CatalogNode(
            member.Name,
            ConsulJson.ServerId(member.Id),
            address,
            addresses,
            NoTexts.Add("consul-network-segment", ""),
            IsImplied: false
        );
    }

    private static Recorded<CatalogService> Instance(CatalogNode server) =>
        new(
            new CatalogService(
                server.Name,
                ServerService,
                ServerService,
                [],
                "",
                ServerPort,
                NoTexts,
                NoTexts.Add("version", Version),
                PassingWeight: 1,
                WarningWeight: 1,
                EnableTagOverride: false
            ),
            CreateRevision: 1,
            ModRevision: 1
        );

    private static Recorded<CatalogNode> Unrecorded(CatalogNode server) =>
        new(server, CreateRevision: 1, ModRevision: 1);

    /// <summary>In the order of the records: without regard to case.</summary>
    private static IEnumerable<Recorded<T>> Sorted<T>(IEnumerable<Recorded<T>> found, Func<Recorded<T>, string> name) =>
        found.OrderBy(item => name(item).ToLowerInvariant(), StringComparer.Ordinal);
}
