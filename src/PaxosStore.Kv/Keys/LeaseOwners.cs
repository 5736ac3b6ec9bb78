using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;

namespace PaxosStore.Kv.Keys;

/// <summary>A lease of etcd's API.</summary>
/// <param name="Id">Its ID.</param>
/// <param name="Owner">The name of its owner; see <see cref="LeaseOwners"/>.</param>
/// <param name="KeyCount">The number of its keys.</param>
public readonly record struct OwnedLease(long Id, string Owner, int KeyCount);

/// <summary>
/// Names the owners of leases: a user, an address, or <c>unknown</c>. A lease stores only a hash, so a deleted user
/// or an address that is no longer known gets a name such as <c>deleted-user-3fa2c1d0</c> or <c>client-90b7e415</c>.
/// </summary>
public static class LeaseOwners
{
    /// <summary>Enumerates the caller's leases in the order of their IDs, or all leases for root.</summary>
    /// <param name="view">The state. It pays for the read.</param>
    /// <param name="caller">A valid caller.</param>
    /// <param name="addresses">The addresses of the known clients.</param>
    public static IEnumerable<OwnedLease> List(KvView view, Caller? caller, IEnumerable<string> addresses)
    {
        ArgumentNullException.ThrowIfNull(view);
        var isRoot = view.Auth.IsRoot(caller);
        Grantee[] own = view.Auth.FindGrantee(caller) is { } user ? [user] : [];
        view.Reader.ChargeRecords(view.Leases.Count + (isRoot ? view.Auth.Users.Count : 0));
        var names = Index(view, isRoot ? ListUsers(view).Concat(addresses.Select(name => new Grantee(name))) : own);
        return from lease in view.Leases.Values
            where lease.Ending == LeaseEnding.Delete && (isRoot || names.ContainsKey(lease.Owner))
            select new OwnedLease(lease.Id, NameOf(lease), lease.Keys.Count);

        string NameOf(KeyLease lease) =>
            names.TryGetValue(lease.Owner, out var name) ? name : names[lease.Owner] = Invent(lease);
    }

    /// <summary>Returns the user that has a <see cref="KeyLease.Owner"/>, or null.</summary>
    internal static string? FindUser(KvView view, ulong owner) =>
        ListUsers(view).FirstOrDefault(user => user.Hash == owner).Name;

    private static IEnumerable<Grantee> ListUsers(KvView view) =>
        view.Auth.Users.Values.Select(user => new Grantee(user.Name, user.AddedAt));

    private static SortedDictionary<ulong, string> Index(KvView view, IEnumerable<Grantee> known)
    {
        var names = new SortedDictionary<ulong, string>();
        foreach (var grantee in known)
        {
            if (grantee.Hash is var hash && view.LeaseHoldings.ContainsKey(hash))
            {
                names[hash] = grantee.Name!;
            }
        }

        return names;
    }

    private static string Invent(KeyLease lease) =>
        lease.Owner == 0 ? "unknown" : $"{(lease.IsOwnedByUser ? "deleted-user" : "client")}-{lease.Owner >> 32:x8}";
}
