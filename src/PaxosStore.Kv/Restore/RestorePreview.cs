using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Restore;

/// <summary>Tells the sender of a restore which keys and znodes of its backup will not come back.</summary>
public sealed class RestorePreview
{
    private readonly KvView _backup;
    private readonly Dictionary<byte[], HeldKey> _keys = new(KeyEquality.Instance);
    private readonly Dictionary<long, TimeSpan> _deadlines = new(IdEquality.Instance);

    /// <summary>Compares an image with the present leases.</summary>
    /// <param name="image">The backup.</param>
    /// <param name="isOwnBackup">See <see cref="RestoreCommitCommand.IsOwnBackup"/>.</param>
    /// <param name="held">The present leases and their keys.</param>
    /// <param name="now">The present log time.</param>
    public RestorePreview(RestoreImage image, bool isOwnBackup, IEnumerable<HeldKey> held, TimeSpan now)
    {
        ArgumentNullException.ThrowIfNull(image);
        ArgumentNullException.ThrowIfNull(held);
        _backup = image.View;
        Size = _backup.Charged;
        foreach (var key in held)
        {
            Add(key);
        }

        CountEndedSessions();
        foreach (var saved in _backup.Leases.Values)
        {
            if (isOwnBackup)
            {
                CountExpired(saved, now);
            }
            else if (_deadlines.ContainsKey(saved.Id) && LeaseEndings.BelongsToClient(saved))
            {
                CountUnheld(saved, _ => LeftOutReason.Released);
            }
        }
    }

    /// <summary>Gets the keys and znodes of the backup that the store will lack, or have with other content.</summary>
    public LeftOut LeftOut { get; } = new();

    /// <summary>Gets an estimate of the size of the backup together with the keys that stay.</summary>
    public Footprint Size { get; private set; }

    private ZnodeTree Tree => new(_backup);

    private static bool IsZnode(byte[] key) => key is [(byte)KeySpace.Znodes, ZnodeKeys.Nodes, ..];

    private static bool IsEntry(byte[] key) => key is [(byte)KeySpace.User, ..] || IsZnode(key);

    private void Add(HeldKey held)
    {
        _deadlines[held.Lease] = held.Deadline;
        _keys[held.Key] = held;
        var saved = held.Key.Length > 0 ? _backup.Find(held.Key) : null;
        Size += held.Size - (saved?.LiveSize ?? default);
        if (saved is not null && IsEntry(held.Key) && saved.Value.Hash != held.ValueHash)
        {
            // An ephemeral znode can have no children.
            var below = IsZnode(held.Key) ? Tree.CountDescendants(ZnodeKeys.GetPath(held.Key)) : 0;
            LeftOut.Add(LeftOutReason.Held, 1 + below);
        }
    }

    /// <summary>The only history of an image is what <see cref="OutdatedState"/> has done to it.</summary>
    private void CountEndedSessions()
    {
        var history = _backup.History;
        for (var position = history.Seek(_backup.CompactRevision + 1); position < history.End; position++)
        {
            if (history[position] is not { IsTombstone: true, Previous: { } saved } || !IsEntry(saved.Key))
            {
                continue;
            }

            if (!_keys.TryGetValue(saved.Key, out var held))
            {
                LeftOut.Add(LeftOutReason.Session);
            }
            else if (held.ValueHash != saved.Value.Hash)
            {
                LeftOut.Add(LeftOutReason.Held);
            }
        }
    }

    private void CountExpired(KeyLease saved, TimeSpan now)
    {
        if (saved.Ending == LeaseEnding.Delete)
        {
            var lease = ExpiringKeys.WithDeadline(saved, _deadlines.TryGetValue(saved.Id, out var end) ? end : null);
            CountUnheld(lease, key => ExpiringKeys.FindObstacle(lease, key, now));
        }
        else if (
            saved.Deadline <= now
            && ExpiringKeys.FindTtlZnode(saved, Tree) is { } path
            && Tree.Find(path) is { Children.Count: 0 }
            && !_keys.ContainsKey(saved.Keys.Min!)
            && !_keys.ContainsKey(ZnodeKeys.Node(path))
        )
        {
            LeftOut.Add(LeftOutReason.Expired);
        }
    }

    private void CountUnheld(KeyLease saved, Func<byte[], LeftOutReason?> findObstacle)
    {
        foreach (var key in saved.Keys.Where(key => IsEntry(key) && !_keys.ContainsKey(key)))
        {
            if (findObstacle(key) is { } reason)
            {
                LeftOut.Add(reason);
                Size -= _backup.Find(key)!.LiveSize;
            }
        }
    }
}
