using System.Collections.Concurrent;
using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// Users, roles and tokens: a table of the replicated state. Immutable; every change makes a new one. Its revision
/// counts changes of users and roles, not of keys.
/// </summary>
public sealed class AuthState
{
    /// <summary>
    /// Name of the user that must exist before checking can be switched on, and of the role that may do everything.
    /// </summary>
    public const string Root = "root";

    /// <summary>Most tokens. One more ends the token with the earliest deadline.</summary>
    public const int MaxTokens = 100_000;

    internal const int MaxExpiriesPerBatch = 1_000;

    internal static readonly ImmutableSortedSet<string> NoNames = ImmutableSortedSet.Create<string>(
        StringComparer.Ordinal
    );

    private static readonly ImmutableSortedDictionary<string, AuthUser> NoUsers = ImmutableSortedDictionary.Create<
        string,
        AuthUser
    >(StringComparer.Ordinal);
    private static readonly ImmutableSortedDictionary<string, AuthRole> NoRoles = ImmutableSortedDictionary.Create<
        string,
        AuthRole
    >(StringComparer.Ordinal);

    /// <summary>
    /// What each user may do, computed when first asked for. A change of users or roles begins with an empty cache.
    /// </summary>
    private readonly ConcurrentDictionary<string, Grants> _grants;

    private readonly Lazy<UInt128> _hash;

    private AuthState(
        bool enabled,
        long revision,
        ImmutableSortedDictionary<string, AuthUser> users,
        ImmutableSortedDictionary<string, AuthRole> roles,
        ConcurrentDictionary<string, Grants> grants,
        AuthTokens tokens,
        Lazy<UInt128>? hash = null
    )
    {
        Enabled = enabled;
        Revision = revision;
        Users = users;
        Roles = roles;
        _grants = grants;
        Tokens = tokens;
        _hash = hash ?? new Lazy<UInt128>(HashUsersAndRoles);
    }

    /// <summary>Checking is off, and there are no users and roles.</summary>
    public static AuthState Initial { get; } = new(enabled: false, 1, NoUsers, NoRoles, NoGrants(), AuthTokens.None);

    /// <summary>Whether callers are checked.</summary>
    public bool Enabled { get; }

    /// <summary>Grows with every change of users and roles.</summary>
    public long Revision { get; }

    /// <summary>Users by name.</summary>
    public ImmutableSortedDictionary<string, AuthUser> Users { get; }

    /// <summary>Roles by name.</summary>
    public ImmutableSortedDictionary<string, AuthRole> Roles { get; }

    /// <summary>
    /// The caller for what this node does on its own: <see cref="Caller.Node"/>. Null while callers are not checked, so
    /// that members of older versions understand the log during an upgrade.
    /// </summary>
    public Caller? ThisNode => Enabled ? Caller.Node : null;

    internal AuthTokens Tokens { get; }

    /// <summary>
    /// Whether users, roles and tokens were never used. Such a state leaves no trace in snapshots and checksums.
    /// </summary>
    internal bool IsUntouched =>
        ReferenceEquals(this, Initial)
        || (Revision == 1 && !Enabled && Users.IsEmpty && Roles.IsEmpty && Tokens.Count == 0);

    /// <summary>Its share of the view's checksum. Users and roles are hashed again after each change of them.</summary>
    internal UInt128 Sum => IsUntouched ? 0 : _hash.Value + Tokens.Sum;

    /// <summary>The token with that id; null when there is none or it has expired.</summary>
    public AuthToken? Token(string id, TimeSpan logTime) =>
        Tokens.Find(id) is { } token && token.Deadline > logTime ? token : null;

    /// <summary>
    /// Brings a caller whose credentials were checked earlier up to this revision. Null when that user is gone, even if
    /// another user has the name now.
    /// </summary>
    public Caller? Newest(Caller caller) =>
        Users.TryGetValue(caller.User, out var user) && user.AddedAt <= caller.AuthRevision
            ? caller with
            {
                AuthRevision = Revision,
            }
            : null;

