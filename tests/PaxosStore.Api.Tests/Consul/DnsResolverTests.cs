using System.Net;
using System.Net.Sockets;
using System.Text;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Api.Tests.Consul.Agent;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>A member and an agent as the only resolver of a host.</summary>
public sealed class DnsResolverTests : AgentTestBase
{
    private static readonly int[] Sizes = [DnsProbe.ClassicUdp, 1232, DnsProbe.Tcp];
    private static readonly byte[] Address = [127, 1, 0, 1];

    private IPEndPoint[] Resolvers => [Host.DnsEndPoint, Options.DnsEndPoints[0]];

    [Theory]
    [InlineData("")]
    [InlineData(RealConsul.ManagementToken)]
    public async Task A_recursors_reply_arrives_unchanged_for_each_type_and_name(string defaultToken)
    {
        // No type allows these data, so whoever decodes the records loses or changes them.
        byte[] data = [3, 0xFF, 0xC3, 0xBC, 0];
        await using var recursor = StartRecursor((query, _) => [FakeDnsServer.Reply(query, data)]);
        await StartAsync([recursor.Address], defaultToken);
        int[] types = [1, 15, 16, 28, 35, 46, 53, 64, 65, 255, 257, 65_280];

        foreach (var (resolver, size) in Resolvers.SelectMany(_ => Sizes, (resolver, size) => (resolver, size)))
        {
            foreach (var type in types)
            {
                var query = DnsProbe.Encode("Zürich.Example", (RecordType)type, size);
                Assert.Equal(FakeDnsServer.Reply(query, data), await DnsProbe.SendAsync(resolver, query, size));
            }
        }

        // The EDNS record has 11 bytes without an option, such as the agent's token.
        Assert.Equal([0, 11], recursor.Queries.Select(query => DnsWire.Split(query).Edns.Length).Distinct().Order());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_long_answer_is_truncated_and_comes_whole_over_TCP(bool recursorTruncates)
    {
        await using var recursor = StartRecursor(
            (query, isTcp) =>
                isTcp || !recursorTruncates
                    ? [FakeDnsServer.Reply(query, Enumerable.Range(0, 40).Select(i => (byte[])[127, 1, 0, (byte)i]))]
                    :
                    [
                        [.. query[..2], 0x83, .. FakeDnsServer.Reply(query)[3..]],
                    ]
        );
        await StartAsync([recursor.Address]);
        await Server.OkAsync(DnsProbe.Instance("db", "ext", "registry.test"));

        foreach (var resolver in Resolvers)
        {
            var cut = await DnsProbe.AskAsync(resolver, "registry.test", RecordType.A, DnsProbe.ClassicUdp);
            Assert.Equal((ReturnCode.NoError, true), (cut.ReturnCode, cut.IsTruncated));
            Assert.Equal(40, (await DnsProbe.AskAsync(resolver, "registry.test", RecordType.A)).AnswerRecords.Count);
            Assert.Equal(
                41,
                (await DnsProbe.AskAsync(resolver, "db.service.consul", RecordType.A)).AnswerRecords.Count
            );
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_hanging_and_a_closed_recursor_are_passed_over()
    {
        await using var hanging = StartRecursor((_, _) => []);
        await using var working = StartRecursor((query, _) => [FakeDnsServer.Reply(query, Address)]);
        await StartAsync([hanging.Address, new(IPAddress.Loopback, FreePorts.One()), working.Address]);

        var replies = await Task.WhenAll(
            Resolvers.SelectMany(
                _ => Sizes,
                (resolver, size) => DnsProbe.AskAsync(resolver, "a.test", RecordType.A, size)
            )
        );

        Assert.All(replies, reply => Assert.Single(reply.AnswerRecords));
        Assert.Contains(Host.Warnings, line => line.Contains($"{hanging.Address} failed", StringComparison.Ordinal));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task The_agent_passes_over_a_member_whose_DNS_hangs()
    {
        Programs.RequireLinux("it listens on a second loopback address");
        await ConfigureAsync(options => options with { DnsEndPoints = [] });
        var other = IPAddress.Parse("127.0.0.2");
        var port = Host.DnsEndPoint.Port;
        await using var working = new FakeDnsServer(new(other, port), (query, _) =>
            [FakeDnsServer.Reply(query, Address)]
        );
        await using var hanging = new FakeDnsServer(new(IPAddress.Loopback, port), (_, _) => []);
        Uri[] servers = [Host.Address, new($"http://{other}:{Host.Address.Port}")];
        await StartAgentAsync(servers: servers);

        var replies = await Task.WhenAll(
            Sizes.Select(size => DnsProbe.AskAsync(Options.DnsEndPoints[0], "a.test", RecordType.A, size))
        );

        Assert.All(replies, reply => Assert.Single(reply.AnswerRecords));
        await Poll.UntilAsync("the selected member was asked too", () => hanging.Queries.Count == Sizes.Length);
    }

    [Fact]
    public async Task A_datagram_that_answers_something_else_is_ignored()
    {
        await using var recursor = StartRecursor(
            (query, _) =>
                [
                    [1, 2, 3],
                    query,
                    FakeDnsServer.Reply([(byte)~query[0], .. query[1..]], [127, 9, 9, 9]),
                    FakeDnsServer.Reply([.. query[..13], (byte)'b', .. query[14..]], [127, 9, 9, 9]),
                    FakeDnsServer.Reply([.. query[..13], (byte)'A', .. query[14..]], Address),
                ]
        );
        await ConfigureAsync(options => options with { Recursors = [recursor.Address] });

        var query = DnsProbe.Encode("a.test", RecordType.A, DnsProbe.ClassicUdp);

        Assert.Equal(
            FakeDnsServer.Reply(query, Address),
            await DnsProbe.SendAsync(Host.DnsEndPoint, query, DnsProbe.ClassicUdp)
        );
    }

    [Fact]
    public async Task Other_domains_resolve_before_the_member_has_its_state()
    {
        await using var recursor = StartRecursor((query, _) => [FakeDnsServer.Reply(query, Address)]);
        await ConfigureAsync(options => options with { Recursors = [recursor.Address] });
        Host.Store.IsReading = true;
        Host.Store.Stall = new TaskCompletionSource();

        Assert.Single((await DnsProbe.AskAsync(Host.DnsEndPoint, "peer.test", RecordType.A)).AnswerRecords);
    }

    [Fact]
    public async Task A_reply_gets_none()
    {
        await StartAgentAsync();
        foreach (var resolver in Resolvers)
        {
            var query = DnsProbe.Encode("n1.node.consul", RecordType.A, DnsProbe.Tcp);
            var reply = await DnsProbe.SendAsync(resolver, query, DnsProbe.Tcp);

            // Only TCP shows a silence without a wait. Both transports share the rule.
            await Assert.ThrowsAsync<EndOfStreamException>(() => DnsProbe.SendAsync(resolver, reply, DnsProbe.Tcp));
        }
    }

    [Fact]
    public async Task An_unusual_query_gets_the_code_of_the_standards()
    {
        await StartAgentAsync();
        var plain = DnsProbe.Encode("n1.node.consul", RecordType.A, 1232);
        (byte[] Query, ReturnCode Code)[] cases =
        [
            ([.. plain[..^2], .. DnsWire.Frame([0, 12, .. DnsWire.Frame(new byte[900])])], ReturnCode.NoError),
            ([.. plain[..^2], .. DnsWire.Frame([0, 10, .. DnsWire.Frame(new byte[8])])], ReturnCode.NoError),
            ([.. plain[..^5], 1, .. plain[^4..]], ReturnCode.BadVersion),
            ([.. plain[..2], 5 << 3, .. plain[3..]], ReturnCode.NotImplemented),
            ([.. plain[..2], 15 << 3, .. plain[3..]], ReturnCode.NotImplemented),
            ([.. plain[..5], 2, .. plain[6..]], ReturnCode.FormatError),
            ([.. plain[..11], 2, .. plain[12..], .. plain[^11..]], ReturnCode.FormatError),
            ([.. plain[..12], 0xC0, 12, 0, 1, 0, 1], ReturnCode.FormatError),
            (plain[..^1], ReturnCode.FormatError),
        ];

        foreach (var (resolver, (query, code)) in Resolvers.SelectMany(_ => cases, (resolver, one) => (resolver, one)))
        {
            var reply = DnsMessage.Parse(await DnsProbe.SendAsync(resolver, query, 1232));
            Assert.Equal((1, code, 0), (reply.TransactionID, reply.ReturnCode, reply.EDnsOptions?.Version ?? 0));
        }
    }

    [Fact]
    public void Any_message_is_a_query_or_malformed()
    {
        var random = new Random(1);
        var plain = DnsProbe.Encode("n1.node.consul", RecordType.A, 1232);
        var parsed = 0;
        for (var round = 0; round < 3000; round++)
        {
            var data = new byte[random.Next(24)];
            random.NextBytes(data);
            byte[] message = [.. plain[..^2], .. DnsWire.Frame([0, (byte)random.Next(16), .. DnsWire.Frame(data)])];
            message[random.Next(message.Length)] = (byte)random.Next(256);
            var error = Record.Exception(() =>
            {
                var query = DnsQuery.Parse(message, TransportProtocol.Udp, IPAddress.Loopback);
                Assert.Equal(
                    DnsWire.Split(message).Question,
                    DnsWire.Split(query.Encode(query.CreateResponse())).Question
                );
                parsed++;
            });
            Assert.True(error is null or FormatException, $"{Convert.ToHexString(message)}: {error}");
        }

        Assert.InRange(parsed, 500, 2900);
    }

    [Fact]
    public async Task Texts_and_questions_keep_their_bytes()
    {
        await StartAgentAsync();
        await Server.OkAsync("""PUT catalog/register {"Node":"z","Address":"10.0.0.1","NodeMeta":{"city":"Zürich"}}""");
        var unknown = DnsProbe.Encode("zürich.node.consul", RecordType.A, DnsProbe.ClassicUdp);

        foreach (var resolver in Resolvers)
        {
            var query = DnsProbe.Encode("z.node.consul", RecordType.Any, DnsProbe.ClassicUdp);
            var reply = await DnsProbe.SendAsync(resolver, query, DnsProbe.ClassicUdp);
            Assert.EndsWith("\fcity=Zürich", Encoding.UTF8.GetString(reply), StringComparison.Ordinal);
            Assert.Equal(
                unknown[12..],
                (await DnsProbe.SendAsync(resolver, unknown, DnsProbe.ClassicUdp))[12..unknown.Length]
            );
        }
    }

    [SkippableTheory]
    [InlineData("0.0.0.0", "127.0.0.2")]
    [InlineData("::", "127.0.0.2")]
    [InlineData("::", "::1")]
    public async Task A_reply_comes_from_the_address_that_was_asked(string listens, string asked)
    {
        Programs.RequireSandbox();
        var port = FreePorts.One();
        await ConfigureAsync(options => options with { DnsEndPoints = [new(IPAddress.Parse(listens), port)] });
        var server = new IPEndPoint(IPAddress.Parse(asked), port);
        using var client = new UdpClient(server.AddressFamily);

        await client.SendAsync(DnsProbe.Encode("n1.node.consul", RecordType.A, DnsProbe.ClassicUdp), server);

        Assert.Equal(server, (await client.ReceiveAsync().WaitAsync(TimeSpan.FromSeconds(30))).RemoteEndPoint);
    }

    private static FakeDnsServer StartRecursor(Func<byte[], bool, byte[][]> answer) =>
        new(new IPEndPoint(IPAddress.Loopback, FreePorts.One()), answer);

    private async Task StartAsync(IPEndPoint[] recursors, string defaultToken = "")
    {
        await ConfigureAsync(options => options with { Recursors = recursors });
        await StartAgentAsync(defaultToken: defaultToken);
    }
}
