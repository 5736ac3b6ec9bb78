using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Writes the replies and events of one connection in revision order. Events up to a reply's revision precede the
/// reply, and later events follow it. Clients rely on this order: they register a watch only when the reply arrives,
/// and after reconnecting they request only changes newer than the last reply.
/// </summary>
internal sealed class Responder(
    IKvStore store,
    WatchTable watches,
    long sessionId,
    ClientIdentity identity,
    JuteWriter output,
    MemoryHolder memory
) : IDisposable
{
    /// <summary>
    /// The maximum size of a multiRead reply. A small request can name a large znode thousands of times.
    /// </summary>
    private const int MaxMultiReadBytes = 16 << 20;

    /// <summary>Gets the connection's watcher, or null if it has never set a watch.</summary>
    public Watcher? Watcher { get; private set; }

    /// <summary>Gets the error code of the last reply to a request that does not go through the log.</summary>
    public ZnodeError LastError { get; private set; }

    /// <summary>Gets this member's latest view, after queuing the connection's events up to its revision.</summary>
    public KvView View => Watcher is null ? store.View : watches.CatchUp();

    /// <summary>Returns whether the request has no side effects and can be served from an earlier revision.</summary>
    public static bool IsPureRead(Request request) =>
        request is Request.Read { Watches: false } or Request.MultiRead or Request.Ping or Request.Refused;

    /// <summary>Answers a request that does not go through the log.</summary>
    /// <param name="tree">
    /// The tree of <see cref="View"/>, or an earlier tree if <see cref="IsPureRead"/> is true for the request.
    /// </param>
    /// <param name="budget">The budget of the read. If it throws, the request can be answered again.</param>
    public void Answer(int xid, Request request, ZnodeTree tree, IReadBudget budget)
    {
        var reply = request switch
        {
            Request.Read read => Read(xid, read, (read.Watches ? Register(read) : tree).WithBudget(budget)),
            Request.MultiRead multi => Read(xid, multi, tree.WithBudget(budget)),
            Request.Ping or Request.CloseSession => WriteReply(xid, tree.Revision),
            Request.Sync sync => WriteReply(xid, tree.Revision).Text(sync.Path),
            Request.AddWatch add => WriteReply(xid, Register(add).Revision).Int(0),
            Request.CheckWatches check => Check(xid, check),
            Request.SetWatches set => Restore(xid, set, budget),
            Request.GetEphemerals get => Ephemerals(xid, get.Prefix, budget),
            Request.WhoAmI => WriteReply(xid, tree.Revision)
                .Vector(identity.Ids, static (w, id) => w.Text(id.Scheme).Text(ClientIdentity.NameOf(id))),
            Request.Refused refused => WriteReply(
                xid,
                refused.Error == ZnodeError.Unimplemented ? -1 : tree.Revision,
                refused.Error
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(request)),
        };
        reply.End();
    }

    /// <summary>Replies to a write. Read <see cref="View"/> first, so that the write's events are queued.</summary>
    public void Answer(int xid, Request.Write write, ZnodeWriteResult result)
    {
        Watcher?.Send(output, result.Revision);
        output.Result(xid, write, result);
    }

    public void Dispose()
    {
        if (Watcher is not null)
        {
            watches.RemoveAll(Watcher);
        }
    }

    private Watcher GetOrCreateWatcher() => Watcher ??= new Watcher(sessionId, identity, memory);

    private JuteWriter WriteReply(int xid, long revision, ZnodeError error = ZnodeError.None)
    {
        Watcher?.Send(output, revision);
        LastError = error;
        return output.Reply(xid, revision, error);
    }

    private ZnodeError CheckRead(Request.Read read, Znode? node) =>
        read.Type switch
        {
            OpCode.Exists when read.Path.Contains('\0', StringComparison.Ordinal) => ZnodeError.BadArguments,
            _ when node is null => ZnodeError.NoNode,
            OpCode.Exists => ZnodeError.None,
            OpCode.GetAcl when node.Acl.Allows(identity.Ids, ZnodeRights.Admin) => ZnodeError.None,
            _ => node.Acl.Allows(identity.Ids, ZnodeRights.Read) ? ZnodeError.None : ZnodeError.NoAuth,
        };

    private JuteWriter Read(int xid, Request.Read read, ZnodeTree tree)
    {
        var node = tree.Find(read.Path);
        var error = CheckRead(read, node);
        WriteReply(xid, tree.Revision, error);
        return error == ZnodeError.None ? WriteBody(output, read, node!, tree) : output;
    }

    private JuteWriter Read(int xid, Request.MultiRead multi, ZnodeTree tree)
    {
        var start = WriteReply(xid, tree.Revision).Length;
        foreach (var read in multi.Reads)
        {
            if (output.Length - start > MaxMultiReadBytes)
            {
                return output.Reply(xid, tree.Revision, ZnodeError.Marshalling);
            }

            var node = tree.Find(read.Path);
            var error = CheckRead(read, node);
            if (error != ZnodeError.None)
            {
                output.FailedItem(error);
            }
            else
            {
                WriteBody(output.Item(read.Type), read, node!, tree);
            }
        }

        return output.EndOfItems();
    }

    private JuteWriter WriteBody(JuteWriter writer, Request.Read read, Znode node, ZnodeTree tree) =>
        read.Type switch
        {
            OpCode.GetData => writer.Buffer(node.Data).Stat(node.Stat),
            OpCode.GetChildren => writer.Vector(tree.Children(read.Path), static (w, name) => w.Buffer(name)),
            OpCode.GetChildren2 => writer
                .Vector(tree.Children(read.Path), static (w, name) => w.Buffer(name))
                .Stat(node.Stat),
            OpCode.GetAllChildrenNumber => writer.Int((int)tree.CountDescendants(read.Path)),
            OpCode.GetAcl => writer
                .Acl(node.Acl.Allows(identity.Ids, ZnodeRights.Admin) ? node.Acl : [.. node.Acl.Select(WithoutHash)])
                .Stat(node.Stat),
            _ => writer.Stat(node.Stat),
        };

    private static AclEntry WithoutHash(AclEntry entry) =>
        entry.Id.Scheme == "digest"
            ? entry with
            {
                Id = entry.Id with { Id = ClientIdentity.NameOf(entry.Id) + ":x" },
            }
            : entry;

    private JuteWriter Ephemerals(int xid, string prefix, IReadBudget budget)
    {
        var view = View.WithBudget(budget);
        var paths = ZnodeSession
            .Ephemerals(view, sessionId)
            .Where(path => path.StartsWith(prefix, StringComparison.Ordinal));
        return WriteReply(xid, view.Revision).Vector(paths.ToArray(), static (w, path) => w.Text(path));
    }

    /// <summary>
    /// Registers the watch of a read. A failed read sets no watch, except <c>exists</c> on a missing znode.
    /// </summary>
    private ZnodeTree Register(Request.Read read) =>
        watches.Register(GetOrCreateWatcher(), tree => (read.Type, CheckRead(read, tree.Find(read.Path))) switch
            {
                (OpCode.GetChildren or OpCode.GetChildren2, ZnodeError.None) => [(read.Path, WatchKinds.Children)],
                (_, ZnodeError.None) or (OpCode.Exists, ZnodeError.NoNode) => [(read.Path, WatchKinds.Data)],
                _ => [],
            });

    private ZnodeTree Register(Request.AddWatch add) =>
        watches.Register(GetOrCreateWatcher(), _ => [(add.Path, add.Kind)]);

    private JuteWriter Check(int xid, Request.CheckWatches check)
    {
        var (isHeld, revision) = watches.Check(GetOrCreateWatcher(), check);
        return WriteReply(xid, revision, isHeld ? ZnodeError.None : ZnodeError.NoWatcher);
    }

    /// <summary>
    /// Fires the watches whose znodes changed while the client was disconnected, and registers the rest.
    /// </summary>
    private JuteWriter Restore(int xid, Request.SetWatches set, IReadBudget budget)
    {
        var count =
            set.Data.Length + set.Exist.Length + set.Children.Length + set.Persistent.Length + set.Recursive.Length;
        budget.Charge(0, (long)count * IReadBudget.RecordBytes);
        var watcher = GetOrCreateWatcher();
        var all = new List<(string Path, WatchKinds Kind, ZnodeChange Missed)>();
        var revision = watches
            .Register(watcher, tree =>
            {
                all.AddRange(
                    set.Data.Select(path =>
                        (path, WatchKinds.Data, Missed(tree.Find(path)?.Stat.Mzxid, ZnodeChange.Data))
                    )
                );
                all.AddRange(
                    set.Exist.Select(path =>
                        (path, WatchKinds.Data, tree.Find(path) is null ? ZnodeChange.None : ZnodeChange.Created)
                    )
                );
                all.AddRange(
                    set.Children.Select(path =>
                        (path, WatchKinds.Children, Missed(tree.Find(path)?.Stat.Pzxid, ZnodeChange.Children))
                    )
                );
                all.AddRange(set.Persistent.Select(path => (path, WatchKinds.Persistent, ZnodeChange.None)));
                all.AddRange(set.Recursive.Select(path => (path, WatchKinds.Recursive, ZnodeChange.None)));
                return all.Where(watch => watch.Missed == ZnodeChange.None).Select(watch => (watch.Path, watch.Kind));
            })
            .Revision;

        watcher.Send(output, revision);
        foreach (var watch in all.Where(watch => watch.Missed != ZnodeChange.None))
        {
            output.Event(watch.Missed, watch.Path);
        }

        return WriteReply(xid, revision);

        ZnodeChange Missed(long? changedAt, ZnodeChange change) =>
            changedAt switch
            {
                null => ZnodeChange.Deleted,
                { } zxid when zxid > set.Zxid => change,
                _ => ZnodeChange.None,
            };
    }
}
