using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>The operations of one transaction of the Consul API, as Consul's documentation describes them.</summary>
/// <param name="keys">The keys that the transaction changes.</param>
/// <param name="catalog">Provides sessions and lock delays.</param>
/// <param name="may">Whether the caller has access to a range of keys.</param>
internal sealed class ModelTxn(ModelDraft keys, ModelCatalog catalog, Func<Access, KeyRange, bool> may)
{
    private readonly List<string> _entries = [];

    /// <summary>Runs the operations. Returns the reply and whether the transaction succeeds.</summary>
    public (string Reply, bool Succeeds) Run(IReadOnlyList<ConsulOp> ops)
    {
        var failures = new List<string>();
        for (var i = 0; i < ops.Count; i++)
        {
            if (Run(ops[i]) is var (error, found))
            {
                failures.Add(ReplyText.Failure(i, error, found));
            }
        }

        return (ReplyText.Consul(failures.Count == 0 ? _entries : [], failures), failures.Count == 0);
    }

    private (ConsulError Error, long Found)? Run(ConsulOp op)
    {
        if (op is ConsulKvOp key)
        {
            return Run(key);
        }

        var hasRights = may(Access.Write, ModelCatalog.Everything);
        return catalog.Run((CatalogOp)op, hasRights, _entries) is { } error ? (error, 0) : null;
    }

    private (ConsulError Error, long Found)? Run(ConsulKvOp op)
    {
        var key = ReplyText.Text(op.Key);
        if (op.Verb == ConsulVerb.GetTree)
        {
            foreach (
                var version in keys.FindByPrefix(key)
                    .Where(v => may(Access.Read, KeyRange.SingleKey(ReplyText.Bytes(v.Key))))
            )
            {
                AddResult(version, withValue: true);
            }

            return null;
        }

        var reads = op.Verb is ConsulVerb.Get or ConsulVerb.GetOrEmpty;
        var checks = op.Verb is ConsulVerb.CheckIndex or ConsulVerb.CheckSession or ConsulVerb.CheckNotExists;
        if (
            !may(
                reads || checks ? Access.Read : Access.Write,
                op.Verb == ConsulVerb.DeleteTree ? KeyRange.Prefix(op.Key) : KeyRange.SingleKey(op.Key)
            )
        )
        {
            return reads ? null : (ConsulError.PermissionDenied, 0);
        }

        var current = keys.Find(key);
        if (reads || checks)
        {
            return ReadOrCheck(op, current);
        }

        return op.Verb >= ConsulVerb.Delete ? Delete(op, key, current) : Write(op, key, current);
    }

    private (ConsulError, long)? ReadOrCheck(ConsulKvOp op, ModelKeyValue? current)
    {
        if (op.Verb == ConsulVerb.CheckNotExists)
        {
            return current is null ? null : (ConsulError.KeyExists, 0);
        }

        if (current is null)
        {
            return op.Verb == ConsulVerb.GetOrEmpty ? null : (ConsulError.KeyMissing, 0);
        }

        if (op.Verb == ConsulVerb.CheckIndex && current.ModRevision != op.Index)
        {
            return (ConsulError.StaleIndex, current.ModRevision);
        }

        if (op.Verb == ConsulVerb.CheckSession && catalog.HolderOf(current) != op.Session)
        {
            return (ConsulError.OtherSession, catalog.HolderOf(current));
        }

        AddResult(current, withValue: op.Verb is ConsulVerb.Get or ConsulVerb.GetOrEmpty);
        return null;
    }

    private (ConsulError, long)? Delete(ConsulKvOp op, string key, ModelKeyValue? current)
    {
        if (op.Verb == ConsulVerb.DeleteCas && current is not null && current.ModRevision != op.Index)
        {
            return (ConsulError.StaleIndex, 0);
        }

        if (op.Verb == ConsulVerb.DeleteTree)
        {
            keys.FindByPrefix(key).ForEach(v => keys.Delete(v.Key));
        }
        else
        {
            keys.Delete(key);
        }

        return null;
    }

    private (ConsulError, long)? Write(ConsulKvOp op, string key, ModelKeyValue? current)
    {
        var holder = current is null ? 0 : catalog.HolderOf(current);
        var lease = current?.Lease ?? 0;
        var lockIndex = current?.LockIndex ?? 0;
        switch (op.Verb)
        {
            case ConsulVerb.Cas when op.Index != (current?.ModRevision ?? 0):
                return (ConsulError.StaleIndex, 0);
            case ConsulVerb.Set or ConsulVerb.Cas:
                lockIndex = 0;
                break;
            case ConsulVerb.Lock when !catalog.HasSession(op.Session):
                return (ConsulError.InvalidSession, 0);

            // A key that is attached to a lease cannot also be attached to a session.
            case ConsulVerb.Lock when holder != op.Session && (lease != 0 || catalog.HasLockDelay(key)):
                return (ConsulError.LockHeld, holder);
            case ConsulVerb.Lock:
                if (holder != op.Session)
                {
                    lockIndex++;
                }

                lease = op.Session;
                break;
            case ConsulVerb.Unlock when holder == 0 || holder != op.Session:
                return (ConsulError.NotHolder, holder);
            default:
                lease = 0;
                break;
        }

        AddResult(keys.Put(key, ReplyText.Text(op.Value), lease, op.Flags, lockIndex), withValue: false);
        return null;
    }

    private void AddResult(ModelKeyValue version, bool withValue) => _entries.Add(catalog.Entry(version, withValue));
}