    /// <summary>
    /// Whether the caller is known and up to date: <see cref="KvErrorCode.None"/>, or the reason of the refusal.
    /// </summary>
    public KvErrorCode CheckUser(Caller? caller)
    {
        if (!Enabled || caller is { IsNode: true })
        {
            return KvErrorCode.None;
        }

        if (caller is not { } known)
        {
            return KvErrorCode.UserEmpty;
        }

        if (known.AuthRevision < Revision)
        {
            return KvErrorCode.AuthOldRevision;
        }

        return Users.ContainsKey(known.User) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    /// <summary>Whether the caller may do everything.</summary>
    public KvErrorCode CheckAdmin(Caller? caller) =>
        CheckUser(caller) is var error && error != KvErrorCode.None ? error
        : IsRoot(caller) ? KvErrorCode.None
        : KvErrorCode.PermissionDenied;

    /// <summary>Whether the caller has <paramref name="access"/> to all of <paramref name="range"/>.</summary>
    public KvErrorCode Check(Caller? caller, Access access, in KeyRange range)
    {
        var error = CheckUser(caller);
        if (error != KvErrorCode.None || IsRoot(caller))
        {
            return error;
        }

        return GrantsOf(caller!.Value).Allow(access, range) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    /// <summary>Whether the caller may read any key of a range. Valid only after <see cref="CheckUser"/>.</summary>
    internal bool MayReadAny(Caller? caller, in KeyRange range) =>
        IsRoot(caller) || GrantsOf(caller!.Value).Read.Overlaps(range);

    private Grants GrantsOf(Caller caller) =>
        _grants.GetOrAdd(caller.User, static (name, state) => Grants.Of(state.Users[name], state.Roles), this);

    /// <summary>Whether the caller may see a user. Every user may see itself.</summary>
    public KvErrorCode CheckUserGet(Caller? caller, string user) =>
        CheckUser(caller) is var error && error != KvErrorCode.None ? error
        : caller?.User == user ? KvErrorCode.None
        : CheckAdmin(caller);

    /// <summary>Whether the caller may see a role. Every user may see its own roles.</summary>
    public KvErrorCode CheckRoleGet(Caller? caller, string role)
    {
        var error = CheckUser(caller);
        if (error != KvErrorCode.None || !Enabled || caller is { IsNode: true })
        {
            return error;
        }

        return Users[caller!.Value.User].Roles.Contains(role) ? KvErrorCode.None : CheckAdmin(caller);
    }

    /// <summary>Whether the caller may do everything. Valid only after <see cref="CheckUser"/>.</summary>
    internal bool IsRoot(Caller? caller) => !Enabled || caller is { IsNode: true } || Users[caller!.Value.User].IsRoot;

    /// <summary>Restores a state from its parts.</summary>
    internal static AuthState Restore(
        bool enabled,
        long revision,
        IEnumerable<AuthUser> users,
        IEnumerable<AuthRole> roles,
        AuthTokens tokens
    )
    {
        var byName = users.Select(u => KeyValuePair.Create(u.Name, u));
        var rolesByName = roles.Select(r => KeyValuePair.Create(r.Name, r));
        return new AuthState(
            enabled,
            revision,
            NoUsers.AddRange(byName),
            NoRoles.AddRange(rolesByName),
            NoGrants(),
            tokens
        );
    }

    /// <summary>Removes expired tokens, a bounded number at a time.</summary>
    internal AuthState Expire(TimeSpan now) => With(Tokens.Expire(now, MaxExpiriesPerBatch));

    /// <summary>Switches checking on; or off, which ends all tokens.</summary>
    internal AuthState Switch(bool on) =>
        new(on, on ? Revision : Revision + 1, Users, Roles, _grants, on ? Tokens : AuthTokens.None);

    internal AuthState With(AuthTokens tokens) =>
        ReferenceEquals(tokens, Tokens) ? this : new AuthState(Enabled, Revision, Users, Roles, _grants, tokens, _hash);

    internal AuthState With(AuthUser user) => Changed(users: Users.SetItem(user.Name, user));

    internal AuthState With(AuthRole role) => Changed(roles: Roles.SetItem(role.Name, role));

    /// <summary>Replaces users or roles and moves to the next revision.</summary>
    internal AuthState Changed(
        ImmutableSortedDictionary<string, AuthUser>? users = null,
        ImmutableSortedDictionary<string, AuthRole>? roles = null,
        AuthTokens? tokens = null
    ) => new(Enabled, Revision + 1, users ?? Users, roles ?? Roles, NoGrants(), tokens ?? Tokens);

    /// <summary>
    /// Order of permissions in a role: by space, by first key, then by end. The single key comes first and the open end
    /// last.
    /// </summary>
    internal static int Compare(in KeyRange x, in KeyRange y)
    {
        if (x.Space != y.Space)
        {
            return x.Space.CompareTo(y.Space);
        }

        var order = x.Start.Span.SequenceCompareTo(y.Start.Span);
        if (order != 0)
        {
            return order;
        }

        var kind = Kind(x);
        var other = Kind(y);
        return kind != other || kind != 1
            ? kind.CompareTo(other)
            : x.End!.Value.Span.SequenceCompareTo(y.End!.Value.Span);

        static int Kind(in KeyRange range) =>
            range.End is not { } end ? 0
            : end.IsEmpty ? 2
            : 1;
    }

    private UInt128 HashUsersAndRoles()
    {
        var writer = new ByteWriter(1024);
        writer.Flag(Enabled);
        writer.Signed(Revision);
        foreach (var user in Users.Values)
        {
            AuthRecord.Write(writer, user);
        }

        foreach (var role in Roles.Values)
        {
            AuthRecord.Write(writer, role);
        }

        return AuthHash.Of(writer.Written);
    }

    private static ConcurrentDictionary<string, Grants> NoGrants() => new(StringComparer.Ordinal);
}
