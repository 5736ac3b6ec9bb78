using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;

namespace PaxosStore.Kv.Znodes;

/// <summary>
/// Checks that the records of a restore have the parents, counters and leases that <see cref="ZnodeEdit"/> relies on.
/// </summary>
internal sealed class ZnodeInvariants(MvccReader reader, IReadOnlyDictionary<long, KeyLease> leases)
{
    private readonly ZnodeTree _tree = new(reader, reader.Revision);

    /// <summary>Returns whether a live record has its place in the tree, and the lease that its kind needs.</summary>
    /// <exception cref="FormatException">The record cannot be decoded.</exception>
    public bool Holds(KeyVersion record)
    {
        var lease = record.Lease == 0 ? null : leases[record.Lease];
        if (record.Key.Length < 2 || lease is { Ending: not LeaseEnding.Znodes })
        {
            return false;
        }

        var table = record.Key[1];
        if (table == ZnodeKeys.Sessions)
        {
            return lease is not null && ZnodeKeys.Session(lease.Id).AsSpan().SequenceEqual(record.Key);
        }

        if (table == ZnodeKeys.Owners)
        {
            return _tree.Live(ZnodeKeys.Session(record.Lease)) is not null;
        }

        if (table == ZnodeKeys.Unadmitted)
        {
            return record.Value.Length == sizeof(long)
                && ZnodeKeys.UnadmittedSession(record.Lease).AsSpan().SequenceEqual(record.Key)
                && _tree.Live(ZnodeKeys.Session(record.Lease)) is not null;
        }

        var path = ZnodeKeys.GetPath(record.Key);
        var isNode = table is ZnodeKeys.Nodes or ZnodeKeys.BuiltIn;
        if (!ZnodePaths.IsValid(path) || !Exists(path))
        {
            return false;
        }

        var key = isNode ? ZnodeKeys.Node(path) : ZnodeKeys.Of(table, path);
        if (!key.AsSpan().SequenceEqual(record.Key))
        {
            return false;
        }

        return table switch
        {
            ZnodeKeys.Nodes or ZnodeKeys.BuiltIn => HoldsNode(record, path),
            ZnodeKeys.Counters => lease is null && _tree.CountersOf(path).Count == _tree.Children(path).Count,
            ZnodeKeys.Timers => lease is { Keys.Count: 1 } && !ZnodePaths.IsBuiltIn(path),
            _ => false,
        };
    }

    private bool HoldsNode(KeyVersion record, string path)
    {
        if (record.Value.Length == 0)
        {
            return false;
        }

        var node = Znode.Decode(record.Value.Read());
        _ = node.Acl.Unpack(RestoreOffer.MaxItems);
        if (record.Lease != node.Owner || node.TtlMs is < 0 or > ZnodeCreate.MaxTtlMs)
        {
            return false;
        }

        if (ZnodePaths.IsBuiltIn(path))
        {
            return node is { Owner: 0, TtlMs: 0, IsContainer: false };
        }

        // The parent must have a record of child counters. That also proves that the parent exists and counts this
        // child, because Holds checks both for every such record.
        var isCounted = _tree.Live(ZnodeKeys.Of(ZnodeKeys.Counters, ZnodePaths.GetParent(path))) is not null;
        var hasSession = _tree.Live(ZnodeKeys.Session(node.Owner)) is not null;
        return isCounted && (node.Owner == 0 || (hasSession && _tree.CountersOf(path).Count == 0));
    }

    private bool Exists(string path) => ZnodePaths.IsBuiltIn(path) || _tree.Live(ZnodeKeys.Node(path)) is not null;
}
