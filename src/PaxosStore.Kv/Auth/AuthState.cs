using System.Collections.Immutable;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// The immutable set of users, roles and tokens in the replicated state. It has its own revision, the auth revision,
/// which is independent of the key revision.
/// </summary>
public sealed partial record AuthState
{
    /// <summary>
    /// The name of the administrator role, and of the user that must exist before authentication can be enabled.
    /// </summary>
    public const string Root = "root";

    /// <summary>The user of Consul's anonymous token, which stands for every client that sends no token.</summary>
    public const string Anonymous = "consul-00000000-0000-0000-0000-000000000002";

    // The first byte of a catalog permission key is its AclResource, from 1 to 8. These ranges leave out 7,
    // AclResource.Acl, because a caller who may write ACLs can read the secrets of the tokens.
    private static readonly KeyRange[] CatalogWithoutAcls =
    [
        new(new byte[] { 1 }, new byte[] { 7 }) { Space = KeySpace.Catalog },
        new(new byte[] { 8 }, new byte[] { 9 }) { Space = KeySpace.Catalog },
    ];

    private AuthState() => ConsulGuest = CreateConsulGuest(Apis);

    /// <summary>Gets the initial state, with authentication disabled and no users or roles.</summary>
    public static AuthState Initial => field ??= new AuthState();

    /// <summary>Gets whether authentication is enabled. See <see cref="IsOpen"/> for its effect on each API.</summary>
    public bool Enabled { get; private init; }

    /// <summary>Gets the settings that keep the APIs apart.</summary>
    public ApiSettings Apis { get; private init; } = ApiSettings.Default;

    /// <summary>Gets the auth revision, which increases with every change to users or roles.</summary>
    public long Revision { get; private init; } = 1;

    /// <summary>Users by name.</summary>
    public ImmutableSortedDictionary<string, AuthUser> Users { get; private init; } =
        ImmutableSortedDictionary.Create<string, AuthUser>(StringComparer.Ordinal);

    /// <summary>Roles by name.</summary>
    public ImmutableSortedDictionary<string, AuthRole> Roles { get; private init; } =
        ImmutableSortedDictionary.Create<string, AuthRole>(StringComparer.Ordinal);

    /// <summary>The log time at which the next token expires, or null if there is no token.</summary>
    public TimeSpan? NextTokenDeadline => Tokens.NextDeadline;

    internal AuthTokens Tokens { get; private init; } = AuthTokens.None;

    /// <summary>
    /// The permissions of a caller without credentials while the Consul API is open: the keys under Consul's root, and
    /// the catalog except for its ACLs.
    /// </summary>
    internal AuthRole ConsulGuest { get; private init; }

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

    /// <summary>
    /// Checks that the caller exists, and that its credentials were verified after their last change. A change of roles
    /// needs no new sign-in, because each check uses the current permissions.
    /// </summary>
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

        if (!Users.TryGetValue(knownCaller.User, out var user))
        {
            return knownCaller.AuthRevision < Revision ? KvErrorCode.AuthOldRevision : KvErrorCode.PermissionDenied;
        }

        return knownCaller.AuthRevision < user.ValidFrom ? KvErrorCode.AuthOldRevision : KvErrorCode.None;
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

        return GrantsOf(caller!.Value).Allows(access, range) && CeilingOf(caller.Value)?.Allows(access, range) != false
            ? KvErrorCode.None
            : KvErrorCode.PermissionDenied;
    }

    /// <summary>
    /// Returns whether the caller may read at least one key in a range. Call <see cref="CheckUser"/> first.
    /// </summary>
    internal bool MayReadAny(Caller? caller, in KeyRange range) =>
        IsRoot(caller) || GrantsOf(caller!.Value).AllowsReadingAny(range);

    /// <summary>
    /// Returns whether the grants of a valid caller cover two internal keys and all keys between them.
    /// </summary>
    internal bool GrantsAll(Caller caller, Access access, byte[] first, byte[] last) =>
        GrantsOf(caller).AllowsAll(access, first, last) && CeilingOf(caller)?.AllowsAll(access, first, last) != false;

    /// <summary>Returns the user who owns the caller's leases, or null if they count for its address.</summary>
    internal Grantee? FindGrantee(Caller? caller) =>
        caller is { Kind: CallerKind.User, IsAnonymous: false, User: { } name } && Users.TryGetValue(name, out var user)
            ? new Grantee(user.Name, user.AddedAt)
            : null;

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

    /// <summary>Returns a state with authentication, whose only user has only one permission.</summary>
    internal static AuthState Granting(string user, Permission permission) =>
        Initial with
        {
            Enabled = true,
            Users = Initial.Users.Add(user, new AuthUser(user, PasswordHash: null, [user])),
            Roles = Initial.Roles.Add(user, new AuthRole(user, [permission])),
        };

    /// <summary>Returns whether the caller has unrestricted access. Call <see cref="CheckUser"/> first.</summary>
    internal bool IsRoot(Caller? caller) =>
        !Enabled || caller is { IsMember: true } || (caller!.Value.Ceiling is null && HasRole(caller.Value, Root));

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

    private static AuthRole CreateConsulGuest(ApiSettings apis)
    {
        KeyRange[] own = [KeyRange.Prefix(apis.UnderRoot([])), .. CatalogWithoutAcls];
        return new AuthRole("", [.. own.Select(range => new Permission(Access.ReadWrite, range))]);
    }

    private bool HasRole(Caller caller, string role) => caller.GuestOf is null && Users[caller.User].Has(role);

    private GrantUnion? CeilingOf(Caller caller) =>
        caller.Ceiling is { } ceiling ? new GrantUnion(Roles, [], ceiling.Grants) : null;

    /// <summary>A guest of ZooKeeper has no grants, because znodes have ACLs of their own.</summary>
    private GrantUnion GrantsOf(Caller caller)
    {
        if (caller.GuestOf is { } api)
        {
            return new GrantUnion(Roles, [], api == ClientApi.Consul ? ConsulGuest.Grants : null);
        }

        var user = Users[caller.User];
        if (CeilingOf(caller) is { } ceiling && user.IsRoot)
        {
            return ceiling;
        }

        return user.Roles.Length <= MergedGrants.MaxUnmergedRoles
            ? new GrantUnion(Roles, user.Roles, other: null)
            : new GrantUnion(Roles, [], Merged.Get(user, Roles));
    }
}
