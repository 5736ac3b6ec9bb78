using System.Buffers.Binary;
using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;
using System.Text;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>
/// Sends valid and malformed DNS queries over UDP and TCP, and fills the catalog with extreme values.
/// </summary>
internal sealed class DnsFuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
    private static readonly byte[][] Tokens =
    [
        [0xC0, 12],
        [0xC0, 0],
        [0xFF, 0xFF],
        [63],
        [64],
        [0],
        [1, 46],
    ];
    private static readonly int[] Types = [0, 1, 1, 2, 5, 6, 12, 16, 28, 33, 33, 41, 252, 255, 65535];

    private static readonly string[] Names =
    [
        "web.service.consul",
        "v1.web.service.dc1.consul",
        "_web._tcp.service.consul",
        "_web._v1.consul",
        "consul",
        "n1.node.consul",
        "x.node.consul",
        "7f000001.addr.dc1.consul",
        "1.0.0.127.in-addr.arpa",
        "1.0.ip6.arpa",
        "web.query.consul",
    ];

    private readonly HttpClient _http = fuzzTarget.ConnectToConsul();

    public override bool CountsPrivilegedSuccesses => true;

    public override void Dispose()
    {
        _http.Dispose();
        base.Dispose();
    }

    // A query carries no credentials. It has the rights of the anonymous token.
    public override async Task PrepareAsync()
    {
        _http.DefaultRequestHeaders.Authorization =
            fuzzTarget.Access == Access.Open ? null : FuzzTarget.BasicAuthentication;
        if (fuzzTarget.Access == Access.Open)
        {
            await PutAsync("/v1/catalog/register", """{"Node":"known","Address":"127.0.0.1"}""");
        }

        if (fuzzTarget.Access != Access.Root)
        {
            return;
        }

        await PutAsync("/v1/acl/bootstrap", "");
        await PutAsync(
            "/v1/acl/token/00000000-0000-0000-0000-000000000002",
            """{"Policies":[{"Name":"global-management"}]}"""
        );
    }

    public override async Task<string?> AttackAsync(Random random)
    {
        if (random.Next(30) == 0)
        {
            await RegisterAsync(random);
        }

        var labels = random.Pick(Names).Split('.').Select(l => random.Next(8) == 0 ? random.Pick(Extremes.Texts) : l);
        int? payloadSize = random.Next(2) == 0 ? random.Pick(0, 1, 512, 4096, 65535) : null;
        var query = Mutator.Mutate(
            BuildQuery(labels, random.Pick(Types), payloadSize),
            random,
            maxMutations: 2,
            Tokens
        );
        if (random.Next(4) == 0)
        {
            byte[] bytes = [.. EncodeUInt16(query.Length), .. query, .. EncodeUInt16(query.Length), .. query];
            bytes = Mutator.Mutate(bytes, random, maxMutations: 1, Tokens);
            await RawExchange.RunAsync(fuzzTarget.DnsPort, bytes, abort: random.Next(8) == 0);
            return "a query over TCP";
        }

        // The server may ignore a damaged datagram, but must answer the valid one that follows.
        var valid = BuildQuery(["known", "node", "consul"], type: 1, payloadSize: null);
        using var limit = new CancellationTokenSource(MaxWait);
        using var udp = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        udp.Connect(IPAddress.Loopback, fuzzTarget.DnsPort);
        await udp.SendAsync(query, limit.Token);
        await udp.SendAsync(valid, limit.Token);
        byte[] reply;
        do
        {
            reply = (await udp.ReceiveAsync(limit.Token)).Buffer;
        } while (!reply.AsSpan(12).StartsWith(valid.AsSpan(12)));

        var answers = BinaryPrimitives.ReadUInt16BigEndian(reply.AsSpan(6));
        if (answers > 0)
        {
            CountPrivilegedSuccess();
        }

        return "a query over UDP";
    }

    private async Task PutAsync(string path, string body)
    {
        using var content = new StringContent(body);
        using var reply = await _http.PutAsync(path, content);
        Assert.True(reply.IsSuccessStatusCode, $"{path}: {await reply.Content.ReadAsStringAsync()}");
    }

    // The catalog may refuse these values. DNS must cope with those that it accepts.
    private async Task RegisterAsync(Random random)
    {
        string Text() => random.Pick(Extremes.Texts);
        string Address() => random.Pick("127.0.0.1", "::1", "web.service.consul", "x.node.consul", Text());
        var registration = new
        {
            Node = random.Pick("x", Text()),
            Address = Address(),
            NodeMeta = new { key = Text() },
            Service = new
            {
                Service = "web",
                ID = $"web{random.Next(4)}",
                Address = Address(),
                Port = random.Pick(80, random.Pick(Extremes.Numbers)),
                Tags = new[] { "v1", Text() },
            },
        };
        using var reply = await _http.PutAsJsonAsync("/v1/catalog/register", registration);
    }

    private static byte[] BuildQuery(IEnumerable<string> labels, int type, int? payloadSize)
    {
        byte[] header = [0, 1, 1, 0, 0, 1, 0, 0, 0, 0, .. EncodeUInt16(payloadSize is null ? 0 : 1)];
        var name = labels.Select(Encoding.UTF8.GetBytes).SelectMany(label => label.Prepend((byte)label.Length));
        byte[] edns = payloadSize is { } size ? [0, 0, 41, .. EncodeUInt16(size), 0, 0, 0, 0, 0, 0] : [];
        return [.. header, .. name, 0, .. EncodeUInt16(type), 0, 1, .. edns];
    }

    private static byte[] EncodeUInt16(int value) => [(byte)(value >> 8), (byte)value];
}
