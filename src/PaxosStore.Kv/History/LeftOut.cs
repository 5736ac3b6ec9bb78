namespace PaxosStore.Kv.History;

/// <summary>Why a restore or a revert does not put an entry back as it was. The numbers travel to paxosctl.</summary>
public enum LeftOutReason
{
    /// <summary>It had a lease whose deadline is not recorded, or is one of another cluster.</summary>
    UnknownTime = 0,

    /// <summary>A present entry with a lease or a session has its name.</summary>
    Held = 1,

    /// <summary>Its time to live has passed.</summary>
    Expired = 2,

    /// <summary>It stood in the queue of a lock or an election; see <see cref="Expiry.IsQueueEntry"/>.</summary>
    QueueEntry = 3,

    /// <summary>It is an ephemeral znode, or a lock or a semaphore of Consul.</summary>
    Session = 4,

    /// <summary>It is a znode whose parent does not come back, or that has a temporary child or predecessor.</summary>
    Dependent = 5,

    /// <summary>It is another cluster's, and this cluster has the same lease without it.</summary>
    Released = 6,
}

/// <summary>Counts the entries that a restore or a revert leaves out.</summary>
public sealed class LeftOut
{
    private readonly SortedDictionary<LeftOutReason, long> _counts = [];

    /// <summary>Gets the counts that are not zero.</summary>
    public IReadOnlyDictionary<LeftOutReason, long> Counts => _counts;

    /// <summary>Gets their sum.</summary>
    public long Total => _counts.Values.Sum();

    /// <summary>Returns a reason in words, to follow a count.</summary>
    public static string Describe(LeftOutReason reason) =>
        reason switch
        {
            LeftOutReason.Held => "whose place a present key or znode with a lease, a session or a TTL has taken",
            LeftOutReason.Expired => "whose time to live has passed",
            LeftOutReason.QueueEntry => "from the queue of a lock or an election",
            LeftOutReason.Session => "of a session, such as a lock or an ephemeral znode",
            LeftOutReason.Dependent => "that a temporary znode is in the way of",
            LeftOutReason.Released => "that a lease of this cluster has given up since",
            _ => "whose remaining time is unknown; only this cluster's backups record it, since version 0.3",
        };

    internal void Add(LeftOutReason reason, long count = 1) =>
        _counts[reason] = _counts.GetValueOrDefault(reason) + count;
}
