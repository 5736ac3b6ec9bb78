using System.Collections.Immutable;

namespace PaxosStore.Kv.Auth;

/// <summary>An immutable set of tokens, indexed by ID and by deadline.</summary>
internal sealed class AuthTokens
{
    private readonly ImmutableSortedDictionary<string, AuthToken> _byId;
    private readonly ImmutableSortedSet<(TimeSpan Deadline, string Id)> _byDeadline;

    private AuthTokens(
        ImmutableSortedDictionary<string, AuthToken> byId,
        ImmutableSortedSet<(TimeSpan Deadline, string Id)> byDeadline,
        UInt128 sum
    )
    {
        _byId = byId;
        _byDeadline = byDeadline;
        Sum = sum;
    }

    public static AuthTokens None { get; } =
        new(
            ImmutableSortedDictionary.Create<string, AuthToken>(StringComparer.Ordinal),
            ImmutableSortedSet.Create<(TimeSpan Deadline, string Id)>(
                Comparer<(TimeSpan Deadline, string Id)>.Create(
                    (x, y) =>
                        x.Deadline != y.Deadline ? x.Deadline.CompareTo(y.Deadline) : string.CompareOrdinal(x.Id, y.Id)
                )
            ),
            0
        );

    public int Count => _byId.Count;

    /// <summary>All tokens in the order of their IDs.</summary>
    public IEnumerable<KeyValuePair<string, AuthToken>> All => _byId;

    /// <summary>Sum of the hashes of all tokens.</summary>
    public UInt128 Sum { get; }

    /// <summary>The earliest deadline, or null if there is no token.</summary>
    public TimeSpan? NextDeadline => _byDeadline.IsEmpty ? null : _byDeadline.Min.Deadline;

    public AuthToken? Find(string id) => _byId.GetValueOrDefault(id);

    public AuthTokens Set(string id, AuthToken token)
    {
        var others = Remove(id);
        return new AuthTokens(
            others._byId.Add(id, token),
            others._byDeadline.Add((token.Deadline, id)),
            others.Sum + AuthHash.Compute(id, token)
        );
    }

    public AuthTokens Remove(string id)
    {
        if (!_byId.TryGetValue(id, out var token))
        {
            return this;
        }

        return new AuthTokens(
            _byId.Remove(id),
            _byDeadline.Remove((token.Deadline, id)),
            Sum - AuthHash.Compute(id, token)
        );
    }

    public AuthTokens RemoveForUsers(params HashSet<string> users)
    {
        var rest = this;
        foreach (var (id, token) in _byId)
        {
            if (users.Contains(token.User))
            {
                rest = rest.Remove(id);
            }
        }

        return rest;
    }

    /// <summary>Removes up to <paramref name="max"/> tokens that have expired by <paramref name="now"/>.</summary>
    public AuthTokens Expire(TimeSpan now, int max)
    {
        var rest = this;
        for (var i = 0; i < max && rest.Count > 0 && rest._byDeadline.Min.Deadline <= now; i++)
        {
            rest = rest.Remove(rest._byDeadline.Min.Id);
        }

        return rest;
    }

    /// <summary>Removes the token that expires first.</summary>
    public AuthTokens RemoveFirst() => Remove(_byDeadline.Min.Id);
}
