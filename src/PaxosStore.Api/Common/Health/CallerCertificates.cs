using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api.Common;

/// <summary>
/// Remembers when the certificates of this member's clients expire. An open connection outlives its certificate, so
/// nothing else warns before the next handshake fails.
/// </summary>
internal sealed class CallerCertificates(TimeProvider time)
{
    private const int MaxCallers = 1_024;
    private const int MaxReported = 16;
    private const int MaxSubjectLength = 128;

    private static readonly TimeSpan Memory = TimeSpan.FromDays(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Entry> _callers = [];

    /// <summary>Serves a connection whose handshake has ended.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        if (connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is not { } certificate)
        {
            await next(connection);
            return;
        }

        var subject = certificate.Subject[..Math.Min(certificate.Subject.Length, MaxSubjectLength)];
        var entry = Open($"{subject} at {(connection.RemoteEndPoint as IPEndPoint)?.Address}", certificate.NotAfter);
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
            foreach (var (caller, entry) in _callers)
            {
                if (entry.Connections == 0 && time.GetElapsedTime(entry.ClosedAt) > Memory)
                {
                    _callers.Remove(caller);
                }
            }

            return
            [
                .. _callers
                    .OrderBy(caller => caller.Value.Expiry)
                    .Take(MaxReported)
                    .Select(caller => new CertificateExpiry(CertificateKind.Caller, caller.Value.Expiry, caller.Key)),
            ];
        }
    }

    private Entry Open(string caller, DateTimeOffset expiry)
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
