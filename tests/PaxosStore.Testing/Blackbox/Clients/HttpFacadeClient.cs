using System.Globalization;
using System.Text;
using System.Text.Json;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>
/// Uses the HTTP facade, and changes the member at random and after each error. It believes the outcome that a problem
/// states, so the checkers catch a write that "did not happen" and is in the log.
/// </summary>
internal sealed class HttpFacadeClient(ClusterAccess access, Random random) : IRegisterClient
{
    private readonly FacadeClient _facade = new();
    private MemberProcess? _member;
    private bool _isMemberHealthy;

    public ClientKind Kind => ClientKind.Http;

    public string Member => _member?.Name ?? "";

    public async Task<Reading> GetAsync(string key)
    {
        using var reply = await SendAsync("GET", $"kv/{key}", text: null, negative: 404);
        return reply.Header("ETag") is { } tag
            ? new Reading(reply.Text, long.Parse(tag.Trim('"'), CultureInfo.InvariantCulture), reply.Revision)
            : new Reading(Value: null, Version: 0, reply.Revision);
    }

    public async Task<long> PutAsync(string key, string value)
    {
        using var reply = await SendAsync("PUT", $"kv/{key}", value, negative: null);
        return reply.Revision;
    }

    public async Task<long?> CompareAndSetAsync(string key, Reading expected, string value)
    {
        if (random.Next(2) == 0)
        {
            return await SwapInTransactionAsync(key, expected, value);
        }

        var condition = expected.Value is null ? ("If-None-Match", "*") : ("If-Match", $"\"{expected.Version}\"");
        using var reply = await SendAsync("PUT", $"kv/{key}", value, negative: 412, condition);
        return reply.Status == 412 ? null : reply.Revision;
    }

    public void Dispose() => _facade.Dispose();

    /// <summary>Runs a transaction, and returns its revision, or null if a condition does not hold.</summary>
    public async Task<long?> TransactAsync(object[] conditions, params object[] changes)
    {
        var body = JsonSerializer.Serialize(new { @if = conditions, then = changes });
        using var reply = await SendAsync("POST", "txn", body, negative: 412);
        return reply.Status == 412 ? null : reply.Revision;
    }

    /// <summary>Returns a success, or a reply with the status <paramref name="negative"/>.</summary>
    public async Task<FacadeReply> SendAsync(
        string method,
        string path,
        string? text,
        int? negative,
        params (string, string)[] headers
    )
    {
        if (!_isMemberHealthy || random.Next(5) == 0)
        {
            _member = access.AnyMember(random, except: Member);
        }

        _isMemberHealthy = false;
        using var limit = new CancellationTokenSource(ClusterAccess.Timeout);
        var body = text is null ? null : Encoding.UTF8.GetBytes(text);
        var url = $"{_member!.ClientUrl}/{path}";
        var reply = await _facade.SendAsync(
            method,
            url,
            body,
            [.. headers, .. access.Credentials.Headers],
            limit.Token
        );
        _isMemberHealthy = reply.Status < 500;
        if (reply.Status < 300 || reply.Status == negative)
        {
            return reply;
        }

        using (reply)
        {
            // No proxy repeats these requests, so one attempt is the whole request.
            throw reply.Json.GetProperty("outcome").GetString() is "did-not-happen" or "attempt-refused"
                ? new NotAppliedException(reply.Text)
                : new IOException(reply.Text);
        }
    }

    private Task<long?> SwapInTransactionAsync(string key, Reading expected, string value)
    {
        object condition =
            expected.Value is null ? new { key, exists = false }
            : random.Next(2) == 0 ? new { key, etag = expected.Version }
            : new { key, value = expected.Value };
        return TransactAsync(
            [condition],
            new
            {
                type = "put",
                key,
                value,
            },
            new
            {
                type = "put",
                key = TransactionChecker.CopyKey,
                value,
            }
        );
    }
}
