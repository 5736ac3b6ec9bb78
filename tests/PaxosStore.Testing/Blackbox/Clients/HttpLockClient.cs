using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>
/// Holds a lock as a key of the HTTP facade that expires. After it has had the lock, it tries a fenced write before
/// each inspection, also when it has long lost the lock.
/// </summary>
/// <remarks>
/// The facade has no sessions, so a second expiring key stands for one until the lock is granted. A request for the
/// lock depends on that key, and so one with an unknown outcome can't take effect after the session was closed. All
/// guards name an ETag, because a restore can bring a deleted key back with its value.
/// </remarks>
internal sealed class HttpLockClient(ClusterAccess access, FaultCounts counts, Random random) : ISessionClient
{
    public const string AcceptedWrites = "fenced writes accepted";
    public const string RefusedWrites = "fenced writes refused";

    private const string Lock = TransactionChecker.LockKey;

    private readonly HttpFacadeClient _facade = new(access, random);
    private TimeSpan _ttl;
    private long _opened;
    private long? _token;

    public ClientKind Kind => ClientKind.Http;

    public string SessionId { get; private set; } = "";

    private string SessionKey => $"{Lock}-sessions/{SessionId}";

    public async Task<SessionReply> OpenAsync(string name, TimeSpan timeout)
    {
        SessionId = $"{Guid.NewGuid():N}";
        _ttl = timeout;
        _token = null;
        var path = $"kv/{SessionKey}?ttl={timeout.TotalSeconds}";
        using var reply = await _facade.SendAsync("PUT", path, "open", negative: null, ("If-None-Match", "*"));
        _opened = reply.Revision;
        return new SessionReply(Timeout: _ttl);
    }

    public async Task<SessionReply> RenewAsync()
    {
        var (key, tag) = (_token is null ? SessionKey : Lock, $"\"{_token ?? _opened}\"");
        using var reply = await _facade.SendAsync("POST", $"renew/{key}", text: null, negative: 412, ("If-Match", tag));
        return new SessionReply(reply.Status != 412, _ttl);
    }

    public async Task<SessionReply> CloseAsync()
    {
        using var reply = await _facade.SendAsync("DELETE", $"kv/{SessionKey}", text: null, negative: 404);
        await _facade.TransactAsync([new { key = Lock, value = SessionId }], new { type = "delete", key = Lock });
        return new SessionReply();
    }

    public async Task<SessionReply> AcquireAsync(string name)
    {
        _token = await _facade.TransactAsync(
            [new { key = SessionKey, etag = _opened }, new { key = Lock, exists = false }],
            new
            {
                type = "put",
                key = Lock,
                value = SessionId,
                ttl = (long)_ttl.TotalSeconds,
            }
        );
        return new SessionReply(_token is not null, Token: _token ?? 0);
    }

    public async Task<SessionReply> ReleaseAsync(string name)
    {
        using var reply = await _facade.SendAsync(
            "DELETE",
            $"kv/{Lock}",
            text: null,
            negative: 412,
            ("If-Match", $"\"{_token}\"")
        );
        return new SessionReply();
    }

    public async Task<SessionReply> InspectAsync(string name)
    {
        if (_token is { } token)
        {
            var revision = await _facade.TransactAsync(
                [new { key = Lock, etag = token }],
                new
                {
                    type = "put",
                    key = TransactionChecker.FencedKey,
                    value = $"{token}",
                }
            );
            counts.Add(revision is null ? RefusedWrites : AcceptedWrites, 1);
        }

        var reading = await _facade.GetAsync(Lock);
        return new SessionReply(Token: reading.Version, Holder: reading.Value);
    }

    public void Abandon()
    {
        // Only requests renew a key.
    }

    public void Dispose() => _facade.Dispose();
}
