using System.Collections.Immutable;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// What a caller may do in one state. Each check returns <see cref="KvErrorCode.None"/> or the reason of the refusal.
/// </summary>
internal readonly struct Authorisation(AuthState auth, ImmutableSortedDictionary<long, KeyLease> leases, Caller? caller)
{
    // A command may name one large lease many times, so each is checked once. Only a named caller gets that far.
    private readonly Dictionary<(long Lease, Access Access), KvErrorCode>? _checkedLeases = caller is null ? null : [];

    /// <summary>Whether the caller may do everything. Valid only after <see cref="CheckUser"/>.</summary>
    public bool IsRoot => auth.IsRoot(caller);

    /// <summary>Whether the caller is known and up to date.</summary>
    public KvErrorCode CheckUser() => auth.CheckUser(caller);

    /// <summary>Whether the caller may do everything.</summary>
    public KvErrorCode CheckAdmin() => auth.CheckAdmin(caller);

    /// <summary>Whether the caller has <paramref name="access"/> to all of <paramref name="range"/>.</summary>
    public KvErrorCode Check(Access access, in KeyRange range) => auth.Check(caller, access, range);

    /// <inheritdoc cref="AuthState.MayReadAny"/>
    public bool MayReadAny(in KeyRange range) => auth.MayReadAny(caller, range);

    /// <summary>
    /// Whether the caller has <paramref name="access"/> to all keys of a client's lease. Any known caller has it to one
    /// that does not exist.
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

        if (_checkedLeases!.TryGetValue((id, access), out var known))
        {
            return known;
        }

        foreach (var key in lease.Keys)
        {
            error = Check(access, KeyRange.SingleKey(key.AsMemory(1)) with { Space = (KeySpace)key[0] });
            if (error != KvErrorCode.None)
            {
                break;
            }
        }

        _checkedLeases.Add((id, access), error);
        return error;
    }
}
