using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Compares the store's Consul state with the <see cref="ModelCatalog"/>, and checks that each change wakes the
/// blocking queries that it affects.
/// </summary>
internal sealed class CatalogChecker(Model model)
{
    // The part of the store's key space that holds checks, lock delays and runners.
    private static readonly RangeOp Timed = new(
        new KeyRange("c"u8.ToArray(), "s"u8.ToArray()) { Space = KeySpace.Catalog }
    );

    // The result of each query at the previous check, and the store's revision at that time.
    private readonly Dictionary<string, (string Answer, long Revision)> _answers = [];

    /// <summary>Checks the next deadline after a new slot.</summary>
    public void Applied(KvView view)
    {
        var times = model.Timers.Select(t => t.Until).Order().ToList();
        var next = times.Count == 0 || times[0] == TimeSpan.MaxValue ? (TimeSpan?)null : times[0];
        HistoryChecker.Check(
            view.NextLeaseDeadline == next,
            "next deadline differs from the log",
            $"at #{view.AppliedSlot}, log time {view.LogTime}, it is {view.NextLeaseDeadline}, not {next}, "
                + $"after\n{Commands()}"
        );

        // The store orders equal deadlines by lease ID, which clients cannot see.
        if (times.Distinct().Count() < times.Count)
        {
            model.Catalog.ChosenIds = view.Range(Timed).Kvs.ToDictionary(kv => ReplyText.Text(kv.Key), kv => kv.Lease);
        }
    }

    private string Commands() => string.Join('\n', model.Last.Outcomes.Select(o => ReplyText.Record(o.Asked.Command)));

    /// <summary>Compares the full state after the last slot with the model.</summary>
    public void CheckFullState(int index, KvView view)
    {
        var catalog = new CatalogView(view);
        var held = model.Catalog;
        Compare(
            "keys",
            catalog.Keys(default).Select(ReplyText.Of),
            new ModelDraft(model.Keys).FindByPrefix("").Select(v => held.Entry(v, withValue: true))
        );
        Compare("nodes", catalog.Nodes.Select(Text), held.Nodes.Select(n => n.ToString()));
        Compare("services", catalog.Services.Select(Text), held.Services.Select(s => s.ToString()));
        Compare("checks", catalog.Checks.Select(Text), held.Checks.Select(c => c.ToString()));
        Compare("sessions", catalog.Sessions.Select(Text), held.Sessions.Select(s => s.ToString()));
        Compare("events", catalog.Events.Select(Text), held.Events.Select(e => e.ToString()));
        Compare("runners", catalog.Runners.Select(r => $"{r}"), held.Runners.Select(r => $"{r}"));
        Compare(
            "doubts",
            held.Checks.Select(c => $"{catalog.SuspectedBy(c.What.Node, c.What.Id)}"),
            held.Checks.Select(c => $"{held.SuspectedBy(c.What)}")
        );
        Wakes("events", CatalogTopic.Events, held.Events);
        Wakes("nodes", CatalogTopic.Nodes, held.Nodes);
        Wakes("services", CatalogTopic.Services, held.Services);
        Wakes("checks", CatalogTopic.Checks, held.Checks);
        Wakes("sessions", CatalogTopic.Sessions, held.Sessions);
        foreach (var node in ConsulRequests.NodeNames)
        {
            Wakes(
                $"node {node}",
                CatalogTopic.Node(node),
                [
                    .. held.Nodes.Where(n => Same(n.What.Name, node)),
                    .. held.Services.Where(s => Same(s.What.Node, node)),
                ]
            );
        }

        foreach (var service in ConsulRequests.ServiceNames)
        {
            var instances = held.Services.Where(s => s.What.Name == service).ToList();
            var nodes = held.Nodes.Where(n => instances.Exists(s => Same(s.What.Node, n.What.Name)));
            var checks = held.Checks.Where(c =>
                instances.Exists(s =>
                    Same(s.What.Node, c.What.Node)
                    && (c.What.ServiceId.Length == 0 || Same(c.What.ServiceId, s.What.Id))
                )
            );
            Compare(
                $"instances of {service}",
                catalog.Instances(service).Select(Text),
                instances.Select(s => s.ToString())
            );
            Wakes($"instances of {service}", CatalogTopic.Instances(service), [.. instances, .. nodes]);
            Wakes($"health of {service}", CatalogTopic.Health(service), [.. instances, .. nodes, .. checks]);
        }

        void Compare(string what, IEnumerable<string> holds, IEnumerable<string> should)
        {
            var text = string.Join('\n', holds);
            var expected = string.Join('\n', should);
            HistoryChecker.Check(
                text == expected,
                "catalog differs from the log",
                $"n{index + 1} at #{view.AppliedSlot} holds these {what}:\n{text}\nand not\n{expected}"
            );
        }

        void Wakes(string query, CatalogTopic topic, IEnumerable<object> rows)
        {
            var answer = string.Join('\n', rows);
            var (before, revision) = _answers.GetValueOrDefault(query, ("", 1));
            HistoryChecker.Check(
                answer == before || catalog.LastChange(topic) > revision,
                "query not woken",
                $"the answer to a query for {query} has changed between revisions {revision} and "
                    + $"{view.Revision}, but nothing wakes it. It was:\n{before}\nand is\n{answer}"
            );
            _answers[query] = (answer, view.Revision);
        }
    }

    private static string Text<T>(Recorded<T> row) =>
        ReplyText.Recorded(ReplyText.Record(row.Record!), row.CreateRevision, row.ModRevision);

    private static bool Same(string name, string other) =>
        string.Equals(name, other, StringComparison.OrdinalIgnoreCase);
}
