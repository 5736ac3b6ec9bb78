using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using PaxosStore.Api.Tests.Http.Mapping;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Http;

/// <summary>
/// The base of the HTTP facade's tests. It holds every error against RFC 9457 and the OpenAPI document.
/// </summary>
public abstract class FacadeTest : IAsyncLifetime, IDisposable
{
    private readonly FacadeClient _facade = new();
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(2));
    private JsonElement _paths;
    private WebHost? _application;

    private protected ApiHost Api { get; private set; } = null!;

    private protected CancellationToken Limit => _limit.Token;

    /// <summary>Gets whether the requests go through an application's routes instead of the member's port.</summary>
    private protected virtual bool IsMapped => false;

    private protected int Port => _application?.Port ?? Api.Port;

    /// <summary>Gets the path of the routes, which like the port want a password once there are users.</summary>
    private protected string Root =>
        !IsMapped ? ""
        : Api.Store.View.Auth.Enabled ? "/users"
        : "/open";

    public async Task InitializeAsync()
    {
        Api = await (IsMapped ? WebHost.StartMemberAsync() : ApiHost.StartAsync());
        if (IsMapped)
        {
            _application = new WebHost(Api);
            _application.Map("/users");
            _application.Map("/open", keyPrefix: "").AllowAnonymous();
            await _application.StartAsync();
        }

        _paths = (await GetAsync("/openapi.json")).Json.GetProperty("paths");
    }

    public async Task DisposeAsync()
    {
        await (_application?.DisposeAsync() ?? default);
        await Api.DisposeAsync();
        Assert.DoesNotContain(Api.Log.Lines(), line => line.StartsWith("Error", StringComparison.Ordinal));
    }

    public void Dispose()
    {
        _facade.Dispose();
        _limit.Dispose();
        GC.SuppressFinalize(this);
    }

    private protected static (string, string) Basic(string user, string? password = null) =>
        ("Authorization", "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{password ?? user}")));

    private protected Task<FacadeReply> GetAsync(string target, params (string, string)[] headers) =>
        SendAsync("GET", target, body: null, headers);

    private protected Task<FacadeReply> PutAsync(string target, string value, params (string, string)[] headers) =>
        SendAsync("PUT", target, Encoding.UTF8.GetBytes(value), headers);

    private protected Task<FacadeReply> RenewAsync(string key, params (string, string)[] headers) =>
        SendAsync("POST", $"/renew/{key}", body: null, headers);

    /// <summary>Sends a transaction. An apostrophe stands for a quotation mark.</summary>
    private protected Task<FacadeReply> TxnAsync(string json, params (string, string)[] headers) =>
        SendAsync("POST", "/txn", Encoding.UTF8.GetBytes(json.Replace('\'', '"')), headers);

    private protected async Task<FacadeReply> SendAsync(
        string method,
        string target,
        byte[]? body,
        params (string, string)[] headers
    )
    {
        var reply = await _facade.SendAsync(method, $"http://127.0.0.1:{Port}{Root}{target}", body, headers, Limit);
        if (reply.Status >= 400 && method != "HEAD")
        {
            Assert.Equal("application/problem+json", reply.Header("Content-Type"));
            Assert.Equal(reply.Status, reply.Json.GetProperty("status").GetInt32());
            Assert.All((string[])["type", "title", "detail", "outcome"], name =>
                Assert.NotEmpty(reply.Json.GetProperty(name).GetString()!)
            );
        }

        // The document omits 304, because Kiota would generate a get that returns no value.
        if (FindOperation(method, target) is { } operation && reply.Status is not (304 or 421))
        {
            var isDocumented = operation.GetProperty("responses").TryGetProperty($"{reply.Status}", out _);
            Assert.True(isDocumented, $"openapi.json lacks {reply.Status} for {method} {target}: {reply.Text}");
        }

        return reply;
    }

    /// <summary>
    /// Sends a request that must get an error, say that it had no effect, and leave the store as it is.
    /// </summary>
    private protected async Task<FacadeReply> AssertRefusedAsync(
        int status,
        string method,
        string target,
        params (string, string)[] headers
    )
    {
        var before = Api.Store.View.Revision;
        var reply = await SendAsync(method, target, method is "PUT" ? [1] : null, headers);
        Assert.True(reply.Status == status, $"{method} {target}: {reply.Status} {reply.Text}");
        var mayBeRepeat = method is not ("GET" or "HEAD");
        Assert.Equal(mayBeRepeat ? "attempt-refused" : "did-not-happen", reply.Json.GetProperty("outcome").GetString());
        Assert.Equal(before, Api.Store.View.Revision);
        return reply;
    }

    private JsonElement? FindOperation(string method, string target)
    {
        var path = target.Split('?')[0];
        var template = path.Split('/', 3) is [_, var route, not ""] ? $"/{route}/{{key}}" : path;
        return
            _paths.ValueKind == JsonValueKind.Object
            && _paths.TryGetProperty(template, out var item)
            && item.TryGetProperty(method.ToLowerInvariant(), out var operation)
            ? operation
            : null;
    }
}
