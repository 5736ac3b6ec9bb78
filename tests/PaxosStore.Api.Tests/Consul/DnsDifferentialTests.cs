using ARSoft.Tools.Net.Dns;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Compares DNS with a real Consul over kinds of address, record types, counts and buffer sizes.</summary>
[Trait("Suite", "Long")]
public class DnsDifferentialTests : ConsulTestBase
{
    private static readonly string[] Addresses = ["10.0.0.1", "fd00::1", "db.example.test", "x0.node.consul"];
    private static readonly RecordType[] Types =
    [
        RecordType.A,
        RecordType.Aaaa,
        RecordType.Srv,
        RecordType.Txt,
        RecordType.Any,
        RecordType.CName,
        RecordType.Ns,
        RecordType.Soa,
    ];
    private static readonly int[] Counts = [2, 4, 30, 100];
    private static readonly int[] Sizes = [DnsProbe.ClassicUdp, 100, 512, 1232, 4096, 8192, DnsProbe.Tcp];

    private static readonly string[] Names =
    [
        "consul",
        "example.test",
        "none.service.consul",
        "none.node.consul",
        "WEB.Service.dc1.consul",
        "web.service.dc2.consul",
        "v1.web.service.consul",
        "v2.web.service.consul",
        "_web._tcp.service.consul",
        "_web._v1.service.consul",
        "_web._udp.service.consul",
        "_web._tcp.consul",
        "_web._tcp.dc1.consul",
        "a.b.node.consul",
        "down.service.consul",
        "mixed.service.consul",
        "self.service.consul",
        "0a000001.addr.dc1.consul",
    ];

    private static readonly string[] Registrations =
    [
        """
            PUT catalog/register {"Node":"a.b","Address":"10.0.1.1","NodeMeta":{"k":"v","rfc1035-x":"text"},
            "Service":{"Service":"web","Tags":["v1"],"Weights":{"Passing":9,"Warning":4}},
            "Check":{"Name":"c","Status":"warning","ServiceID":"web"}}
            """,
        """PUT catalog/register {"Node":"d","Address":"10.0.1.2","Service":{"Service":"down"},"Check":{"Name":"c"}}""",
        DnsProbe.Instance("mixed", "m1", "10.0.1.3", "10.0.1.4"),
        DnsProbe.Instance("mixed", "m2", "db.example.test"),
        DnsProbe.Instance("self", "m3", "10.0.1.5", "self.service.consul"),
    ];

    private readonly List<string> _differences = [];

    [SkippableFact]
    public async Task DNS_answers_as_Consuls_does()
    {
        RealConsul.Require();
        await using var real = await RealConsul.StartAsync();

        await CompareNamesAsync(real);
        await CompareSizesAsync(real);

        Assert.True(_differences.Count == 0, string.Join('\n', _differences));
    }

    private async Task CompareNamesAsync(RealConsul real)
    {
        await RegisterAsync(real, Registrations);
        var names = Names.ToList();
        foreach (var (i, nodeAddress) in Addresses.Index())
        {
            names.Add($"x{i}.node.consul");
            foreach (var (j, serviceAddress) in Addresses.Append("").Index())
            {
                names.Add($"s{i}{j}.service.consul");
                await RegisterAsync(real, [DnsProbe.Instance($"s{i}{j}", $"x{i}", nodeAddress, serviceAddress)]);
            }
        }

        var questions = names
            .SelectMany(name => Types.Select(type => (name, type)))
            .Concat(Enumerable.Range(3, 4).Select(last => ($"{last}.1.0.10.in-addr.arpa", RecordType.Ptr)));
        foreach (var (name, type) in questions)
        {
            var theirs = await DnsProbe.AskAsync(real.DnsEndPoint, name, type);
            var ours = await DnsProbe.AskAsync(Host.DnsEndPoint, name, type);
            if (!IsDeliberateDifference(name, type))
            {
                Compare($"{name} {type}", Describe(theirs, type), Describe(ours, type));
            }
        }
    }

    private async Task CompareSizesAsync(RealConsul real)
    {
        foreach (var count in Counts)
        {
            var name = $"c{count}.service.consul";
            await RegisterAsync(
                real,
                Enumerable.Range(100, count).Select(i => DnsProbe.Instance($"c{count}", $"h{i}", $"10.0.2.{i}"))
            );
            foreach (
                var (type, size) in Sizes.SelectMany(size => new[] { (RecordType.A, size), (RecordType.Srv, size) })
            )
            {
                var theirs = await DnsProbe.AskAsync(real.DnsEndPoint, name, type, size);
                var ours = await DnsProbe.AskAsync(Host.DnsEndPoint, name, type, size);
                Assert.Equal(theirs.IsTruncated, ours.IsTruncated);
                Assert.Equal(
                    type == RecordType.Srv ? ours.AnswerRecords.Count : 0,
                    ours.AdditionalRecords.OfType<ARecord>().Count()
                );

                // Consul compresses the names of SRV targets better, so a full buffer holds more of them.
                var expected = theirs.AnswerRecords.Count;
                var isBufferFull = type == RecordType.Srv && size > 512 && expected < count;
                Assert.InRange(ours.AnswerRecords.Count, isBufferFull ? expected * 0.9 : expected, expected);
            }
        }
    }

    /// <summary>
    /// Consul claims that a missing node exists for some types, and lets an address hide an alias for TXT.
    /// </summary>
    private static bool IsDeliberateDifference(string name, RecordType type) =>
        (name, type)
            is
                ("none.node.consul", RecordType.Srv or RecordType.CName)
                or
                ("mixed.service.consul", RecordType.Txt);

    private static string Describe(DnsMessage response, RecordType type)
    {
        // Consul adds addresses of a type that was not asked for, and omits the SOA from some empty answers.
        response.AnswerRecords.RemoveAll(record =>
            record is AddressRecordBase && type != RecordType.Any && record.RecordType != type
        );
        if (response.ReturnCode == ReturnCode.NoError)
        {
            response.AuthorityRecords.RemoveAll(record => record is SoaRecord);
        }

        List<DnsRecordBase>[] sections =
        [
            response.AnswerRecords,
            response.AuthorityRecords,
            response.AdditionalRecords,
        ];
        var records = sections.Select(section => string.Join(", ", DnsProbe.Show(section)));
        return $"{response.ReturnCode} AA={response.IsAuthoritiveAnswer} {string.Join(" | ", records)}";
    }

    private void Compare(string question, string theirs, string ours)
    {
        if (theirs != ours)
        {
            _differences.Add($"{question}: Consul {theirs}; ours {ours}");
        }
    }

    private async Task RegisterAsync(RealConsul real, IEnumerable<string> requests)
    {
        foreach (var request in requests)
        {
            await new ConsulClient(real.Address).OkAsync(request);
            await Client.OkAsync(request);
        }
    }
}
