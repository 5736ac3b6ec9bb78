using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Tests;

/// <summary>The index gives the answers of a scan, at the cost of the answer and of what has changed.</summary>
public sealed class CatalogIndexTests : IDisposable
{
    private const int Nodes = 200;

    private readonly StateMachineHarness _machine = new();
    private readonly MemoryAccount _account = new();
    private readonly CatalogIndex _index;

    public CatalogIndexTests()
    {
        _index = new CatalogIndex(_account);
        _machine.RunAll([.. Enumerable.Range(0, Nodes).Select(node => Register(node, isRare: node % 50 == 0))]);
    }

    public void Dispose() => _index.Dispose();

    [Fact]
    public void Each_view_gets_the_answers_of_a_scan_through_changes_compactions_and_restores()
    {
        var random = new Random(1);
        List<KvView> views = [_machine.View];
        var backup = Bytes.Snapshot(_machine.View);
        for (var step = 1; step <= 150; step++)
        {
            var node = random.Next(20);
            _machine.Run(
                random.Next(6) switch
                {
                    _ when step % 50 == 0 => Restore(backup, (ulong)step),
                    0 => new CatalogDeregisterCommand($"n{node}", "", ""),
                    1 => new CompactCommand(_machine.View.Revision),
                    2 => Register(node, isRare: true, service: "db"),
                    _ => Register(node, isRare: random.Next(2) == 0),
                }
            );
            views.Add(_machine.View);

            // Several changes may lie between two reads, and a slow reader has an older view.
            var view = views[^random.Next(1, Math.Min(views.Count, 4))];
            if (random.Next(2) == 0)
            {
                Assert.Equal(Scan(new CatalogView(view)), Search(new CatalogView(view, _index)));
                Assert.Equal(
                    ListTags(new CatalogView(view).Services),
                    ListTags(new CatalogView(view, _index).SampleServices())
                );
            }
        }

        Assert.Equal(150UL, _machine.View.Cluster.RestoreId);
    }

    [Fact]
    public void A_sample_keeps_a_tag_whose_first_instance_was_deleted_and_compacted()
    {
        Assert.Equal(2, new CatalogView(_machine.View, _index).SampleServices().Count());
        _machine.Run(new CatalogDeregisterCommand("n0", "", ""));
        _machine.Put("other", "v");
        _machine.Run(new CompactCommand(_machine.View.Revision));
        while (_machine.View.HoldsCompacted)
        {
            _machine.Tick(0);
        }

        Assert.Equal(["web common", "web rare"], ListTags(new CatalogView(_machine.View, _index).SampleServices()));
    }

    [Fact]
    public void A_sample_has_all_tags_when_they_are_too_many_to_remember()
    {
        _machine.RunAll([.. Enumerable.Range(0, Nodes).Select(node => Register(node, false, $"{node / 2, 2000}"))]);

        Assert.Equal(
            ListTags(new CatalogView(_machine.View).Services),
            ListTags(new CatalogView(_machine.View, _index).SampleServices())
        );
    }

    [Fact]
    public void A_search_after_a_change_reads_a_small_part_of_the_catalog()
    {
        var first = MeasureSearch();
        _machine.Run(Register(7, isRare: true));

        Assert.InRange(MeasureSearch(), 1, first / 10);
    }

    [Fact]
    public void The_account_pays_for_the_answers_and_can_take_them_back()
    {
        var first = MeasureSearch();
        var held = _account.HeldBytes;
        Assert.InRange(held, 3 * 4 * MemoryFactors.IndexedKeyBytes, 4_000);

        _machine.Run(Register(7, isRare: false, service: "db"));
        MeasureSearch();
        Assert.Equal(held, _account.HeldBytes);

        Assert.Single(_account.FindHolders<MemoryHolder>()).Evict();
        Assert.Equal(0, _account.HeldBytes);
        Assert.InRange(MeasureSearch(), first * 9 / 10, first);
    }

    private static string[] Search(CatalogView catalog) =>
        [
            .. catalog.InstancesWithTag("WEB", "Rare").Select(Describe),
            .. catalog.ChecksWithStatus(CheckStatus.Critical).Select(Describe),
            .. catalog.NodesWithMeta("rack", "rare").Select(Describe),
        ];

    private static string[] Scan(CatalogView catalog) =>
        [
            .. catalog.Instances("web").Where(service => service.Record.Tags.Contains("rare")).Select(Describe),
            .. catalog.Checks.Where(check => check.Record.Status == CheckStatus.Critical).Select(Describe),
            .. catalog.Nodes.Where(node => node.Record.Meta["rack"] == "rare").Select(Describe),
        ];

    private static IEnumerable<string> ListTags(IEnumerable<Recorded<CatalogService>> instances) =>
        instances.SelectMany(found => found.Record.Tags.Select(tag => $"{found.Record.Name} {tag}")).Distinct();

    private static string Describe<T>(Recorded<T> found)
        where T : CatalogItem => $"{typeof(T).Name} {found.Record.NodeName} {found.ModRevision}";

    private static CatalogRegisterCommand Register(int number, bool isRare, string service = "web")
    {
        var (node, mark) = ($"n{number}", isRare ? "rare" : "common");
        return new CatalogRegisterCommand(
            new CatalogNode(node, "", "10.0.0.1", Texts.Empty, Texts.Empty.Add("rack", mark), IsImplied: false),
            KeepsNode: false,
            new CatalogService(node, "id", service, [mark], "", 80, Texts.Empty, Texts.Empty, 1, 1, false),
            [new CatalogCheck(node, "c", "c", "id", Status: isRare ? CheckStatus.Critical : CheckStatus.Passing)],
            KeepsStatus: false,
            ReplacesChecks: false
        );
    }

    private static SequenceCommand Restore(byte[] snapshot, ulong id)
    {
        using var backup = new KvSnapshotReader();
        backup.Add(snapshot);
        var image = new RestoreImage(backup.Complete(RestoreOptions.ForRunningCluster).View, id, isMigration: false);
        return new SequenceCommand([
            new RestoreBeginCommand(image.Offer),
            .. image.Pieces(),
            new RestoreCommitCommand(id),
        ]);
    }

    private long MeasureSearch()
    {
        var work = new CountingBudget();
        Search(new CatalogView(_machine.View.WithBudget(work), _index));
        return work.Bytes;
    }

    private sealed class CountingBudget : IReadBudget
    {
        public long Bytes { get; private set; }

        public void Charge(long allocatedBytes, long scannedBytes) => Bytes += allocatedBytes + scannedBytes;
    }
}
