using PaxosStore.Dashboard.Common;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Locks;

/// <summary>A client's place in a lock: as its holder, or in its queue.</summary>
/// <param name="Session">The session or lease of the client.</param>
/// <param name="Value">The value that the client stored, which often names it.</param>
/// <param name="Link">The address of the key or znode.</param>
/// <param name="Age">The time since the client asked for the lock.</param>
/// <param name="IsHolder">Whether the client holds the lock, or null if that is unknown.</param>
public sealed record Claim(string Session, string Value, string Link, Age Age, bool? IsHolder)
{
    /// <summary>Gets the name or address of the client, or an empty string.</summary>
    public string Client { get; init; } = "";
}

/// <summary>A lock or an election.</summary>
/// <param name="Api">The API of its clients.</param>
/// <param name="Name">The name.</param>
/// <param name="Claims">The first claims, holders first.</param>
/// <param name="Count">The number of all claims.</param>
public sealed record LockRow(string Api, string Name, IReadOnlyList<Claim> Claims, int Count)
{
    internal const int MaxClaims = 10;

    /// <summary>Gets whether the claims may as well be instances of a service, which hold and await nothing.</summary>
    internal bool MayBeRegistry { get; init; }

    /// <summary>Gets what the claims can't show, or null.</summary>
    internal string? Note { get; init; }

    /// <summary>Gets the value that names the holders of a Consul semaphore, until the report is loaded.</summary>
    internal StoredValue? HolderList { get; init; }
}

/// <summary>An etcd lease, a Consul session or a ZooKeeper session.</summary>
/// <param name="Api">The API.</param>
/// <param name="Id">The ID in the format of the API.</param>
/// <param name="Client">The name or address of the client, if it is known.</param>
/// <param name="Expiry">The condition under which the session ends.</param>
/// <param name="Entries">The names and addresses of the first keys or znodes that it owns.</param>
/// <param name="Count">The number of all keys or znodes that it owns.</param>
/// <param name="End">The command that ends it, or null if the visitor may not.</param>
public sealed record SessionRow(
    string Api,
    string Id,
    string Client,
    string Expiry,
    IReadOnlyList<(string Name, string Link)> Entries,
    int Count,
    KvCommand? End
);

/// <summary>A key with a lease, or an ephemeral znode, that is no claim to a lock.</summary>
/// <param name="Api">The API.</param>
/// <param name="Name">The name.</param>
/// <param name="Session">The lease or session.</param>
/// <param name="Read">Reads the value and the age.</param>
internal sealed record LeasedEntry(string Api, string Name, string Session, Func<Claim> Read)
{
    /// <summary>Gets whether it is named as Patroni and most other programs name the key of their election.</summary>
    public bool IsLeaderKey => Name.EndsWith("/leader", StringComparison.Ordinal);

    public LockRow ToRow() =>
        new(Api, Name, [Read()], 1) { Note = "A leader key has no queue, so other candidates are unknown." };
}

/// <summary>The first locks, leased entries and sessions of each API that match a search.</summary>
/// <param name="Locks">The locks, and the leader keys.</param>
/// <param name="Leased">The other entries that end with a lease or a session.</param>
/// <param name="Sessions">The sessions.</param>
/// <param name="IsPartial">Whether more match.</param>
public sealed record LockReport(
    IReadOnlyList<LockRow> Locks,
    IReadOnlyList<LockRow> Leased,
    IReadOnlyList<SessionRow> Sessions,
    bool IsPartial
) : ILoadable<LockReport>
{
    /// <inheritdoc/>
    public void FindLargeValues(ref List<LargeValue>? found)
    {
        foreach (var row in Locks)
        {
            row.HolderList?.FindLargeValues(ref found);
        }
    }

    /// <inheritdoc/>
    public LockReport Load(ILoadedValues values)
    {
        var locks = Locks
            .Select(row => ConsulSemaphore.Resolve(row, values))
            .Select(row => row with { Claims = [.. row.Claims.Take(LockRow.MaxClaims)], HolderList = null });
        return this with { Locks = [.. locks] };
    }
}
