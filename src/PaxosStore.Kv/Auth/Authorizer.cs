using System.Collections.Immutable;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// Checks a caller's permissions against one state. Each check returns <see cref="KvErrorCode.None"/> on success.
/// </summary>
internal readonly struct Authorizer(AuthState auth, ImmutableSortedDictionary<long, KeyLease> leases, Caller? caller)
{
    // Caches lease checks, because a command may refer to a large lease many times. Unused without a caller.
    private readonly SortedDictionary<(long Lease, Access Access), KvErrorCode>? _checkedLeases = caller is null
        ? null
        : [];

    /// <summary>Gets whether the caller has unrestricted access. Call <see cref="CheckUser"/> first.</summary>
    public bool IsRoot => auth.IsRoot(caller);

    /// <summary>Checks that the caller exists, and that its credentials are not outdated.</summary>
    public KvErrorCode CheckUser() => auth.CheckUser(caller);

    /// <summary>Checks that the caller has the root role.</summary>
    public KvErrorCode CheckAdmin() => auth.CheckAdmin(caller);

    /// <summary>Checks that the caller has <paramref name="access"/> to all of <paramref name="range"/>.</summary>
    public KvErrorCode Check(Access access, in KeyRange range) => auth.Check(caller, access, range);

    /// <inheritdoc cref="AuthState.MayReadAny"/>
    public bool MayReadAny(in KeyRange range) => auth.MayReadAny(caller, range);

    /// <summary>
    /// Checks that the caller has <paramref name="access"/> to all keys of a client lease. If the lease does not exist,
    /// any valid user passes. A user's lease without keys is only for that user to change.
    /// </summary>
    public KvErrorCode CheckLease(long id, Access access)
    {
        var error = CheckUser();
        if (
            error != KvErrorCode.None
            || IsRoot
            || !leases.TryGetValue(id, out var lease)
            || lease.Ending != LeaseEnding.Delete
        )
        {
            return error;
        }

        if (_checkedLeases!.TryGetValue((id, access), out var cachedResult))
        {
            return cachedResult;
        }

        var isAllowed = lease.Keys.IsEmpty
            ? access == Access.Read || MayChangeUnused(lease)
            : AllowsAll(lease.Keys, 0, lease.Keys.Count - 1, access);
        error = isAllowed ? KvErrorCode.None : KvErrorCode.PermissionDenied;
        _checkedLeases.Add((id, access), error);
        return error;
    }

    /// <summary>
    /// Denying only the revocation would not do. Another user could attach a key of its own and then revoke the lease,
    /// or leave that key there, so that the owner could no longer renew the lease.
    /// </summary>
    private bool MayChangeUnused(KeyLease lease) =>
        !lease.IsOwnedByUser || lease.Owner == auth.FindGrantee(caller)?.Hash;

    /// <summary>
    /// Checks sorted keys as one range, and splits it only if no grant covers it. The work thus depends on the caller's
    /// grants, which an administrator sets, and not on the number of keys.
    /// </summary>
    private bool AllowsAll(ImmutableSortedSet<byte[]> keys, int first, int last, Access access)
    {
        if (auth.GrantsAll(caller!.Value, access, keys[first], keys[last]))
        {
            return true;
        }

        var middle = first + ((last - first) / 2);
        return first < last && AllowsAll(keys, first, middle, access) && AllowsAll(keys, middle + 1, last, access);
    }
}
