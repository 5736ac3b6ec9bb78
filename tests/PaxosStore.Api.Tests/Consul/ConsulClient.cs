using System.Text;
using System.Text.Json.Nodes;
using PaxosStore.Api.Consul;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>A response of the Consul API.</summary>
internal sealed record ConsulReply(int Status, string Body, IReadOnlyDictionary<string, string> Headers)
{
    public JsonNode Json => JsonNode.Parse(Body)!;

    /// <summary>Returns one field of each item of a list.</summary>
    public string[] Column(params string[] path) =>
        [.. Json.AsArray().Select(item => $"{path.Aggregate(item, (node, name) => node?[name])}")];
}

/// <summary>Sends requests that are written as "METHOD path body", with paths relative to <c>/v1/</c>.</summary>
internal sealed class ConsulClient(Uri address, params (string Name, string Value)[] headers)
{
    private static readonly HttpClient Http = new();

    public ConsulClient WithHeader(string name, string value) =>
        new(address, [.. headers.Where(header => header.Name != name), (name, value)]);

    public ConsulClient WithToken(string token) => WithHeader("X-Consul-Token", token);

    /// <summary>Returns a client that appears to call from another host.</summary>
    public ConsulClient From(string source) => WithHeader(ConsulHost.SourceHeader, source);

    public async Task<ConsulReply> SendAsync(string request, Encoding? encoding = null)
    {
        var parts = request.Split(' ', 3);
        using var message = new HttpRequestMessage(new HttpMethod(parts[0]), new Uri(address, "/v1/" + parts[1]));
        message.Content = parts.Length > 2 ? new StringContent(parts[2], encoding) : null;
        foreach (var (name, value) in headers)
        {
            message.Headers.Add(name, value);
        }

        using var response = await Http.SendAsync(message);
        var received = response.Headers.ToDictionary(
            header => header.Key,
            header => header.Value.First(),
            StringComparer.OrdinalIgnoreCase
        );
        return new ConsulReply((int)response.StatusCode, await response.Content.ReadAsStringAsync(), received);
    }

    /// <summary>Sends a request that must succeed.</summary>
    public async Task<ConsulReply> OkAsync(string request)
    {
        var reply = await SendAsync(request);
        Assert.True(reply.Status == 200, $"{request}: {reply.Status} {reply.Body}");
        return reply;
    }

    /// <summary>Sends a request that must fail with the status and a message that contains the text.</summary>
    public async Task FailsAsync(string request, int status, string text)
    {
        var reply = await SendAsync(request);
        Assert.True(
            reply.Status == status && reply.Body.Contains(text, StringComparison.Ordinal),
            $"{request}: {reply.Status} {reply.Body}"
        );
    }
}

/// <summary>Starts a Consul API for each test.</summary>
public abstract class ConsulTestBase : IAsyncLifetime
{
    internal const string Register = "PUT agent/service/register ";

    internal ConsulHost Host { get; private set; } = null!;

    internal ConsulClient Client => new(Host.Address);

    public virtual async Task InitializeAsync() => Host = await ConsulHost.StartAsync();

    public async Task DisposeAsync() => await Host.DisposeAsync();

    /// <summary>Replaces the server with an empty one that has other options.</summary>
    internal async Task ConfigureAsync(Func<ConsulOptions, ConsulOptions> configure)
    {
        await Host.DisposeAsync();
        Host = await ConsulHost.StartAsync(configure);
    }
}
