using System.Collections.Concurrent;
using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// The immutable set of users, roles and tokens in the replicated state. It has its own revision, the auth revision,
/// which is independent of the key revision.
/// </summary>
public sealed class AuthState
{
    /// <summary>
    /// The name of the administrator role, and of the user that must exist before authentication can be enabled.
    /// </summary>
    public const string Root = "root";

    /// <summary>The memory of one token.</summary>
    internal const int TokenBytes = 320;

    internal const int MaxExpiriesPerBatch = 1_000;

    // The quota cost of a user, a role, a permission or a grant, besides its names and keys.
    internal const long RecordBytes = 256;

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

    /// <summary>Caches each user's effective permissions. Any change to users or roles resets the cache.</summary>
    private readonly ConcurrentDictionary<string, Grants> _grants;

    private Grants? _consulGuest;

    private readonly Lazy<UInt128> _hash;
    private readonly Lazy<long> _bytes;

    private AuthState(
        bool enabled,
        ApiSettings apis,
        long revision,
        ImmutableSortedDictionary<string, AuthUser> users,
        ImmutableSortedDictionary<string, AuthRole> roles,
        ConcurrentDictionary<string, Grants> grants,
        AuthTokens tokens,
        Lazy<UInt128>? hash = null,
        Lazy<long>? bytes = null
    )
    {
        Enabled = enabled;
        Apis = apis;
        Revision = revision;
        Users = users;
        Roles = roles;
        _grants = grants;
        Tokens = tokens;
        _hash = hash ?? new Lazy<UInt128>(HashUsersAndRoles);
        _bytes = bytes ?? new Lazy<long>(() => Users.Values.Sum(SizeOf) + Roles.Values.Sum(SizeOf));
    }

    /// <summary>Gets the initial state, with authentication disabled and no users or roles.</summary>
    public static AuthState Initial { get; } =
        new(enabled: false, ApiSettings.Default, 1, NoUsers, NoRoles, NoGrants(), AuthTokens.None);

    /// <summary>Gets whether authentication is enabled. See <see cref="IsOpen"/> for its effect on each API.</summary>
    public bool Enabled { get; }

    /// <summary>Gets the settings that keep the APIs apart.</summary>
    public ApiSettings Apis { get; }

    /// <summary>Gets the auth revision, which increases with every change to users or roles.</summary>
    public long Revision { get; }

    /// <summary>Users by name.</summary>
    public ImmutableSortedDictionary<string, AuthUser> Users { get; }

    /// <summary>Roles by name.</summary>
    public ImmutableSortedDictionary<string, AuthRole> Roles { get; }

    internal AuthTokens Tokens { get; }

    /// <summary>The quota cost of all users and roles.</summary>
    internal long Bytes => _bytes.Value;

    /// <summary>The log time at which the next token expires, or null if there is no token.</summary>
    public TimeSpan? NextTokenDeadline => Tokens.NextDeadline;

    /// <summary>Gets whether the auth state was never used, in which case snapshots and checksums omit it.</summary>
    internal bool IsUntouched =>
        ReferenceEquals(this, Initial)
        || (
            Revision == 1
            && !Enabled
            && Apis == ApiSettings.Default
            && Users.IsEmpty
            && Roles.IsEmpty
            && Tokens.Count == 0
        );

    /// <summary>
    /// Gets this state's contribution to the view's checksum. Users and roles are rehashed after each change.
    /// </summary>
    internal UInt128 Sum => IsUntouched ? 0 : _hash.Value + Tokens.Sum;

    /// <summary>
    /// Returns whether an API serves callers without credentials. The etcd API reaches all keys and administers the
    /// store, so no other API is closed while it is open. Without a root of its own, the Consul API reaches the same
    /// keys, so it closes at the same time.
    /// </summary>
    public bool IsOpen(ClientApi api) => Apis.IsOpen(api, Enabled);

    /// <summary>Returns a token, or null if it does not exist or has expired.</summary>
    public AuthToken? Token(string id, TimeSpan logTime) =>
        Tokens.Find(id) is { } token && token.Deadline > logTime ? token : null;

    /// <summary>
    /// Updates an authenticated caller to the current auth revision. Returns null if the user was deleted, even if a
    /// new user has the same name.
    /// </summary>
    public Caller? Refresh(Caller caller) =>
        Users.TryGetValue(caller.User, out var user) && user.AddedAt <= caller.AuthRevision
            ? caller with
            {
                AuthRevision = Revision,
            }
            : null;

