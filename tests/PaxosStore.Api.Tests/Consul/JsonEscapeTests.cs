using PaxosStore.Api.Tests.Consul.Agent;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>A script that searches a reply as text finds what it finds in Consul's.</summary>
public sealed class JsonEscapeTests : AgentTestBase
{
    // As Go writes it, so a reply must repeat it letter by letter.
    private const string Text = """1.2+7 café's `😀` \u003ca\u0026b\u003e \"\\\n\u0001\u2028""";

    [Fact]
    public async Task A_member_and_an_agent_escape_as_Go_does()
    {
        await AssertEscapesAsync(await StartAgentAsync());
        await AssertEscapesAsync(Server);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Consul_escapes_so_too()
    {
        RealConsul.Require();
        await using var consul = await RealConsul.StartAsync();

        await AssertEscapesAsync(new ConsulClient(consul.Address));
    }

    private static async Task AssertEscapesAsync(ConsulClient client)
    {
        await client.OkAsync(Register + $$"""{"Name":"web","Tags":["{{Text}}"]}""");
        await client.OkAsync("PUT kv/1.2+7/caf%C3%A9's%3C x");

        await UntilAsync(client, "catalog/service/web", Text);
        await UntilAsync(client, "agent/services?pretty", Text);
        await UntilAsync(client, "kv/?keys", @"1.2+7/café's\u003c");
        await UntilAsync(client, "kv/?recurse", @"1.2+7/café's\u003c");
    }
}
