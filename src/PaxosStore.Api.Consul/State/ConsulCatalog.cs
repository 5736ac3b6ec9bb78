using System.Net;
using System.Net.Sockets;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.State;

/// <summary>
/// The catalog as one caller sees it: the stored records, the entries of the servers, and the <c>serfHealth</c> checks.
/// Lists omit what the caller may not read.
/// </summary>
internal sealed class ConsulCatalog(
    CallerView state,
    IEnumerable<MemberInfo> members,
    string datacenter,
    CatalogIndex? index = null
)
{
    // Fewer instances are read sooner than their nodes are found in the index.
    private const int MinIndexedInstances = 64;

    // A member that has never started has no name yet.
    private readonly Dictionary<string, ServerEntries> _servers = members
        .Where(member => member.Name.Length > 0)
        .DistinctBy(member => member.Name, StringComparer.OrdinalIgnoreCase)
        .ToDictionary(member => member.Name, member => new ServerEntries(member), StringComparer.OrdinalIgnoreCase);

    /// <summary>The stored records, without access control.</summary>
    internal CatalogView Records { get; } = new(state.View, index);

    internal bool CanListAllQueries => state.IsUnrestricted || state.CanReadSecrets();

    internal long Revision => state.View.Revision;

    internal IReadOnlyDictionary<string, ServerEntries> Servers => _servers;

    internal IEnumerable<Recorded<CatalogNode>> Nodes
    {
        get
        {
            var unstored = _servers
                .Where(server => Records.Node(server.Key) is null)
                .Select(server => server.Value.Node);
            return Records
                .NodesWhere(node => CanRead(AclResource.Node, node.Name))
                .Select(WithServerData)
                .Concat(unstored.Where(node => CanRead(AclResource.Node, node.Record.Name)))
                .OrderByName(node => node.Record.Name);
        }
    }

    /// <inheritdoc cref="CatalogView.SampleServices"/>
    internal IEnumerable<Recorded<CatalogService>> SampledServices =>
        Records.SampleServices().Concat(ServerServices).Where(service => CanRead(service.Record));

    private IEnumerable<Recorded<CatalogService>> ServerServices =>
        _servers
            .Where(server => Records.Service(server.Key, ServerEntries.ServiceName) is null)
            .Select(server => server.Value.Service);

    /// <summary>Returns the same catalog as another ACL token sees it.</summary>
    /// <exception cref="KvException">The token has been deleted or has expired.</exception>
    internal ConsulCatalog ForToken(string digest, DateTimeOffset now, TimeSpan logTime)
    {
        if (state.View.Auth.IsOpen(ClientApi.Consul))
        {
            return this;
        }

        if (
            Records.TokenWithDigest(digest)?.Record is not { } token
            || token.HasExpired(now.ToUnixTimeMilliseconds())
            || Records.IsOverdue(token, logTime)
        )
        {
            throw new KvException(KvErrorCode.AuthFailed);
        }

        var caller = Kv.TokenSecrets.GetCaller(state.View, token.User);
        return new ConsulCatalog(new CallerView(state.View, caller), members, datacenter, index);
    }

    /// <summary>Returns whether the caller may see a secret that a prepared query holds.</summary>
    internal bool CanReadSecret(string secret) => state.CanReadSecretOf(Records.TokenOf(secret)?.Record);

    internal bool CanRead(AclResource resource, string name) =>
        state.IsUnrestricted || state.Check(AclRule.KeyOf(resource, name)) == KvErrorCode.None;

    internal bool CanRead(CatalogService service) => CanRead(AclResource.Service, service.Name);

    internal bool CanRead(CatalogCheck check) =>
        check.ServiceId.Length > 0
            ? CanRead(AclResource.Service, check.ServiceName)
            : CanRead(AclResource.Node, check.Node);

    /// <exception cref="KvException">The caller lacks the permission.</exception>
    internal void Demand(AclResource resource, string name = "", Access access = Access.Read) =>
        Authenticator.ThrowIfError(state.View.Auth.Check(state.Caller, access, AclRule.KeyOf(resource, name)));

    /// <summary>Returns null if the node does not exist or the caller may not read it.</summary>
    internal Recorded<CatalogNode>? FindNode(string name) => CanRead(AclResource.Node, name) ? FindAnyNode(name) : null;

    /// <summary>Finds a node without access control.</summary>
    internal Recorded<CatalogNode>? FindAnyNode(string name) =>
        Records.Node(name) is { } node ? WithServerData(node) : _servers.GetValueOrDefault(name)?.Node;

    /// <summary>Whether the node would run an agent in Consul: it is a server's, or was created for a client.</summary>
    internal bool IsAgentNode(CatalogNode node) => node.IsImplied || _servers.ContainsKey(node.Name);

    internal IEnumerable<Recorded<CatalogService>> ServicesOf(string node)
    {
        var services = Records.ServicesWhere(node, CanRead);
        if (_servers.ContainsKey(node))
        {
            var own = ServerServices.Where(service => ConsulNames.AreEqual(service.Record.Node, node));
            services = services.Concat(own).OrderByName(service => service.Record.Id);
        }

        return services.Where(service => CanRead(service.Record));
    }

    /// <summary>
    /// Like <see cref="CatalogView.ScanServices"/>. With a pair, it may leave out the nodes whose metadata lacks it.
    /// </summary>
    internal IEnumerable<Recorded<CatalogService>> ScanServices((string Key, string Value)? nodeMeta)
    {
        var stored = nodeMeta is { } pair
            ? FindCandidates(pair, max: int.MaxValue - 1)!.SelectMany(Records.ScanServices)
            : Records.ScanServices();
        return stored.Concat(ServerServices).Where(service => CanRead(service.Record));
    }

    /// <summary>Returns the nodes whose metadata has a pair, or all for null.</summary>
    internal IEnumerable<Recorded<CatalogNode>> NodesWithMeta((string Key, string Value)? meta) =>
        meta is var (key, value)
            ? FindNodes(Records.NodesWithMeta(key, value).Select(node => node.Record.Name))
                .Where(node => node.Record.Meta.GetValueOrDefault(key) == value)
            : Nodes;

    /// <summary>Returns the nodes at an address. The index has texts, and an IPv6 address has many of those.</summary>
    internal IEnumerable<Recorded<CatalogNode>> NodesAt(IPAddress address)
    {
        var candidates =
            address.AddressFamily == AddressFamily.InterNetwork
                ? FindNodes(Records.NodesAt(address.ToString()).Select(node => node.Record.Name))
                : Nodes;
        return candidates.Where(node => address.Equals(GoSyntax.ParseIP(node.Record.Address)));
    }

    /// <summary>Returns the nodes that may have a check with a status. Nearly all have one that passes.</summary>
    internal IEnumerable<Recorded<CatalogNode>> NodesWithStatus(CheckStatus status) =>
        FindNodes(Records.ChecksWithStatus(status).Select(check => check.Record.Node));

    /// <summary>
    /// Returns the instances of a service, or those with a tag, ordered by node. With a pair, it may leave out the
    /// nodes whose metadata lacks it.
    /// </summary>
    internal IEnumerable<Recorded<CatalogService>> InstancesOf(
        string service,
        string? tag = null,
        (string Key, string Value)? nodeMeta = null
    )
    {
        if (!CanRead(AclResource.Service, service))
        {
            return [];
        }

        var instances = tag is null ? FindInstances(service, nodeMeta) : Records.InstancesWithTag(service, tag);
        if (tag is null && ConsulNames.AreEqual(service, ServerEntries.ServiceName))
        {
            instances = instances.Concat(ServerServices).OrderByName(instance => instance.Record.Node);
        }

        return instances.Where(instance => CanRead(AclResource.Node, instance.Record.Node));
    }

    /// <summary>Returns the instances of a service, each with the checks of its node followed by its own.</summary>
    internal IEnumerable<ServiceEntry> HealthOf(
        string service,
        string? tag = null,
        (string Key, string Value)? nodeMeta = null
    )
    {
        foreach (
            var instances in InstancesOf(service, tag, nodeMeta)
                .GroupBy(instance => instance.Record.Node, StringComparer.OrdinalIgnoreCase)
        )
        {
            var node = FindAnyNode(instances.Key)!;
            var nodeInfo = Describe(node);
            var nodeChecks = WithSerfHealth(node, Records.ChecksOf(instances.Key, "")).Select(Describe).ToList();
            foreach (var instance in instances)
            {
                var checks = DescribeChecks(instance.Record);
                yield return new ServiceEntry(nodeInfo, NodeService.From(instance), [.. nodeChecks, .. checks]);
            }
        }
    }

    /// <summary>Returns the checks of an instance, without those of its node.</summary>
    internal IEnumerable<HealthCheck> DescribeChecks(CatalogService instance) =>
        ChecksOf(instance).Select(check => HealthCheck.From(check, instance.Tags));

    /// <summary>Returns the checks of a node and of its services.</summary>
    internal IEnumerable<Recorded<CatalogCheck>> ChecksOf(Recorded<CatalogNode> node) =>
        WithSerfHealth(
            node,
            Records
                .ChecksWhere(node.Record.Name, CanRead)
                .Concat(ServerChecks(node.Record.Name).Where(check => CanRead(check.Record)))
        );

    internal NodeInfo Describe(Recorded<CatalogNode> node) => NodeInfo.From(node, datacenter);

    internal ServiceInstance Describe(Recorded<CatalogService> service) =>
        new(Describe(FindAnyNode(service.Record.Node)!), NodeService.From(service));

    internal HealthCheck Describe(Recorded<CatalogCheck> check)
    {
        var service =
            check.Record.ServiceId.Length > 0 ? Records.Service(check.Record.Node, check.Record.ServiceId) : null;
        var described = HealthCheck.From(check, service?.Record.Tags ?? []);
        return MemberLease.Is(check.Record) ? described with { Type = "" } : described;
    }

    /// <summary>Starts from the nodes with the pair if they are few beside the instances.</summary>
    private IEnumerable<Recorded<CatalogService>> FindInstances(string service, (string Key, string Value)? nodeMeta) =>
        nodeMeta is { } pair
        && Records.CountInstances(service) is >= MinIndexedInstances and var count
        && FindCandidates(pair, max: (int)(count / 2)) is { } nodes
            ? nodes.SelectMany(node => Records.InstancesOn(node, service))
            : Records.Instances(service);

    /// <summary>
    /// Returns the names of the nodes that may have a pair, in order, or null if there are more than
    /// <paramref name="max"/>. No index has the metadata of the servers.
    /// </summary>
    private IEnumerable<string>? FindCandidates((string Key, string Value) pair, int max)
    {
        string[] names = [.. Records.NodesWithMeta(pair.Key, pair.Value).Take(max + 1).Select(n => n.Record.Name)];
        return names.Length > max
            ? null
            : names.Concat(_servers.Keys).DistinctBy(CatalogView.Fold).OrderByName(name => name);
    }

    /// <summary>Returns some stored nodes and those of the servers, whose entries no index has.</summary>
    private IEnumerable<Recorded<CatalogNode>> FindNodes(IEnumerable<string> names) =>
        names
            .Concat(_servers.Keys)
            .DistinctBy(CatalogView.Fold)
            .Select(FindNode)
            .OfType<Recorded<CatalogNode>>()
            .OrderByName(node => node.Record.Name);

    private IEnumerable<Recorded<CatalogCheck>> ChecksOf(CatalogService service)
    {
        var checks = Records.ChecksOf(service.Node, service.Id);
        return service.Id == ServerEntries.ServiceName ? checks.Concat(ServerChecks(service.Node)) : checks;
    }

    private Recorded<CatalogCheck>[] ServerChecks(string node) =>
        _servers.GetValueOrDefault(node) is { IsUnreachable: true } server ? [server.FailedCheck] : [];

    private IEnumerable<Recorded<CatalogCheck>> WithSerfHealth(
        Recorded<CatalogNode> node,
        IEnumerable<Recorded<CatalogCheck>> checks
    )
    {
        if (!IsAgentNode(node.Record) || Records.Check(node.Record.Name, CatalogCheck.NodeAlive) is not null)
        {
            return checks;
        }

        var alive = new CatalogCheck(node.Record.Name, CatalogCheck.NodeAlive, "Serf Health Status")
        {
            Status = CheckStatus.Passing,
            Output = "Agent alive and reachable",
        };
        return checks
            .Append(new(alive, node.CreateRevision, node.CreateRevision))
            .OrderByName(check => check.Record.Id);
    }

    /// <summary>Replaces the stored record of a server's node with data from the cluster membership.</summary>
    private Recorded<CatalogNode> WithServerData(Recorded<CatalogNode> node) =>
        _servers.TryGetValue(node.Record.Name, out var server) ? node with { Record = server.Node.Record } : node;
}
