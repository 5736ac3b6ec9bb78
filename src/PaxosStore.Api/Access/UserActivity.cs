using System.Collections.Concurrent;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api;

/// <summary>Remembers when each user has last sent a request to this member, since its start. Thread-safe.</summary>
internal sealed class UserActivity(TimeProvider time)
{
    private const int SpareEntries = 1_024;

    private readonly ConcurrentDictionary<string, long> _seenAt = new(StringComparer.Ordinal);
    private int _added;

    /// <summary>Records a request of a user who exists in <paramref name="auth"/>.</summary>
    public void Record(string name, AuthState auth)
    {
        var now = time.GetTimestamp();
        if (_seenAt.TryGetValue(name, out var seenAt))
        {
            // Update the time at most once a second. Each write takes a lock in the dictionary, for which all requests
            // of a user would otherwise contend.
            if (time.GetElapsedTime(seenAt, now).TotalSeconds >= 1)
            {
                _seenAt[name] = now;
            }

            return;
        }

        if (auth.Users.TryGetValue(name, out var user) && _seenAt.TryAdd(user.Name, now))
        {
            RemoveDeletedIfDue(auth);
        }
    }

    /// <summary>Returns the time since each user's last request, or null for a user without one.</summary>
    public Dictionary<string, TimeSpan?> Find(IEnumerable<string> names) =>
        names
            .Take(IStatusSource.MaxUsers)
            .Distinct()
            .ToDictionary(
                name => name,
                name => _seenAt.TryGetValue(name, out var seenAt) ? time.GetElapsedTime(seenAt) : (TimeSpan?)null
            );

    /// <summary>Keeps the table within twice the number of users, at a constant cost for each entry.</summary>
    private void RemoveDeletedIfDue(AuthState auth)
    {
        if (Interlocked.Increment(ref _added) < auth.Users.Count + SpareEntries)
        {
            return;
        }

        _added = 0;
        foreach (var (name, _) in _seenAt.Where(seen => !auth.Users.ContainsKey(seen.Key)))
        {
            _seenAt.TryRemove(name, out _);
        }
    }
}
