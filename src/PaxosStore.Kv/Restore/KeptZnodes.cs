using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Restore;

/// <summary>Carries ephemeral znodes, ACLs and counters over a restore; see <see cref="RestoreMerge"/>.</summary>
internal sealed class KeptZnodes(KvState present, KvState next, bool keepsAcls)
{
    private static readonly byte[] NodeTables = [ZnodeKeys.BuiltIn, ZnodeKeys.Nodes];

    private readonly ZnodeTree _now = new(present.Store.Reader, present.Store.Revision);

    /// <summary>Continues the versions and ACLs of the znodes that exist in both states.</summary>
    public void KeepVersionsAndAcls()
    {
        foreach (var record in NodeTables.SelectMany(Changed).Where(record => record.Lease == 0))
        {
            KeepVersionAndAcl(record);
        }
    }

    /// <summary>
    /// Gives a znode whose data goes back a new version, or caches would take the restored data for outdated. An ACL
    /// holds passwords and rights that may have been revoked, so it stays, unless it protects nothing.
    /// </summary>
    /// <param name="record">A record of the znode that is newer than the backup.</param>
    public void KeepVersionAndAcl(KeyVersion record)
    {
        var (edit, path) = (new ZnodeEdit(next), ZnodeKeys.GetPath(record.Key));
        if (edit.Find(path) is not { } saved)
        {
            return;
        }

        var now = Znode.Decode(record.Value.Read());
        var acl = keepsAcls && now.Acl != default ? now.Acl : saved.Acl;
        var isSame =
            now.Data.HasValue == saved.Data.HasValue
            && now.Data.GetValueOrDefault().Span.SequenceEqual(saved.Data.GetValueOrDefault().Span);
        var node = saved with
        {
            Acl = acl,
            Aversion = Math.Max(now.Aversion, saved.Aversion) + (acl == now.Acl ? 0 : 1),
            Version = Math.Max(now.Version, saved.Version) + (isSame ? 0 : 1),
            Mzxid = isSame ? Math.Max(now.Mzxid, saved.Mzxid) : edit.Zxid,
        };
        edit.Put(path, node, ZnodeChange.None);
        edit.Commit();
    }

    /// <summary>Adds an ephemeral znode, and those of its ancestors that the backup lacks.</summary>
    public void KeepEphemeral(string path)
    {
        var edit = new ZnodeEdit(next);
        DeleteTree(edit, path);
        var missing = new Stack<string>([path]);
        while (ZnodePaths.GetParent(missing.Peek()) is var parent && edit.Find(parent) is not { Owner: 0 })
        {
            DeleteTree(edit, parent);
            missing.Push(parent);
        }

        foreach (var added in missing)
        {
            edit.Insert(added, _now.Find(added)! with { Children = default }, created: 0);
        }

        edit.Commit();
    }

    /// <summary>Continues the numbers of sequential children where they are now.</summary>
    public void KeepCounters()
    {
        foreach (var record in Changed(ZnodeKeys.Counters))
        {
            var (edit, path) = (new ZnodeEdit(next), ZnodeKeys.GetPath(record.Key));
            var created = ChildCounters.Decode(record).Created;
            if (edit.Find(path) is { } saved && (uint)saved.Children.Created < (uint)created)
            {
                edit.CountChildren(path, created - saved.Children.Created, added: 0);
                edit.Commit();
            }
        }
    }

    /// <summary>
    /// Enumerates the present records of a table that the restored state lacks, or has with another value.
    /// </summary>
    private IEnumerable<KeyVersion> Changed(byte table)
    {
        foreach (var record in present.Store.Reader.LiveUnder(ZnodeKeys.Of(table, "")))
        {
            next.Budget.Record(Costs.UnitsPerZnodeLookup);
            next.Budget.RecordBytes(2 * KeyVersion.GetMaxCopyBytes(record.Key.Length, record.Value));
            if (next.Store.Find(record.Key)?.Value.SequenceEqual(record.Value) != true)
            {
                yield return record;
            }
        }
    }

    private void DeleteTree(ZnodeEdit edit, string path)
    {
        if (edit.Find(path) is null)
        {
            return;
        }

        KeyRange[] below = [ZnodeKeys.Children(path), ZnodeKeys.BelowChildren(path)];
        var paths = below
            .SelectMany(range => next.Store.Reader.LiveAt(range, MvccReader.LatestRevision))
            .Select(record => ZnodeKeys.GetPath(record.Key))
            .Append(path);
        foreach (var deleted in paths.OrderByDescending(other => other.Length))
        {
            edit.Delete(deleted);
        }
    }
}
