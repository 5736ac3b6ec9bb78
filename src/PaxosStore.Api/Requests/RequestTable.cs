using System.Runtime.InteropServices;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>The counters of one request, or of many.</summary>
internal readonly record struct RequestCounts
{
    public long Requests { get; init; }

    /// <summary>Gets the size of the requests and their replies.</summary>
    public long Bytes { get; init; }

    public long Errors { get; init; }

    /// <summary>Gets the number of watches and blocking queries that were started.</summary>
    public long Watches { get; init; }

    /// <summary>Gets the number of requests in <see cref="Time"/>. One that waits for a change is not timed.</summary>
    public long Timed { get; init; }

    public TimeSpan Time { get; init; }

    /// <summary>Returns the counters of one request, which is not timed if <paramref name="time"/> is null.</summary>
    public static RequestCounts Of(long bytes, TimeSpan? time, bool hasFailed = false, long watches = 0) =>
        new()
        {
            Requests = 1,
            Bytes = bytes,
            Errors = hasFailed ? 1 : 0,
            Watches = watches,
            Timed = time is null ? 0 : 1,
            Time = time.GetValueOrDefault(),
        };

    public RequestCounts Add(in RequestCounts other) =>
        new()
        {
            Requests = Requests + other.Requests,
            Bytes = Bytes + other.Bytes,
            Errors = Errors + other.Errors,
            Watches = Watches + other.Watches,
            Timed = Timed + other.Timed,
            Time = Time + other.Time,
        };
}

/// <summary>The requests of one client for one prefix.</summary>
internal readonly record struct RequestRow(Author Client, string Prefix, RequestCounts Counts);

/// <summary>
/// Counts the requests of the last five to ten seconds by client and prefix. Clients choose names, addresses and keys,
/// so a filling table gives up detail: first the prefix of new rows, then their address, then their user. No request
/// goes uncounted.
/// </summary>
internal sealed class RequestTable(TimeProvider time)
{
    /// <summary>Stands for the values that the table had no space for.</summary>
    public const string Others = "(others)";

    /// <summary>The rows that each level of detail may add in one window.</summary>
    public const int RowsPerLevel = 512;

    public static readonly TimeSpan Window = TimeSpan.FromSeconds(5);

    private const int MaxPrefixBytes = 64;

    private readonly Lock _gate = new();
    private Dictionary<(Author Client, string Prefix), RequestCounts> _current = [];
    private Dictionary<(Author Client, string Prefix), RequestCounts> _previous = [];
    private long _currentSince = time.GetTimestamp();
    private TimeSpan _previousDuration;

    /// <summary>Returns the first two levels of a key, without its last part.</summary>
    public static string PrefixOf(ReadOnlySpan<byte> key)
    {
        var head = key[..Math.Min(key.Length, MaxPrefixBytes)];
        var length = 0;
        for (var (i, levels) = (1, 0); i < head.Length && levels < 2; i++)
        {
            if (head[i] == '/')
            {
                length = i + 1;
                levels++;
            }
        }

        return Encoding.UTF8.GetString(length == 0 ? head : head[..length]);
    }

    public void Add(Author client, string prefix, in RequestCounts counts)
    {
        lock (_gate)
        {
            Advance();
            var key = (client, prefix);
            for (
                var level = 1;
                level <= 3 && _current.Count >= level * RowsPerLevel && !_current.ContainsKey(key);
                level++
            )
            {
                key = (
                    level == 1 ? client : new Author(client.Source, level == 2 ? client.User : Others, Others),
                    Others
                );
            }

            ref var sum = ref CollectionsMarshal.GetValueRefOrAddDefault(_current, key, out _);
            sum = sum.Add(counts);
        }
    }

    /// <summary>Returns the rows and the time that they cover. A client and a prefix can have two rows.</summary>
    public (TimeSpan Duration, List<RequestRow> Rows) Read()
    {
        lock (_gate)
        {
            Advance();
            var rows = _previous
                .Concat(_current)
                .Select(row => new RequestRow(row.Key.Client, row.Key.Prefix, row.Value));
            return (_previousDuration + time.GetElapsedTime(_currentSince), [.. rows]);
        }
    }

    private void Advance()
    {
        var age = time.GetElapsedTime(_currentSince);
        if (age < Window)
        {
            return;
        }

        (_previous, _current) = (_current, _previous);
        _current.Clear();
        if (age >= 2 * Window)
        {
            _previous.Clear();
        }

        _previousDuration = age < 2 * Window ? age : Window;
        _currentSince = time.GetTimestamp();
    }
}
