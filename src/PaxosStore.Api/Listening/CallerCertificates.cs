using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api;

/// <summary>
/// Remembers the certificates of this member's clients. An open connection outlives its certificate, so nothing else
/// warns before the next handshake fails.
/// </summary>
internal sealed class CallerCertificates(TimeProvider time)
{
    private const int MaxCallers = 1_024;
    private const int MaxReported = 16;
    private const int MaxNameLength = 128;

    private static readonly TimeSpan Memory = TimeSpan.FromDays(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<TlsCaller, Entry> _callers = [];

    /// <summary>Serves a connection whose handshake has ended.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var certificate = connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;
        var address = DualStack.Unmap(connection.RemoteEndPoint) is IPEndPoint remote ? $"{remote.Address}" : "";
        var caller = new TlsCaller(Shorten(certificate?.Subject), address, Shorten(certificate?.Issuer));
        var entry = Open(caller, certificate?.NotAfter ?? DateTimeOffset.MaxValue);
        try
        {
            await next(connection);
        }
        finally
        {
            lock (_gate)
            {
                entry.Connections--;
                entry.ClosedAt = time.GetTimestamp();
            }
        }
    }

    /// <summary>Returns the certificates that expire first, of the clients of the last day.</summary>
    public CertificateExpiry[] Read()
    {
        lock (_gate)
        {
            var expiries =
                from caller in GetRecent()
                where caller.Key.Issuer.Length > 0
                group caller.Value.Expiry by (caller.Key.Subject, caller.Key.Address) into same
                select new CertificateExpiry(
                    CertificateKind.Caller,
                    same.Max(),
                    $"{same.Key.Subject} at {same.Key.Address}"
                );
            return [.. expiries.OrderBy(expiry => expiry.Time).Take(MaxReported)];
        }
    }

    /// <summary>Returns the clients of the last day, once for each CA whose certificate they have shown.</summary>
    public TlsCaller[] List()
    {
        lock (_gate)
        {
            return [.. GetRecent().Select(caller => caller.Key with { Idle = GetIdle(caller.Value) })];
        }
    }

    private static string Shorten(string? name) => name?[..Math.Min(name.Length, MaxNameLength)] ?? "";

    private TimeSpan? GetIdle(Entry entry) => entry.Connections > 0 ? null : time.GetElapsedTime(entry.ClosedAt);

    private Dictionary<TlsCaller, Entry> GetRecent()
    {
        foreach (var (caller, entry) in _callers)
        {
            if (GetIdle(entry) > Memory)
            {
                _callers.Remove(caller);
            }
        }

        return _callers;
    }

    private Entry Open(TlsCaller caller, DateTimeOffset expiry)
    {
        lock (_gate)
        {
            if (!_callers.TryGetValue(caller, out var entry))
            {
                _callers[caller] = entry = new Entry();
            }

            entry.Expiry = expiry;
            entry.Connections++;
            if (_callers.Count > MaxCallers)
            {
                _callers.Remove(_callers.MaxBy(other => other.Value.Expiry).Key);
            }

            return entry;
        }
    }

    private sealed class Entry
    {
        public DateTimeOffset Expiry { get; set; }

        public int Connections { get; set; }

        public long ClosedAt { get; set; }
    }
}
