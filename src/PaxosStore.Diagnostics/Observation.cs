using System.Text.Json;
using PaxosStore.Kv;

namespace PaxosStore.Diagnostics;

/// <summary>A status, and the time since its member built it.</summary>
public sealed record AgedStatus(MemberStatus Status, TimeSpan Age)
{
    /// <summary>The age after which a status decides nothing. Members ask each other every second.</summary>
    public static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(3);

    /// <summary>Gets whether the status is recent enough to be relied on.</summary>
    public bool IsCurrent => Age <= MaxAge;
}

/// <summary>A prefix or a kind of data, and its size.</summary>
public readonly record struct DataPart(string Name, long Bytes);

/// <summary>The cluster as one member sees it.</summary>
/// <param name="Own">The member's status.</param>
/// <param name="Members">Its member list.</param>
/// <param name="Peers">The last status of each peer that has sent one.</param>
public sealed record Observation(MemberStatus Own, IReadOnlyList<MemberInfo> Members, IReadOnlyList<AgedStatus> Peers)
{
    /// <summary>Gets the largest parts of a store that is almost full, if the reader may learn names.</summary>
    public IReadOnlyList<DataPart>? Largest { get; init; }

    /// <summary>Gets the parts of the store that are near their limits, or null if the member lags.</summary>
    public IReadOnlyList<NearLimit>? NearLimits { get; init; }

    /// <summary>Gets the member's recent TLS clients, if the reader may learn names.</summary>
    public IReadOnlyList<TlsCaller>? Callers { get; init; }

    /// <summary>Gets the member's active clients, if the reader may learn names.</summary>
    public IReadOnlyList<ActiveClient>? ActiveClients { get; init; }

    /// <summary>Reads what <see cref="Encode"/> has written. Returns null if the bytes are malformed.</summary>
    public static Observation? TryDecode(ReadOnlySpan<byte> bytes) =>
        StatusJson.TryDecode(bytes, StatusJson.Default.Observation) is { Own: not null } found ? found : null;

    /// <summary>Returns the observation as bytes.</summary>
    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, StatusJson.Default.Observation);

    /// <summary>Returns the member's own status, and then those of its peers.</summary>
    public IEnumerable<AgedStatus> GetStatuses() => Peers.Prepend(new AgedStatus(Own, TimeSpan.Zero));

    /// <summary>Removes the names of keys, users, clients and buckets.</summary>
    public Observation WithoutNames()
    {
        // A client may have shown its old certificate to one member, and its renewed one to another. Without names, the
        // two can't be matched, and the old one would cause a false warning. So report each client's latest expiry.
        var expiries = GetStatuses()
            .SelectMany(aged => aged.Status.Certificates)
            .ToLookup(certificate => certificate.Caller, certificate => certificate.Time);
        return new Observation(Hide(Own), Members, [.. Peers.Select(peer => peer with { Status = Hide(peer.Status) })])
        {
            NearLimits = NearLimits?.Select(part => part with { Name = null }).ToArray(),
        };

        MemberStatus Hide(MemberStatus status) =>
            status with
            {
                Apis = status.Apis is { } apis ? HideClients(apis) : null,
                Backups = status.Backups is { } backups ? backups with { Error = HideError(backups.Error) } : null,
                Bucket = status.Bucket is { } bucket
                    ? bucket with
                    {
                        Error = HideError(bucket.Error),
                        Folder = null,
                    }
                    : null,
                Certificates = [.. status.Certificates.Select(HideCaller)],
            };

        static ServingStatus HideClients(ServingStatus apis) =>
            apis with
            {
                Clients = null,
                AnonymousClients = null,
                LastSeen = null,
                Lockouts = apis.Lockouts?.Select(lockout => lockout with { Client = null }).ToArray(),
            };

        static string? HideError(string? error) => error is null ? null : "its log has the reason";

        CertificateExpiry HideCaller(CertificateExpiry certificate) =>
            certificate.Caller is null ? certificate : new(certificate.Kind, expiries[certificate.Caller].Max());
    }
}
