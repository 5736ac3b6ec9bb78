using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Compares what the store shows to ZooKeeper's clients with the <see cref="ModelZnodes"/>.</summary>
internal static class ZnodeChecker
{
    /// <summary>
    /// Returns the leases of containers and TTL nodes by path. The store does not show them to clients.
    /// </summary>
    public static Dictionary<string, long> TimerIds(KvView view) =>
        Table(view, "t").ToDictionary(kv => Encoding.UTF8.GetString(kv.Key.Span[1..]), kv => kv.Lease);

    /// <summary>Returns each session with its current epoch and password.</summary>
    public static List<(ZnodeSession Session, ReadOnlyMemory<byte> Secret)> Connections(KvView view) =>
        [.. Table(view, "s").Select(kv => (new ZnodeSession(kv.Lease, kv.ModRevision), kv.Value))];

    /// <summary>Returns a path and all its descendants, found by listing children.</summary>
    public static IEnumerable<string> Walk(ZnodeTree tree, string path = "/") =>
        tree.Children(path)
            .SelectMany(name => Walk(tree, $"{path.TrimEnd('/')}/{Encoding.UTF8.GetString(name.Span)}"))
            .Prepend(path);

    /// <summary>Checks the events that a node has above a revision.</summary>
    public static void CheckEvents(int index, KvView view, long after, ModelZnodes model)
    {
        var due = model
            .Events.Skip(model.Events.FindLastIndex(e => e.Revision <= after) + 1)
            .TakeWhile(e => e.Revision <= view.Revision);
        Compare(
            "znode events differ from the log",
            index,
            view,
            ZnodeEvent.After(after, view).Select(Text),
            due.Select(Text)
        );
    }

    /// <summary>Compares the full state after the last slot with the model.</summary>
    public static void CheckFullState(int index, KvView view, ModelZnodes model)
    {
        const string Invariant = "znodes differ from the log";
        var tree = new ZnodeTree(view);
        var held = Walk(tree)
            .Order(StringComparer.Ordinal)
            .Select(p =>
                tree.Find(p) is { } n
                    ? (p, ModelZnodes.Text(n.Data) ?? "null", Text(n.Acl.Unpack()), n.Stat, tree.CountDescendants(p))
                    : default
            );
        Compare(
            Invariant,
            index,
            view,
            held,
            model.Nodes.Select(n => (n.Key, n.Value.Data ?? "null", Text(n.Value.Acl), n.Value.Stat, Below(n.Key)))
        );
        var sessions = ZnodeSession.All(view).Select(id => Owner(id, ZnodeSession.Ephemerals(view, id)));
        Compare(Invariant, index, view, sessions, model.Sessions.Select(id => Owner(id, model.Ephemerals(id))));

        long Below(string top) =>
            model.Nodes.Keys.Count(p =>
                p != top && p.StartsWith(top, StringComparison.Ordinal) && (top == "/" || p[top.Length] == '/')
            );
    }

    private static void Compare<T>(
        string invariant,
        int index,
        KvView view,
        IEnumerable<T> has,
        IEnumerable<T> should
    ) =>
        HistoryChecker.Check(
            has.SequenceEqual(should),
            invariant,
            $"n{index + 1} at #{view.AppliedSlot} has\n{string.Join('\n', has)}\nand not\n{string.Join('\n', should)}"
        );

    private static ImmutableArray<KeyValue> Table(KvView view, string packet) =>
        view.Range(new RangeOp(KeyRange.Prefix(ReplyText.Bytes(packet)) with { Space = KeySpace.Znodes })).Kvs;

    private static string Owner(long session, IEnumerable<string> paths) =>
        $"session {session} owns {string.Join(' ', paths.Order(StringComparer.Ordinal))}";

    private static string Text(ZnodeEvent e) => $"{e.Change} {e.Path}@{e.Revision} for {Text(e.Acl.Unpack())}";

    private static string Text(ImmutableArray<AclEntry> acl) =>
        string.Join(' ', acl.Select(e => $"{e.Id.Scheme}:{e.Id.Id}:{(int)e.Rights}"));
}
