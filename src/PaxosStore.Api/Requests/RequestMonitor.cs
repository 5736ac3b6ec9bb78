using System.Globalization;
using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>Counts the finished requests of all APIs, and logs the slow and the refused ones.</summary>
internal sealed class RequestMonitor(
    AuditLog audit,
    SignInMonitor signIns,
    IOptions<CommonOptions> options,
    TimeProvider time,
    ILogger<RequestMonitor> logger
)
{
    private const int MaxKeyBytes = 256;

    private readonly TimeSpan _slowTime = options.Value.SlowRequestTime;
    private readonly LineLimit _slowLines = new(time);
    private readonly LineLimit _deniedLines = new(time);
    private long _invalidZooKeeperRequests;

    /// <summary>Gets how many requests of the ZooKeeper API were malformed, too large or unsupported.</summary>
    public long InvalidZooKeeperRequests => Interlocked.Read(ref _invalidZooKeeperRequests);

    public RequestTable Table { get; } = new(time);

    /// <summary>Gets the durations of the requests that do not wait for a change.</summary>
    public LatencyHistogram Times { get; } = new();

    public AuditLog Audit => audit;

    public SignInMonitor SignIns => signIns;

    /// <summary>Returns the beginning of a key, as text that cannot forge a line of a log.</summary>
    public static string Show(ReadOnlySpan<byte> key) =>
        SafeText.EscapeQuoted(key[..Math.Min(key.Length, MaxKeyBytes)]) + (key.Length > MaxKeyBytes ? "..." : "");

    /// <summary>Describes who was denied what.</summary>
    public static string DescribeDenial(Author client, string operation, ReadOnlySpan<byte> key) =>
        (client.User.Length == 0 ? "a client without a user" : $"user \"{Show(client.User)}\"")
        + $" may not {operation}"
        + (key.IsEmpty ? "" : $" \"{Show(key)}\"");

    public void CountInvalidZooKeeperRequest() => Interlocked.Increment(ref _invalidZooKeeperRequests);

    /// <summary>Counts a request.</summary>
    /// <param name="client">The sender.</param>
    /// <param name="operation">The method or route, which must not come from the client.</param>
    /// <param name="key">The first key or path, if the request has one.</param>
    /// <param name="counts">The cost.</param>
    public void Record(Author client, string operation, ReadOnlySpan<byte> key, in RequestCounts counts)
    {
        Table.Add(client, key.IsEmpty ? operation : RequestTable.PrefixOf(key), counts);
        if (counts.Timed > 0)
        {
            Times.Record(counts.Time / counts.Timed);
        }

        if (_slowTime > TimeSpan.Zero && counts.Time >= _slowTime && _slowLines.Allows(client))
        {
            var (ms, user, shown) = ((long)counts.Time.TotalMilliseconds, Show(client.User), Show(key));
            logger.SlowRequest(ms, client.SourceName, user, client.Address, operation, shown, counts.Bytes);
        }
    }

    /// <summary>Reports a request whose sender is known, but lacks a permission.</summary>
    public void RecordDenial(Author client, string operation, ReadOnlySpan<byte> key)
    {
        audit.RecordRefusal(client, operation, key, "permission denied");
        if (_deniedLines.Allows(client))
        {
            var (user, shown) = (Show(client.User), Show(key));
            logger.PermissionDenied(client.SourceName, user, client.Address, operation, shown);
        }
    }

    /// <summary>Reports a request that needs a user, and has no valid credentials.</summary>
    public void RecordMissingCredentials(Author client, string operation, ReadOnlySpan<byte> key)
    {
        audit.RecordRefusal(client, operation, key, "no valid credentials");
        signIns.RecordFailure(user: "", client.Address, SignInFailure.Credentials, "it sends no valid credentials");
    }

    private static string Show(string text) => SafeText.EscapeQuoted(Encoding.UTF8.GetBytes(text));

    /// <summary>Allows one line for each client in 30 seconds, and ten for all of them.</summary>
    private sealed class LineLimit(TimeProvider time)
    {
        private const int MaxLines = 10;
        private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

        private readonly Lock _gate = new();
        private readonly HashSet<Author> _logged = [];
        private long _since = time.GetTimestamp();

        public bool Allows(Author client)
        {
            lock (_gate)
            {
                if (time.GetElapsedTime(_since) >= Interval)
                {
                    _logged.Clear();
                    _since = time.GetTimestamp();
                }

                return _logged.Count < MaxLines && _logged.Add(client);
            }
        }
    }
}
