using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>An immutable set of tokens, indexed by ID, by deadline and by user.</summary>
internal sealed class AuthTokens
{
    private readonly ImmutableSortedDictionary<string, AuthToken> _byId;
    private readonly ImmutableSortedSet<(TimeSpan Deadline, string Id)> _byDeadline;
    private readonly FairIndex<string> _byUser;

    private AuthTokens(
        ImmutableSortedDictionary<string, AuthToken> byId,
        ImmutableSortedSet<(TimeSpan Deadline, string Id)> byDeadline,
        FairIndex<string> byUser,
        UInt128 sum
    )
    {
        _byId = byId;
        _byDeadline = byDeadline;
        _byUser = byUser;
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
            new FairIndex<string>(StringComparer.Ordinal),
            0
        );

    public int Count => _byId.Count;

    /// <summary>All tokens in the order of their IDs.</summary>
    public IEnumerable<KeyValuePair<string, AuthToken>> All => _byId;

    /// <summary>Sum of the hashes of all tokens.</summary>
    public UInt128 Sum { get; }

    /// <summary>The earliest deadline, or null if there is no token.</summary>
    public TimeSpan? NextDeadline => _byDeadline.IsEmpty ? null : _byDeadline.Min.Deadline;

    /// <summary>The token that a full table evicts: the first to expire of the user who has the most.</summary>
    public string Victim => _byUser.Victim;

    public AuthToken? Find(string id) => _byId.GetValueOrDefault(id);

    public AuthTokens Set(string id, AuthToken token)
    {
        var others = Remove(id);
        return new AuthTokens(
            others._byId.Add(id, token),
            others._byDeadline.Add((token.Deadline, id)),
            others._byUser.Add(token.User, token.Deadline, id, size: 1),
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
            _byUser.Remove(token.User, token.Deadline, id, size: 1),
            Sum - AuthHash.Compute(id, token)
        );
    }

    /// <summary>Returns the IDs of a user's tokens.</summary>
    public IEnumerable<string> Of(string user) => _byUser.Of(user);

    /// <summary>Returns the IDs of the tokens that have expired by <paramref name="now"/>, oldest first.</summary>
    public IEnumerable<string> FindExpired(TimeSpan now) =>
        _byDeadline.TakeWhile(token => token.Deadline <= now).Select(token => token.Id);
}
