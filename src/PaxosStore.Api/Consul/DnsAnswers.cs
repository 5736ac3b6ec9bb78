using System.Globalization;
using System.Net;
using System.Net.Sockets;
using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Answers names below <c>consul.</c>: services, nodes and addresses. A service's name stands for its instances that
/// are not critical.
/// </summary>
/// <param name="catalog">What the anonymous token may read: DNS has no credentials.</param>
internal sealed class DnsAnswers(ConsulCatalog catalog)
{
    private const string Datacenter = "dc1";

    /// <summary>The top of all names here.</summary>
    internal static readonly DomainName Zone = DomainName.Parse("consul");

    /// <summary>An instance as DNS needs it.</summary>
    private sealed record Instance(string Node, string Address, bool HasOwnAddress, int Port, long Weight);

    /// <summary>Records for a question.</summary>
    /// <param name="Records">The answer.</param>
    /// <param name="Additional">Addresses of the names in it.</param>
    /// <param name="Exists">The name has records, if not of the type that was asked for.</param>
    internal readonly record struct Found(List<DnsRecordBase> Records, List<DnsRecordBase> Additional, bool Exists);

    /// <summary>Answers a question about a name in the zone.</summary>
    internal Found Answer(DnsQuestion question)
    {
        var labels = question.Name.Labels[..^1];
        if (labels.Length == 0)
        {
            return Of([Soa(), NameServer()], question);
        }

        if (labels.Length > 1 && labels[^1].Equals(Datacenter, StringComparison.OrdinalIgnoreCase))
        {
            labels = labels[..^1];
        }

        var rest = labels[..^1];
        var kind = labels[^1].ToLowerInvariant();
        return (kind, rest) switch
        {
            ("service", [['_', .. var name], ['_', .. var tag]]) => Services(
                name,
                tag is "tcp" or "udp" ? null : tag,
                question
            ),
            ("service", [var name]) => Services(name, null, question),
            ("service", [.. var tag, var name]) => Services(name, string.Join('.', tag), question),
            ("node", [_, ..]) => Node(string.Join('.', rest), question),
            ("addr", [var digits]) when Address(digits) is { } address => Of(
                [Address(question.Name, address)],
                question
            ),
            ("_tcp" or "_udp", [['_', .. var name]]) => Services(name, null, question),
            _ => default,
        };
    }

    /// <summary>
    /// The name behind an address, for questions below <c>in-addr.arpa</c> and <c>ip6.arpa</c>; null when nobody has
    /// it.
    /// </summary>
    internal DnsRecordBase? Reverse(DnsQuestion question)
    {
        var address = Reversed(question.Name);
        if (address is null)
        {
            return null;
        }

        var name =
            catalog.Nodes.FirstOrDefault(node => node.Record.Address == address) is { } host
                ? $"{host.Record.Name}.node.{Datacenter}.consul"
            : catalog.Services.FirstOrDefault(service => service.Record.Address == address) is { } found
                ? $"{found.Record.Name}.service.{Datacenter}.consul"
            : null;
        return name is null ? null : new PtrRecord(question.Name, 0, DomainName.Parse(name));
    }

    internal static SoaRecord Soa() =>
        new(
            Zone,
            0,
            DomainName.Parse("ns.consul"),
            DomainName.Parse("hostmaster.consul"),
            (uint)DateTimeOffset.UtcNow.ToUnixTimeSeconds(),
            3600,
            600,
            86400,
            0
        );

    private static NsRecord NameServer() => new(Zone, 0, DomainName.Parse("ns.consul"));

    private Found Services(string name, string? tag, DnsQuestion question)
    {
        var instances = Instances(name, tag);
        if (instances.Count == 0)
        {
            return default;
        }

        Random.Shared.Shuffle(System.Runtime.InteropServices.CollectionsMarshal.AsSpan(instances));
        if (question.RecordType != RecordType.Srv)
        {
            return Of(
                [
                    .. instances
                        .Select(instance => instance.Address)
                        .Distinct()
                        .Select(address => AddressOrAlias(question.Name, address)),
                ],
                question
            );
        }

        var records = new List<DnsRecordBase>();
        var additional = new List<DnsRecordBase>();
        foreach (var instance in instances)
        {
            var address = IPAddress.TryParse(instance.Address, out var known) ? known : null;
            var target = DomainName.Parse(
                instance.HasOwnAddress && address is not null
                    ? $"{Digits(address)}.addr.{Datacenter}.consul"
                    : $"{instance.Node}.node.{Datacenter}.consul"
            );
            records.Add(new SrvRecord(question.Name, 0, 1, (ushort)instance.Weight, (ushort)instance.Port, target));
            if (address is not null)
            {
                additional.Add(Address(target, address));
            }
        }

        return new Found(records, additional, Exists: true);
    }

    private List<Instance> Instances(string name, string? tag)
    {
        var found = new List<Instance>();
        foreach (var (service, _, _) in catalog.Instances(name))
        {
            if (tag is not null && !service.Tags.Contains(tag, StringComparer.OrdinalIgnoreCase))
            {
                continue;
            }

            var status = catalog.StatusOf(service);
            if (status == CheckStatus.Critical)
            {
                continue;
            }

            var own = service.Address.Length > 0;
            var weight = status == CheckStatus.Warning ? service.WarningWeight : service.PassingWeight;
            found.Add(
                new Instance(
                    service.Node,
                    own ? service.Address : catalog.Node(service.Node)!.Record.Address,
                    own,
                    (int)service.Port,
                    weight
                )
            );
        }

        return found;
    }

    private Found Node(string name, DnsQuestion question)
    {
        if (catalog.Node(name) is not { Record: var node })
        {
            return default;
        }

        List<DnsRecordBase> records = [AddressOrAlias(question.Name, node.Address)];
        records.AddRange(node.Meta.Select(pair => new TxtRecord(question.Name, 0, $"{pair.Key}={pair.Value}")));
        return Of(records, question);
    }

    private static Found Of(List<DnsRecordBase> records, DnsQuestion question) =>
        new(
            [
                .. records.Where(record =>
                    question.RecordType == RecordType.Any
                    || record.RecordType == question.RecordType
                    || record.RecordType == RecordType.CName
                ),
            ],
            [],
            Exists: true
        );

    private static DnsRecordBase AddressOrAlias(DomainName name, string address) =>
        IPAddress.TryParse(address, out var known)
            ? Address(name, known)
            : new CNameRecord(name, 0, DomainName.Parse(address));

    private static DnsRecordBase Address(DomainName name, IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork
            ? new ARecord(name, 0, address)
            : new AaaaRecord(name, 0, address);

    private static string Digits(IPAddress address) => Convert.ToHexStringLower(address.GetAddressBytes());

    private static IPAddress? Address(string digits) =>
        digits.Length is 8 or 32 && digits.All(char.IsAsciiHexDigit)
            ? new IPAddress(Convert.FromHexString(digits))
            : null;

    private static string? Reversed(DomainName name)
    {
        var labels = name.Labels;
        if (
            labels is [.. var parts, "in-addr", "arpa"]
            && parts.Length == 4
            && parts.All(part => byte.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out _))
        )
        {
            return string.Join('.', parts.Reverse());
        }

        if (
            labels is [.. var nibbles, "ip6", "arpa"]
            && nibbles.Length == 32
            && Address(string.Concat(nibbles.Reverse())) is { } address
        )
        {
            return address.ToString();
        }

        return null;
    }
}
