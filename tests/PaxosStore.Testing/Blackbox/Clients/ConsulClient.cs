using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Uses Consul's keys, sessions and locks. It changes the member at random and after each error.</summary>
internal sealed class ConsulClient(ClusterAccess access, Random random) : IRegisterClient, ISessionClient
{
    // This is Consul's minimum. The store may keep a session for twice as long.
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(10);
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        Timeout = ClusterAccess.Timeout,
    };
    private bool _isMemberHealthy;

    public ClientKind Kind => ClientKind.Consul;

    public string Member { get; private set; } = "";

    public string SessionId { get; private set; } = "";

    public async Task<Reading> GetAsync(string key)
    {
        if (await ReadEntryAsync(key) is not { } entry)
        {
            return new Reading(Value: null, Version: 0, Revision: 0);
        }

        var index = (long)entry["ModifyIndex"]!;
        return new Reading(Encoding.UTF8.GetString(Convert.FromBase64String((string)entry["Value"]!)), index, index);
    }

    public async Task<long> PutAsync(string key, string value) =>
        (bool)(await SendAsync($"kv/{key}", value))! ? 0 : throw new NotAppliedException("the reply was false");

    public async Task<long?> CompareAndSetAsync(string key, Reading expected, string value) =>
        (bool)(await SendAsync($"kv/{key}?cas={expected.Version}", value))! ? 0 : null;

    public async Task<SessionReply> OpenAsync(string name, TimeSpan timeout)
    {
        var request = new JsonObject
        {
            ["TTL"] = $"{Ttl.TotalSeconds}s",
            ["LockDelay"] = "0s",
            ["Behavior"] = random.Next(2) == 0 ? "release" : "delete",
        };
        SessionId = (string)(await SendAsync("session/create", request.ToJsonString()))!["ID"]!;
        return new SessionReply(Timeout: Ttl);
    }

    public async Task<SessionReply> RenewAsync() =>
        new(await SendAsync($"session/renew/{SessionId}", "", HttpStatusCode.NotFound) is not null, Ttl);

    public async Task<SessionReply> CloseAsync() => new((bool)(await SendAsync($"session/destroy/{SessionId}", ""))!);

    /// <summary>Locks the key in a transaction, because only its reply contains the index of the write.</summary>
    public async Task<SessionReply> AcquireAsync(string name)
    {
        var request = $$$"""[{"KV": {"Verb": "lock", "Key": "{{{name}}}", "Session": "{{{SessionId}}}"}}]""";
        return await SendAsync("txn", request, HttpStatusCode.Conflict) is { } reply
            ? new SessionReply(Token: (long)reply["Results"]![0]!["KV"]!["ModifyIndex"]!)
            : new SessionReply(Succeeded: false);
    }

    public async Task<SessionReply> ReleaseAsync(string name) =>
        new((bool)(await SendAsync($"kv/{name}?release={SessionId}", ""))!);

    public async Task<SessionReply> InspectAsync(string name) =>
        new(Holder: (string?)(await ReadEntryAsync(name))?["Session"]);

    public void Abandon()
    {
        // Only requests renew a session.
    }

    public void Dispose() => _http.Dispose();

    private async Task<JsonNode?> ReadEntryAsync(string key) =>
        (await SendAsync($"kv/{key}?consistent", body: null, HttpStatusCode.NotFound))?[0];

    /// <summary>
    /// Sends a PUT, or a GET if there is no body. Returns null for the status <paramref name="negative"/>.
    /// </summary>
    private async Task<JsonNode?> SendAsync(string path, string? body, HttpStatusCode? negative = null)
    {
        if (!_isMemberHealthy || random.Next(5) == 0)
        {
            Member = access.AnyMember(random, except: Member).Name;
        }

        _isMemberHealthy = false;
        var url = $"http://127.0.0.1:{access.Ports.Consul(Member)}/v1/{path}";
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Put, url);

        // HttpClient repeats a request without content if the connection closes, so every write has content.
        request.Content = body is null ? null : new StringContent(body);
        if (access.Credentials.Token is { } token)
        {
            request.Headers.Add("X-Consul-Token", token);
        }

        using var response = await _http.SendAsync(request);
        var text = await response.Content.ReadAsStringAsync();
        _isMemberHealthy = response.StatusCode < HttpStatusCode.InternalServerError;
        return response.StatusCode switch
        {
            HttpStatusCode.OK when text.Length > 0 => JsonNode.Parse(text),
            var status when status == negative => null,
            HttpStatusCode.Forbidden => throw new NotAppliedException(text),
            var status => throw new IOException($"{status}: {text}"),
        };
    }
}
