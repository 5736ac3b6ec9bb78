using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api;

/// <summary>Why a client is not signed in.</summary>
internal enum SignInFailure
{
    /// <summary>Its password is wrong.</summary>
    Password,

    /// <summary>It has sent no certificate, or one that the port refuses.</summary>
    Certificate,

    /// <summary>Its request has no valid credentials.</summary>
    Credentials,
}

/// <summary>
/// Counts and logs the clients that fail to sign in, and finds those among them that were working. Healthy members
/// prove little: after a changed password or option, Patroni demotes its primary while every other check passes.
/// </summary>
/// <remarks>
/// A failure counts against a client only if that client has worked from the same address, and has not worked since.
/// So a port scanner, or somebody who guesses passwords, fills the log but is no problem of the cluster. The monitor
/// is thread-safe, and knows nothing from before the member's start.
/// </remarks>
internal sealed class SignInMonitor
{
    private const int MaxEntries = 4_096;
    private const int MaxListed = 256;
    private const int MaxLockouts = 8;
    private const int MaxSampled = 4;

    // One mistyped password is no lockout.
    private const int MinFailures = 3;
    private static readonly TimeSpan MinDuration = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan MinServiceTime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Recent = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Memory = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<ClientKey, Use> _uses = [];
    private readonly Dictionary<(string User, string Address), Streak> _streaks = [];
    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly long _startedAt;
    private readonly ILogger _logger;
    private readonly LogThrottle _throttle;
    private readonly long[] _totals = new long[Enum.GetValues<SignInFailure>().Length];
    private int _added;

    public SignInMonitor(TimeProvider time, ILogger<SignInMonitor> logger, IMeterFactory? meters = null)
    {
        _time = time;
        _startedAt = time.GetTimestamp();
        _logger = logger;
        _throttle = new LogThrottle(time);
        meters
            ?.CreateApiMeter()
            .CreateObservableCounter(
                "paxosstore_sign_in_failures_total",
                () => Enum.GetValues<SignInFailure>().Select(Measure),
                description: "Wrong passwords, refused certificates, and requests without valid credentials."
            );
    }

    private TimeSpan Now => _time.GetElapsedTime(_startedAt);

    /// <summary>Records a request that the member has admitted.</summary>
    /// <param name="client">The client. Its user must exist, or be empty on an open API.</param>
    /// <param name="usesCertificate">Whether only a certificate has named the user.</param>
    /// <param name="presence">The request's presence, or null for a command of an operator.</param>
    public void RecordSuccess(ClientKey client, bool usesCertificate, Presence? presence)
    {
        var now = Now;
        var use = _uses.GetValueOrDefault(client) ?? Add(client, now);
        if (!use.IsRunning(now))
        {
            use.RunsSince = now;
        }

        use.WorkedAt = now;
        use.UsesCertificate = usesCertificate;
        presence?.MoveTo(use);
    }

    /// <summary>Records a failure.</summary>
    /// <param name="user">The user that the client has named, or empty. It must not be an unchecked text.</param>
    /// <param name="address">The client's IP address.</param>
    /// <param name="failure">The kind of failure.</param>
    /// <param name="reason">The failure in words, such as "its password is wrong".</param>
    public void RecordFailure(string user, string address, SignInFailure failure, string reason)
    {
        Interlocked.Increment(ref _totals[(int)failure]);
        var streak = Extend(user, address, reason);

        // A single request without credentials is normal: a token has expired, or a browser asks before it signs in.
        if ((failure != SignInFailure.Credentials || streak.IsPersistent) && _throttle.ShouldLog($"{user} {reason}"))
        {
            _logger.SignInFailed(address, user, reason);
        }
    }

    /// <summary>
    /// Returns the clients of the last hour, the running ones first. Each kind has its own limit, so that a crowd with
    /// credentials hides no client without them.
    /// </summary>
    public ActiveClient[] ListActive()
    {
        var now = Now;
        var kinds =
            from entry in _uses.ToArray()
            let client = Describe(entry.Key, entry.Value, now)
            where client.IsRunning || now - entry.Value.WorkedAt < Memory
            orderby client.IsRunning descending, entry.Value.WorkedAt descending
            group client by (client.Api, client.User.Length == 0, client.UsesCertificate);
        return [.. kinds.SelectMany(kind => kind.Take(MaxListed))];
    }

    /// <summary>Returns a few of each API's running clients without a user.</summary>
    public ActiveClient[] SampleAnonymous()
    {
        var now = Now;
        var apis =
            from entry in _uses
            where entry.Key.User.Length == 0 && entry.Value.IsRunning(now)
            group entry by entry.Key.Api;
        return [.. apis.SelectMany(api => api.Take(MaxSampled), (_, entry) => Describe(entry.Key, entry.Value, now))];
    }

    /// <summary>Enumerates the addresses of the known clients. They can repeat.</summary>
    public IEnumerable<string> ListAddresses() => _uses.Select(entry => entry.Key.Address);

