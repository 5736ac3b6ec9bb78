using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

// Each change adjusts the size, the checksum and the indexes by the records that it touches. Recomputing them would
// make every sign-in as expensive as a scan of all users, roles and tokens.
public sealed partial record AuthState
{
    /// <summary>The quota cost of all users and roles.</summary>
    internal long Bytes { get; private init; }

    /// <summary>
    /// Counts the work of all changes, for the work limit of a batch. The total depends on when this member loaded the
    /// state, so a command may only use the difference between two readings.
    /// </summary>
    internal long Work { get; init; }

    /// <summary>Gets whether the auth state was never used, in which case snapshots and checksums omit it.</summary>
    internal bool IsUntouched =>
        Revision == 1 && !Enabled && Users.IsEmpty && Roles.IsEmpty && Tokens.Count == 0 && Apis == ApiSettings.Default;

    /// <summary>Gets this state's contribution to the view's checksum.</summary>
    internal UInt128 Sum => IsUntouched ? 0 : AuthHash.ComputeSwitches(this) + RecordSum + Tokens.Sum;

    private UInt128 RecordSum { get; init; }

    private MergedGrants Merged { get; init; } = new();

    private UserIndex<string> ByRole { get; init; } = new(StringComparer.Ordinal);

    private UserIndex<ulong> BySecret { get; init; } = new(Comparer<ulong>.Default);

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
        var state = Initial.With(apis) with { Enabled = enabled, Revision = revision, Tokens = tokens };
        state = roles.Aggregate(state, static (state, role) => state.With(role));
        return users.Aggregate(state, static (state, user) => state.With(user));
    }

    internal static long SizeOf(AuthUser user) =>
        Costs.UserBytes
        + (2L * (user.Name.Length + (user.PasswordHash?.Length ?? 0)))
        + (user.SecretHash == 0 ? 0 : Costs.SecretBytes)
        + user.Roles.Sum(static role => Costs.GrantBytes * (1 + (role.Length / Costs.GrantBytes)));

    /// <summary>A role holds each key twice: in its permissions and in its index.</summary>
    internal static long SizeOf(AuthRole role) =>
        Costs.RoleBytes
        + (2L * role.Name.Length)
        + role.Permissions.Sum(static permission =>
            Costs.PermissionBytes
            + (2L * (permission.Range.Start.Length + (permission.Range.End ?? permission.Range.Start).Length))
        );

    /// <summary>Returns the names of the users who have a role.</summary>
    internal IEnumerable<string> UsersOf(string role) => ByRole.Find(role);

    /// <summary>Returns the names of the users whose Consul token may have a secret with this digest.</summary>
    internal IEnumerable<string> UsersOfSecret(string digest) => BySecret.Find(AuthHash.ComputeSecret(digest));

    /// <summary>Ends a change of users or roles.</summary>
    internal AuthState Next() => this with { Revision = Revision + 1 };

    /// <summary>Creates a user who exists from the next revision on.</summary>
    internal AuthUser CreateUser(string name, string? passwordHash) =>
        new(name, passwordHash, []) { AddedAt = Revision + 1, ValidFrom = Revision + 1 };

    /// <summary>
    /// Returns these users and roles as a replacement for others. Every user counts as new, so each request and stream
    /// that was authenticated before must authenticate again.
    /// </summary>
    internal AuthState Succeed(AuthState replaced)
    {
        var revision = Math.Max(Revision, replaced.Revision) + 1;
        var next = WithoutTokens() with { Revision = revision, Work = replaced.Work };
        return next.WithEachUser(user => user with { AddedAt = revision, ValidFrom = revision });
    }

    /// <summary>Enables or disables authentication. Disabling it revokes all tokens, signed ones too.</summary>
    internal AuthState Switch(bool on) =>
        (on ? this : WithoutTokens().WithEachUser(user => user with { ValidFrom = Revision + 1 }).Next()) with
        {
            Enabled = on,
        };

    /// <summary>Returns the state with other settings. It keeps the revision, because no user changes.</summary>
    public AuthState With(ApiSettings apis) => this with { Apis = apis, ConsulGuest = CreateConsulGuest(apis) };

    internal AuthState With(AuthUser user)
    {
        // Reuse the strings that the state already holds, so that 10,000 users of one role do not keep 10,000 copies of
        // its name.
        var roles = ImmutableArray.CreateRange(user.Roles, role => Roles.GetValueOrDefault(role)?.Name ?? role);
        var before = Users.GetValueOrDefault(user.Name);
        user = user with { Name = before?.Name ?? user.Name, Roles = roles };
        return Replace(before, user) with { Users = Users.SetItem(user.Name, user) };
    }

    /// <summary>Removes a user and its tokens, if it exists.</summary>
    internal AuthState WithoutUser(string name) =>
        SignOut(name).Replace(Users.GetValueOrDefault(name), null) with
        {
            Users = Users.Remove(name),
        };

    internal AuthState With(AuthRole role) =>
        Count(Roles.GetValueOrDefault(role.Name), -1).Count(role, 1) with
        {
            Roles = Roles.SetItem(role.Name, role),
            Merged = new MergedGrants(),
        };

    /// <summary>Removes a role, and revokes it from its users.</summary>
    internal AuthState WithoutRole(string name)
    {
        var state = UsersOf(name)
            .Aggregate(this, (state, user) => state.With(Users[user].With(name, isGranted: false)));
        return state.Count(Roles.GetValueOrDefault(name), -1) with
        {
            Roles = Roles.Remove(name),
            Merged = new MergedGrants(),
        };
    }

    internal AuthState WithToken(string id, AuthToken token) => WithTokens(Tokens.Set(id, token));

    internal AuthState WithoutToken(string id) => WithTokens(Tokens.Remove(id));

    internal AuthState WithoutTokens() => this with { Tokens = AuthTokens.None };

    /// <summary>Revokes the tokens of a user.</summary>
    internal AuthState SignOut(string user) => Without(Tokens.Of(user));

    /// <summary>Removes expired tokens, a bounded number at a time.</summary>
    internal AuthState Expire(TimeSpan now) =>
        Tokens.NextDeadline <= now ? Without(Tokens.FindExpired(now).Take(Costs.MaxTokenExpiriesPerBatch)) : this;

    private static long UnitsOf(long bytes) => bytes / Costs.WrittenBytesPerUnit;

    private AuthState Without(IEnumerable<string> tokenIds) =>
        tokenIds.Aggregate(this, static (state, id) => state.WithoutToken(id));

    private AuthState WithTokens(AuthTokens tokens) =>
        this with
        {
            Tokens = tokens,
            Work = Work + UnitsOf(Costs.TokenBytes),
        };

    private AuthState WithEachUser(Func<AuthUser, AuthUser> change) =>
        Users.Values.Aggregate(this, (state, user) => state.With(change(user)));

    private AuthState Replace(AuthUser? before, AuthUser? after)
    {
        var (byRole, bySecret) = (ByRole, BySecret);
        foreach (var role in before?.Roles.Where(role => after?.Has(role) != true) ?? [])
        {
            byRole = byRole.Remove(role, before!.Name);
        }

        foreach (var role in after?.Roles.Where(role => before?.Has(role) != true) ?? [])
        {
            byRole = byRole.Add(role, after!.Name);
        }

        if (before?.SecretHash != after?.SecretHash)
        {
            bySecret = before is { SecretHash: not 0 } ? bySecret.Remove(before.SecretHash, before.Name) : bySecret;
            bySecret = after is { SecretHash: not 0 } ? bySecret.Add(after.SecretHash, after.Name) : bySecret;
        }

        return Count(before, -1).Count(after, 1) with
        {
            ByRole = byRole,
            BySecret = bySecret,
        };
    }

    private AuthState Count(AuthUser? user, int sign) =>
        user is null ? this : Count(SizeOf(user), AuthHash.Compute(user), sign);

    private AuthState Count(AuthRole? role, int sign) =>
        role is null ? this : Count(SizeOf(role), AuthHash.Compute(role), sign);

    private AuthState Count(long bytes, UInt128 hash, int sign) =>
        this with
        {
            Bytes = Bytes + (sign * bytes),
            RecordSum = sign > 0 ? RecordSum + hash : RecordSum - hash,
            Work = Work + UnitsOf(bytes),
        };

    /// <summary>The names of users by a key that several may share.</summary>
    private sealed class UserIndex<TKey>(ImmutableSortedSet<(TKey Key, string User)> entries)
    {
        public UserIndex(IComparer<TKey> keys)
            : this(
                ImmutableSortedSet<(TKey Key, string User)>.Empty.WithComparer(
                    Comparer<(TKey Key, string User)>.Create(
                        (x, y) =>
                            keys.Compare(x.Key, y.Key) is not 0 and var order
                                ? order
                                : string.CompareOrdinal(x.User, y.User)
                    )
                )
            ) { }

        public UserIndex<TKey> Add(TKey key, string user) => new(entries.Add((key, user)));

        public UserIndex<TKey> Remove(TKey key, string user) => new(entries.Remove((key, user)));

        public IEnumerable<string> Find(TKey key)
        {
            var first = entries.IndexOf((key, ""));
            for (var i = first < 0 ? ~first : first; i < entries.Count && Equals(entries[i].Key, key); i++)
            {
                yield return entries[i].User;
            }
        }
    }
}
