using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api;

/// <summary>Adds the APIs, their load and their certificates to this member's status.</summary>
internal sealed class ApiReporter(
    IOptions<CommonOptions> options,
    IKvStore store,
    RequestMonitor monitor,
    RefusalLog refusals,
    ZnodeGuard znodes,
    UserActivity activity,
    CallerCertificates callers,
    BlockedPorts blocked,
    IEnumerable<ClientTls> ports,
    TimeProvider time
)
{
    private const int MaxClients = 6;

    // The summary is cached for this long, because every peer polls the status, and each summary scans the whole table
    // of requests.
    private static readonly TimeSpan SummaryMaxAge = TimeSpan.FromSeconds(0.5);

    private readonly long _startedAt = time.GetTimestamp();
    private volatile Summary? _summary;

    /// <inheritdoc cref="ApiDescriber"/>
    public MemberStatus Describe(MemberStatus status, IReadOnlyList<string> users)
    {
        var now = time.GetElapsedTime(_startedAt);
        if (_summary is not { } summary || now - summary.At >= SummaryMaxAge)
        {
            _summary = summary = new Summary(now, Summarize(now));
        }

        // A deploy judges a restarted member by its first status with a state. So what shows a wrong option is never
        // taken from the summary, which may be older than that state.
        return status with
        {
            Apis = summary.Apis with
            {
                LacksDefaultToken = LacksDefaultToken(),
                BlockedPorts = [.. blocked.All],
                LastSeen = users.Count == 0 ? null : activity.Find(users),
            },
            ClientTls = ports.FirstOrDefault()?.GetStatus(),
            Certificates =
            [
                .. status.Certificates,
                .. ports.SelectMany(port => port.DescribeCertificates()),
                .. callers.Read(),
            ],
        };
    }

    private ClientLoad ToLoad(IEnumerable<RequestRow> rows, double seconds)
    {
        var (client, prefix, _) = znodes.Redact(store.View, rows.MaxBy(row => row.Counts.Requests));
        var sum = rows.Aggregate(default(RequestCounts), (sum, row) => sum.Add(row.Counts));
        return new ClientLoad(
            client.Source,
            client.User,
            client.Address,
            prefix,
            Math.Round(sum.Requests / seconds, 2),
            Math.Round(sum.Bytes / seconds),
            Math.Round(sum.Errors / seconds, 2)
        );
    }

    private bool LacksDefaultToken() =>
        options.Value.DefaultToken is { Length: > 0 } secret
        && store.HasState
        && !store.View.Auth.IsOpen(ClientApi.Consul)
        && TokenSecrets.IsUnknownOrExpired(store.View, secret, time.GetUtcNow().ToUnixTimeMilliseconds());

    private ServingStatus Summarize(TimeSpan now)
    {
        var (duration, rows) = monitor.Table.Read();
        var seconds = Math.Max(1, duration.TotalSeconds);

        // Only the state tells which prefixes must be hidden, and a member that is starting has requests but no state.
        var clients = store.HasState ? rows.GroupBy(row => row.Client).Select(client => ToLoad(client, seconds)) : [];
        return new ServingStatus(
            options.Value.ServedApis,
            [.. options.Value.TakeOverUrls.Select(url => url.OriginalString)],
            BlockedPorts: []
        )
        {
            Refusals = refusals.GetRecent(),
            Lockouts = monitor.SignIns.FindLockouts(),
            RequestsPerSecond = Math.Round(rows.Sum(row => row.Counts.Requests) / seconds, 2),
            Requests = monitor.Times.Read(now),
            AnonymousClients = monitor.SignIns.SampleAnonymous(),
            Clients = [.. clients.OrderByDescending(client => client.Requests).Take(MaxClients)],
        };
    }

    private sealed record Summary(TimeSpan At, ServingStatus Apis);
}