    /// <summary>Returns the clients that were working and are now refused, or null if there is none.</summary>
    public Lockout[]? FindLockouts()
    {
        var now = Now;
        ILookup<string, (string User, Streak Streak)> streaks;
        lock (_gate)
        {
            streaks = _streaks
                .Where(entry => entry.Value.IsPersistent && now - entry.Value.LastAt < Recent)
                .ToLookup(entry => entry.Key.Address, entry => (entry.Key.User, entry.Value));
        }

        var lockouts =
            from entry in streaks.Count == 0 ? [] : _uses.ToArray()
            from failing in streaks[entry.Key.Address]
            where Concerns(failing.User, failing.Streak, entry.Key, entry.Value)
            select new Lockout(Describe(entry.Key, entry.Value, now), failing.Streak.Reason);
        return lockouts.Take(MaxLockouts).ToArray() is [_, ..] found ? found : null;
    }

    /// <summary>
    /// A failure without a user may come from any program at its address. It is blamed only on a service that was
    /// running there when the failures began, and that has been silent since. A single command is no service.
    /// </summary>
    private static bool Concerns(string user, Streak streak, ClientKey client, Use use) =>
        use.WorkedAt <= streak.FirstAt
        && (
            user.Length > 0
                ? user == client.User
                : streak.FirstAt - use.RanAt < Recent && use.RanAt - use.RunsSince >= MinServiceTime
        );

    private static ActiveClient Describe(ClientKey client, Use use, TimeSpan now) =>
        new(client.User, client.Address, client.Api)
        {
            UsesCertificate = use.UsesCertificate,
            IsRunning = use.IsRunning(now),
        };

    private Streak Extend(string user, string address, string reason)
    {
        var now = Now;
        lock (_gate)
        {
            if (_streaks.Count >= MaxEntries)
            {
                var oldest = _streaks.OrderBy(entry => entry.Value.LastAt).Take(MaxEntries / 4).ToList();
                oldest.ForEach(entry => _streaks.Remove(entry.Key));
            }

            var goesOn =
                _streaks.TryGetValue((user, address), out var streak)
                && now - streak.LastAt < Recent
                && !HasWorkedSince(user, address, streak);
            return _streaks[(user, address)] = goesOn
                ? new Streak(streak!.FirstAt, now, streak.Count + 1, reason)
                : new Streak(now, now, Count: 1, reason);
        }
    }

    // Failures without a user keep their streak. Otherwise a probe that fails all day would begin a new one after each
    // success of a service at its address, and be blamed on that service as soon as it pauses.
    private bool HasWorkedSince(string user, string address, Streak streak) =>
        user.Length > 0
        && Enum.GetValues<ClientApi>()
            .Any(api => _uses.GetValueOrDefault(new ClientKey(user, address, api))?.WorkedAt > streak.FirstAt);

    private Use Add(ClientKey client, TimeSpan now)
    {
        if (Interlocked.Increment(ref _added) % MaxEntries == 0)
        {
            var idle = _uses.ToArray().Where(entry => !entry.Value.HasOpenRequest);
            foreach (var entry in idle.OrderByDescending(entry => entry.Value.WorkedAt).Skip(MaxEntries))
            {
                _uses.TryRemove(entry);
            }
        }

        return _uses.GetOrAdd(client, new Use(this) { WorkedAt = now });
    }

    private Measurement<long> Measure(SignInFailure failure) =>
        new(_totals[(int)failure], KeyValuePair.Create("cause", (object?)failure.ToString().ToLowerInvariant()));

    /// <summary>A user at an address, on one API.</summary>
    internal readonly record struct ClientKey(string User, string Address, ClientApi Api);

    /// <summary>Failures with less than a minute between them.</summary>
    private sealed record Streak(TimeSpan FirstAt, TimeSpan LastAt, int Count, string Reason)
    {
        public bool IsPersistent => Count >= MinFailures && LastAt - FirstAt >= MinDuration;
    }

    /// <summary>Requests write these times without a lock. Any recent value will do.</summary>
    private sealed class Use(SignInMonitor monitor) : IPresentClient
    {
        private int _openRequests;

        public TimeSpan WorkedAt { get; set; }

        /// <summary>Gets the time at which the last request has ended.</summary>
        public TimeSpan RanAt { get; private set; } = -Memory;

        /// <summary>Gets or sets the time of the first request after a long silence.</summary>
        public TimeSpan RunsSince { get; set; }

        public bool UsesCertificate { get; set; }

        public bool HasOpenRequest => _openRequests > 0;

        public bool IsRunning(TimeSpan now) => HasOpenRequest || now - RanAt < Recent;

        public void AddOpenRequests(int count) => Interlocked.Add(ref _openRequests, count);

        public void OnRequestEnded() => RanAt = monitor.Now;
    }
}
