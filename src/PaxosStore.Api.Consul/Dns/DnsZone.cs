using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.Queries;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>
/// The records of an existing name. The lists are empty if the name has no records of the requested type.
/// </summary>
internal sealed record ZoneRecords(List<DnsRecordBase> Answers, List<DnsRecordBase> Additional);

/// <summary>Looks up the names of services, nodes and addresses in the catalog. It does not follow aliases.</summary>
/// <param name="catalog">The catalog as the anonymous token sees it, because DNS has no credentials.</param>
/// <param name="options">The domain, the datacenter and the TTLs.</param>
/// <param name="account">The account of the query.</param>
/// <param name="runQuery">Runs a prepared query for the client.</param>
internal sealed class DnsZone(
    ConsulCatalog catalog,
    ConsulOptions options,
    RequestAccount account,
    Func<QueryInfo, QueryResult> runQuery
)
{
    private const int MaxNameServers = 3;

    private readonly DomainName _domain = DomainName.Parse(options.Domain);
    private readonly int _nodeTtl = (int)options.NodeTtl.TotalSeconds;
    private readonly int _serviceTtl = (int)options.ServiceTtl.TotalSeconds;

    /// <summary>Returns whether the catalog can have a record for a name.</summary>
    internal static bool MayAnswer(DomainName name, ConsulOptions options) =>
        name.IsEqualOrSubDomainOf(DomainName.Parse(options.Domain)) || DnsRecords.ParseReverseName(name) is not null;

    internal bool Contains(DomainName name) => name.IsEqualOrSubDomainOf(_domain);

    /// <summary>Returns null if the name does not exist.</summary>
    internal ZoneRecords? Lookup(DnsQuestion question)
    {
        var labels = Array.ConvertAll(question.Name.Labels[..^_domain.LabelCount], label => label.ToLowerInvariant());
        var hasDatacenter = labels is [.., var last] && last == options.Datacenter;
        return (hasDatacenter ? Lookup(question, labels[..^1]) : null) ?? Lookup(question, labels);
    }

    /// <summary>Finds the node, or else the service, that has the address of a reverse lookup.</summary>
    internal PtrRecord? LookupPointer(DomainName name)
    {
        if (DnsRecords.ParseReverseName(name) is not { } address)
        {
            return null;
        }

        // No index has the addresses of services, so they are scanned only if no node has the address.
        return First(catalog.NodesAt(address).Select(node => NameOf(node.Record.Name, "node")))
            ?? First(
                catalog
                    .ScanServices(nodeMeta: null)
                    .Select(service => service.Record)
                    .Where(service => service.Address.Length > 0 && address.Equals(GoSyntax.ParseIP(service.Address)))
                    .Select(service => NameOf(service.Name, "service"))
            );

        PtrRecord? First(IEnumerable<DomainName?> targets) =>
            targets.OfType<DomainName>().Select(target => new PtrRecord(name, 0, target)).FirstOrDefault();
    }

    internal ZoneRecords GetNameServers()
    {
        var records = new ZoneRecords([], []);
        foreach (var server in HealthyInstances(ServerEntries.ServiceName).Take(MaxNameServers))
        {
            if (FindTarget(server, _domain, _nodeTtl, records.Additional) is { } target)
            {
                records.Answers.Add(new NsRecord(_domain, _nodeTtl, target));
            }
        }

        return records;
    }

    internal SoaRecord GetSoa(DateTimeOffset now) =>
        new(
            _domain,
            timeToLive: 0,
            masterName: DomainName.Parse("ns") + _domain,
            responsibleName: DomainName.Parse("hostmaster") + _domain,
            serialNumber: (uint)now.ToUnixTimeSeconds(),
            refreshInterval: 3600,
            retryInterval: 600,
            expireInterval: 86400,
            negativeCachingTTL: 0
        );

    private ZoneRecords? Lookup(DnsQuestion question, string[] labels, string? port = null)
    {
        // In the form of RFC 2782, _name._protocol, the protocol is a tag unless it is "tcp".
        if (labels is [['_', ..], ['_', ..]] && question.RecordType == RecordType.Srv)
        {
            labels = [.. labels, "service"];
        }

        return labels switch
        {
            [['_', .. var name], "_tcp", "service"] => LookupService(question, name, tag: "", port),
            [['_', .. var name], ['_', .. var tag], "service"] => LookupService(question, name, tag, port),
            [.. var tag, var name, "service"] => LookupService(question, name, string.Join('.', tag), port),
            [_, .., "service", var name, "port"] => Lookup(question, labels[..^2], port: name),
            [_, .., "node"] => LookupNode(question, string.Join('.', labels[..^1])),
            [['_', .. var name], ['_', ..], "query"] => LookupQuery(question, name),
            [_, .., "query"] => LookupQuery(question, string.Join('.', labels[..^1])),
            [var digits, "addr"] => LookupAddress(question, digits),
            _ => null,
        };
    }

    private ZoneRecords? LookupService(DnsQuestion question, string name, string tag, string? port)
    {
        var instances = HealthyInstances(name, tag.Length == 0 ? null : tag);
        return DescribeInstances(question, [.. port is null ? instances : instances.SelectMany(AtPort)], _serviceTtl);

        IEnumerable<ServiceEntry> AtPort(ServiceEntry entry) =>
            (entry.Service.Ports ?? [])
                .Where(named => ConsulNames.AreEqual(named.Name, port))
                .Select(named => entry with { Service = entry.Service with { Port = named.Port } });
    }

    private ZoneRecords? LookupQuery(DnsQuestion question, string name)
    {
        if (
            name.Length > DnsRecords.MaxNameLength
            || QueryExecutor.Resolve(catalog.Records, name, account) is not { } query
        )
        {
            return null;
        }

        var ttl = query.DNS.Duration ?? options.ServiceTtl;
        return DescribeInstances(question, runQuery(query).Nodes, (int)ttl.TotalSeconds);
    }

    private ZoneRecords? DescribeInstances(DnsQuestion question, ServiceEntry[] instances, int ttl)
    {
        if (instances.Length == 0)
        {
            return null;
        }

        if (question.RecordType == RecordType.Srv)
        {
            return DescribeServers(question.Name, instances, ttl);
        }

        var records = instances
            .Select(entry => AddressOf(entry, question.Name))
            .Distinct()
            .Select(address => DnsRecords.ForAddress(question.Name, address, ttl))
            .OfType<DnsRecordBase>()
            .Where(record => DnsRecords.Answers(record, question.RecordType))
            .ToList();

        // A CNAME must be the only record of its name, so it is used only if no instance has an IP address.
        var addresses = records.FindAll(record => record is not CNameRecord);
        return new ZoneRecords(addresses.Count > 0 ? addresses : [.. records.Take(1)], []);
    }

    private ZoneRecords DescribeServers(DomainName name, ServiceEntry[] instances, int ttl)
    {
        var records = new ZoneRecords([], []);
        foreach (
            var entry in instances.DistinctBy(entry => (entry.Node.Node, entry.Service.Address, entry.Service.Port))
        )
        {
            if (FindTarget(entry, name, ttl, records.Additional) is not { } target)
            {
                continue;
            }

            var weights = entry.Service.Weights;
            var weight = ushort.CreateSaturating(
                entry.Status == CheckStatus.Passing ? weights.Passing : weights.Warning
            );
            records.Answers.Add(new SrvRecord(name, ttl, priority: 1, weight, (ushort)entry.Service.Port, target));
            if (NameOf(entry.Node.Node, "node") is { } node)
            {
                records.Additional.AddRange(DnsRecords.ForMeta(node, entry.Node.Meta, ttl));
            }
        }

        return records;
    }

    /// <summary>Returns the host name of an instance, and adds its address to <paramref name="glue"/>.</summary>
    private DomainName? FindTarget(ServiceEntry entry, DomainName serviceName, int ttl, List<DnsRecordBase> glue)
    {
        var address = AddressOf(entry, serviceName);
        if (GoSyntax.ParseIP(address) is not { } ip)
        {
            return DnsRecords.ParseName(address);
        }

        // A node whose name is not valid in DNS is named by its address, like a service with its own address.
        var target = address != entry.Service.Address ? NameOf(entry.Node.Node, "node") : null;
        target ??= NameOf(Convert.ToHexStringLower(ip.GetAddressBytes()), "addr")!;
        glue.Add(DnsRecords.ForAddress(target, ip, ttl));
        return target;
    }

    /// <summary>
    /// Returns an instance's address. Uses the node's address if the service gives its own DNS name as its address.
    /// </summary>
    private static string AddressOf(ServiceEntry entry, DomainName serviceName)
    {
        var address = entry.Service.Address;
        var isSelfReference = ConsulNames.AreEqual(address.TrimEnd('.'), string.Join('.', serviceName.Labels));
        return address.Length == 0 || isSelfReference ? entry.Node.Address : address;
    }

    private ZoneRecords? LookupNode(DnsQuestion question, string name)
    {
        if (catalog.FindNode(name)?.Record is not { } node)
        {
            return null;
        }

        var type = question.RecordType;
        var records = new ZoneRecords([], []);
        var address = DnsRecords.ForAddress(question.Name, node.Address, _nodeTtl);
        var wantsAddress = type is RecordType.A or RecordType.Aaaa or RecordType.Any;
        if (wantsAddress && address is not null && DnsRecords.Answers(address, type))
        {
            records.Answers.Add(address);
        }

        var meta = DnsRecords.ForMeta(question.Name, node.Meta, _nodeTtl);
        if (type is RecordType.Txt or RecordType.Any)
        {
            records.Answers.AddRange(meta);
        }
        else if (wantsAddress)
        {
            records.Additional.AddRange(meta);
        }

        return records;
    }

    private ZoneRecords? LookupAddress(DnsQuestion question, string digits)
    {
        if (DnsRecords.ParseHexAddress(digits) is not { } address)
        {
            return null;
        }

        var record = DnsRecords.ForAddress(question.Name, address, _nodeTtl);
        return new ZoneRecords(DnsRecords.Answers(record, question.RecordType) ? [record] : [], []);
    }

    private IEnumerable<ServiceEntry> HealthyInstances(string service, string? tag = null) =>
        catalog
            .HealthOf(service, tag)
            .Where(entry =>
                options.DnsOnlyPassing ? entry.Status == CheckStatus.Passing : entry.Status != CheckStatus.Critical
            )
            .Shuffle();

    private DomainName? NameOf(string name, string kind) =>
        DnsRecords.ParseName($"{name}.{kind}.{options.Datacenter}.{options.Domain}");
}
