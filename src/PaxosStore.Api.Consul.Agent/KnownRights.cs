using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Finds the rights of the agent's callers. It asks a server for each request, and uses the last answer for the same
/// token only if no server answers.
/// </summary>
/// <remarks>
/// Each sync also refreshes all known tokens. Otherwise the holder of a revoked token could keep quiet until the next
/// outage, and would then have its old rights.
/// </remarks>
internal sealed class KnownRights
{
    private const string FileName = "rights.json";

    // Each token has its own copy of its policies' rules.
    private const int MaxGrants = 50_000;

    // A load balancer gives a health check two seconds by default.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    // Long enough for an election, because clients do not repeat a request that was refused.
    private static readonly TimeSpan PatienceForStrangers = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly Lock _diskGate = new();
    private readonly ServerClient _client;
    private readonly AgentDirectory _directory;
    private readonly AgentOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly LogThrottle _logThrottle;

    // By digest, with the most recently used token last.
    private readonly OrderedDictionary<string, TokenRights> _tokens;
    private bool _isOpen;
    private SavedRights? _saved;

    /// <exception cref="IOException">The saved rights are unreadable.</exception>
    public KnownRights(
        ServerClient client,
        AgentDirectory directory,
        AgentOptions options,
        TimeProvider time,
        ILogger<KnownRights> logger
    )
    {
        _client = client;
        _directory = directory;
        _options = options;
        _time = time;
        _logger = logger;
        _logThrottle = new LogThrottle(time);
        var saved = directory.Read(FileName, SavedJson.Default.SavedRights);
        _isOpen = saved?.IsOpen ?? false;
        _tokens = new(saved?.Tokens ?? []);
    }

    /// <exception cref="ConsulException">The credentials are invalid, or the agent can't judge them.</exception>
    internal async ValueTask<TokenRights> GetAsync(Registrant caller, CancellationToken aborted)
    {
        var digest = DigestOf(caller);
        try
        {
            var patience = Find(digest) is null ? PatienceForStrangers : _client.Shorten(Patience);
            var json = await _client.TryPutAsync(AgentProtocol.RightsPath, [], caller, patience, aborted);
            if (json is not null)
            {
                var rights = JsonSerializer.Deserialize(json, AgentJson.Default.TokenRights)!;
                Remember(isOpen: rights.Version == TokenRights.Open.Version, digest, rights);
                return rights;
            }
        }
        catch (ConsulException e) when (e.Status == StatusCodes.Status403Forbidden)
        {
            Remember(isOpen: false, digest, rights: null);
            throw;
        }
        catch (Exception e) when (e is ConsulException or JsonException)
        {
            // An overloaded server, or a proxy in its place, has said nothing about the token.
        }

        return Find(digest)
            ?? throw ConsulException.Forbidden(
                $"{ConsulException.Denied}: the agent does not know these credentials, and no server can be asked"
            );
    }

    /// <summary>Returns <see cref="SyncRequest.Tokens"/>. It always asks for the callers without credentials.</summary>
    internal Dictionary<string, string> GetVersions()
    {
        lock (_gate)
        {
            var versions = _tokens.ToDictionary(token => token.Key, token => token.Value.Version);
            versions.TryAdd(DigestOf(Registrant.Anybody)!, "");
            return versions;
        }
    }

    /// <summary>Takes the changes that a sync has brought. It leaves the disk to <see cref="Save"/>.</summary>
    internal void Apply(SyncReply reply)
    {
        lock (_gate)
        {
            SetOpen(reply.IsOpen);
            foreach (var (digest, rights) in reply.Rights)
            {
                Set(digest, rights);
            }
        }
    }

    /// <summary>
    /// Drops all rights, because the servers refuse the syncs that keep them current. The agent would otherwise miss
    /// that a token was revoked or that ACLs were enabled, and would grant the old rights in the next outage.
    /// </summary>
    internal void Forget()
    {
        lock (_gate)
        {
            _isOpen = false;
            _tokens.Clear();
        }
    }

    /// <summary>Writes the rights to the disk if they have changed.</summary>
    internal void Save()
    {
        lock (_diskGate)
        {
            var rights = Capture();
            if (_saved?.IsOpen == rights.IsOpen && ListVersions(_saved).SequenceEqual(ListVersions(rights)))
            {
                return;
            }

            try
            {
                _directory.Write(FileName, JsonSerializer.SerializeToUtf8Bytes(rights, SavedJson.Default.SavedRights));
                _saved = rights;
            }
            catch (Exception e) when (AgentDirectory.IsFailure(e))
            {
                if (_logThrottle.ShouldLog(FileName))
                {
                    _logger.NotSaved(e.Message);
                }
            }
        }

        static IEnumerable<(string, string)> ListVersions(SavedRights rights) =>
            rights.Tokens.Select(token => (token.Key, token.Value.Version));
    }

    /// <summary>Leaves out the order of use, so that only new rights change the result.</summary>
    private SavedRights Capture()
    {
        lock (_gate)
        {
            return new SavedRights(_isOpen, _tokens.OrderBy(token => token.Key, StringComparer.Ordinal).ToDictionary());
        }
    }

    /// <summary>Returns null for a password, whose digest could be cracked, and which no sync can check.</summary>
    private string? DigestOf(Registrant caller) =>
        caller.Token.IfEmpty(caller.Login is null ? _options.DefaultToken : "") switch
        {
            "" => caller.Login is null ? "" : null,
            TokenInfo.AnonymousSecret => AclToken.DigestOf(""),
            var secret => AclToken.DigestOf(secret),
        };

    private TokenRights? Find(string? digest)
    {
        lock (_gate)
        {
            if (_isOpen)
            {
                return TokenRights.Open;
            }

            var rights = digest is null ? null : _tokens.GetValueOrDefault(digest);
            var hasExpired =
                rights is { ExpiresUnixMs: not 0 and var expiry }
                && expiry <= _time.GetUtcNow().ToUnixTimeMilliseconds();
            return hasExpired ? null : rights;
        }
    }

    /// <summary>Takes a server's answer to one request, and saves it if it is news.</summary>
    private void Remember(bool isOpen, string? digest, TokenRights? rights)
    {
        bool isNews;
        lock (_gate)
        {
            isNews = isOpen != _isOpen;
            SetOpen(isOpen);
            if (digest is not null)
            {
                _tokens.Remove(digest, out var before);
                Set(digest, rights);
                isNews |= before?.Version != _tokens.GetValueOrDefault(digest)?.Version;
            }
        }

        if (isNews)
        {
            Save();
        }
    }

    private void SetOpen(bool isOpen)
    {
        _isOpen = isOpen;
        if (isOpen)
        {
            _tokens.Clear();
        }
    }

    private void Set(string digest, TokenRights? rights)
    {
        if (rights is not { IsLasting: true })
        {
            _tokens.Remove(digest);
            return;
        }

        _tokens[digest] = rights;
        var grants = _tokens.Values.Sum(known => known.Grants.Length);
        while (_tokens.Count > AgentProtocol.MaxKnownTokens || (grants > MaxGrants && _tokens.Count > 1))
        {
            grants -= _tokens.GetAt(0).Value.Grants.Length;
            _tokens.RemoveAt(0);
        }
    }
}