    /// <summary>Checks that the caller exists and was authenticated at the current auth revision.</summary>
    public KvErrorCode CheckUser(Caller? caller)
    {
        if (!Enabled || caller is { IsMember: true })
        {
            return KvErrorCode.None;
        }

        if (caller is not { } knownCaller)
        {
            return KvErrorCode.UserEmpty;
        }

        if (knownCaller.GuestOf is { } api)
        {
            return IsOpen(api) ? KvErrorCode.None : KvErrorCode.UserEmpty;
        }

        if (knownCaller.AuthRevision < Revision)
        {
            return KvErrorCode.AuthOldRevision;
        }

        return Users.ContainsKey(knownCaller.User) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    /// <summary>Checks that the caller has the root role.</summary>
    public KvErrorCode CheckAdmin(Caller? caller)
    {
        var error = CheckUser(caller);
        if (error != KvErrorCode.None)
        {
            return error;
        }

        return IsRoot(caller) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    /// <summary>Checks that the caller has <paramref name="access"/> to all of <paramref name="range"/>.</summary>
    public KvErrorCode Check(Caller? caller, Access access, in KeyRange range)
    {
        var error = CheckUser(caller);
        if (error != KvErrorCode.None || IsRoot(caller))
        {
            return error;
        }

        return GrantsOf(caller!.Value).Allow(access, range) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    /// <summary>
    /// Returns whether the caller may read at least one key in a range. Call <see cref="CheckUser"/> first.
    /// </summary>
    internal bool MayReadAny(Caller? caller, in KeyRange range) =>
        IsRoot(caller) || GrantsOf(caller!.Value).Read.Overlaps(range);

    private Grants GrantsOf(Caller caller) =>
        caller.GuestOf switch
        {
            null => _grants.GetOrAdd(
                caller.User,
                static (name, state) => Grants.Of(state.Users[name], state.Roles),
                this
            ),
            ClientApi.Consul => _consulGuest ??= Grants.OfConsulGuest(Apis),

            // Znodes have ACLs of their own.
            _ => Grants.None,
        };

    /// <summary>Checks that the caller may view a user. Users may always view themselves.</summary>
    public KvErrorCode CheckUserGet(Caller? caller, string user)
    {
        var error = CheckUser(caller);
        if (error != KvErrorCode.None)
        {
            return error;
        }

        return caller is { GuestOf: null } known && known.User == user ? KvErrorCode.None : CheckAdmin(caller);
    }

    /// <summary>Checks that the caller may view a role. Users may always view their own roles.</summary>
    public KvErrorCode CheckRoleGet(Caller? caller, string role)
    {
        var error = CheckUser(caller);
        if (error != KvErrorCode.None || !Enabled || caller is { IsMember: true })
        {
            return error;
        }

        return HasRole(caller!.Value, role) ? KvErrorCode.None : CheckAdmin(caller);
    }

    /// <summary>Returns whether the caller has unrestricted access. Call <see cref="CheckUser"/> first.</summary>
    internal bool IsRoot(Caller? caller) => !Enabled || caller is { IsMember: true } || HasRole(caller!.Value, Root);

    private bool HasRole(Caller caller, string role) =>
        caller.GuestOf is null && Users[caller.User].Roles.Contains(role);

    /// <summary>Restores a state from its parts.</summary>
    internal static AuthState Restore(
        bool enabled,
        ApiSettings apis,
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
            apis,
            revision,
            NoUsers.AddRange(byName),
            NoRoles.AddRange(rolesByName),
            NoGrants(),
            tokens
        );
    }

    /// <summary>
    /// Returns these users and roles as a replacement for others. Every user counts as new, so each request and stream
    /// that was authenticated before must authenticate again.
    /// </summary>
    internal AuthState Succeed(AuthState replaced)
    {
        var revision = Math.Max(Revision, replaced.Revision) + 1;
        var users = Users.Values.Select(user => user with { AddedAt = revision });
        return Restore(Enabled, Apis, revision, users, Roles.Values, AuthTokens.None);
    }

    /// <summary>Removes expired tokens, a bounded number at a time.</summary>
    internal AuthState Expire(TimeSpan now) => With(Tokens.Expire(now, MaxExpiriesPerBatch));

    /// <summary>Enables or disables authentication. Disabling it revokes all tokens.</summary>
    internal AuthState Switch(bool on) =>
        new(on, Apis, on ? Revision : Revision + 1, Users, Roles, _grants, on ? Tokens : AuthTokens.None);

    internal AuthState With(AuthTokens tokens) =>
        ReferenceEquals(tokens, Tokens)
            ? this
            : new AuthState(Enabled, Apis, Revision, Users, Roles, _grants, tokens, _hash, _bytes);

    /// <summary>Keeps the revision, so that the signed tokens of other APIs stay valid.</summary>
    internal AuthState With(ApiSettings apis) =>
        new(Enabled, apis, Revision, Users, Roles, _grants, Tokens, bytes: _bytes);

    internal AuthState With(AuthUser user) => Changed(users: Users.SetItem(user.Name, user));

    internal AuthState With(AuthRole role) => Changed(roles: Roles.SetItem(role.Name, role));

    /// <summary>Replaces users or roles and moves to the next revision.</summary>
    internal AuthState Changed(
        ImmutableSortedDictionary<string, AuthUser>? users = null,
        ImmutableSortedDictionary<string, AuthRole>? roles = null,
        AuthTokens? tokens = null
    ) => new(Enabled, Apis, Revision + 1, users ?? Users, roles ?? Roles, NoGrants(), tokens ?? Tokens);

    /// <summary>
    /// Compares ranges by key space, start and end. For equal starts, a single key sorts first and an unbounded range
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
            range.End switch
            {
                null => 0,
                { IsEmpty: false } => 1,
                _ => 2,
            };
    }

    internal static long SizeOf(AuthUser user) =>
        RecordBytes
        + user.Name.Length
        + (user.PasswordHash?.Length ?? 0)
        + user.Roles.Sum(role => RecordBytes + role.Length);

    internal static long SizeOf(AuthRole role) =>
        RecordBytes
        + role.Name.Length
        + role.Permissions.Sum(p => RecordBytes + p.Range.Start.Length + (p.Range.End?.Length ?? 0));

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

        Apis.Write(writer);
        return AuthHash.Compute(writer.Written);
    }

    private static ConcurrentDictionary<string, Grants> NoGrants() => new(StringComparer.Ordinal);
}
