using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing.Growth;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Tests;

/// <summary>The <see cref="MemoryFactors"/> of reads and backups cover what these allocate.</summary>
public sealed class MemoryFactorTests
{
    // A list of this length has allocated as much as one that has just doubled keeps.
    private const int Count = 4_096;

    private static readonly CatalogNode Node = new("n", "", "10.0.0.1", Texts.Empty, Texts.Empty, true);

    private readonly StateMachineHarness _machine = new();

    [Fact]
    public void SelectedKeyBytes()
    {
        PutKeys();
        AssertCovered(view => view.Select(new RangeOp(Bytes.AllKeys)));
    }

    [Fact]
    public void RecordBytes()
    {
        PutKeys();
        AssertCovered(view => view.Range(new RangeOp(Bytes.AllKeys)));
    }

    [Fact]
    public void ComparisonBytes()
    {
        PutKeys(valueBytes: 300);
        var comparison = new Comparison(Bytes.AllKeys, CompareTarget.Value, CompareResult.Greater, 0, new byte[300]);
        AssertCovered(view => ComparisonPlan.Create(view, new WriteCommand(new TxnOp([comparison], [], []))));
    }

    [Fact]
    public void ChangeBytes()
    {
        PutKeys();
        AssertCovered(view => ChangeReader.Unrestricted(view).Versions(EntryFilter.All).ToList());
    }

    [Fact]
    public void PerHistoryByte()
    {
        _machine.State.HistoryStore = new PastTests.MemoryHistory();
        PutKeys();
        _machine.Run(new CompactCommand(_machine.View.Revision));
        _machine.Tick(0);
        var one = new EntryFilter(KeySpace.User, Bytes.Of("1000"));
        AssertCovered(view => ChangeReader.Unrestricted(view).Past(one).Single());
    }

    [Fact]
    public void ChildBytes()
    {
        var session = ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, Bytes.Of("s"), 10_000))).Session;
        foreach (var numbers in Enumerable.Range(0, Count).Chunk(256))
        {
            var creates = numbers.Select(i => new ZnodeCreate($"/{i}", null, ZnodeAcl.Open, CreateMode.Persistent));
            _machine.Run(new ZnodeWriteCommand(session, [], [.. creates]));
        }

        AssertCovered(view => new ZnodeTree(view).Children("/"));
    }

    [Theory]
    [InlineData(Count, 1)]
    [InlineData(1, 100_000)]
    public void StringBytes_and_PerDecodedByte(int tags, int length)
    {
        string[] texts = [.. Enumerable.Repeat(new string('a', length), tags)];
        var service = new CatalogService("n", "s", "s", [.. texts], "", 0, Texts.Empty, Texts.Empty, 1, 1, false);
        _machine.Run(new CatalogRegisterCommand(Node, true, service, [], true, false));
        AssertCovered(view => new CatalogView(view).Services.Single());
    }

    [Fact]
    public void KeptStringBytes() =>
        AssertCovered(view =>
        {
            var catalog = new CatalogView(view);
            var kept = new OrderedDictionary<string, bool>(2 * Count);
            for (var i = 0; i < Count; i++)
            {
                var text = new string((char)i, 1);
                catalog.Keep(text);
                kept.Add(text, true);
            }

            return kept;
        });

    [Theory]
    [InlineData(20_000, 10, 0)]
    [InlineData(1_000, 4_000, 4_000)]
    public void The_factors_of_a_backup(int keys, int keyBytes, int valueBytes)
    {
        PutKeys(keyBytes, valueBytes, keys);
        _machine.Run(new CompactCommand(_machine.View.Revision));
        var charged = 0L;

        var allocated = Allocation.Of(() =>
        {
            using var pin = _machine.State.PinView();
            using var backup = new KvBackup(pin);
            charged = pin.Bytes;
            Assert.NotEmpty(backup.Chunks().Take(2).ToList());
        });

        Allocation.AssertCovers(charged, allocated);
    }

    private void PutKeys(int keyBytes = 10, int valueBytes = 0, int count = Count)
    {
        foreach (var numbers in Enumerable.Range(0, count).Chunk(128))
        {
            var puts = numbers.Select(i => new PutOp(Bytes.Of($"{i}".PadRight(keyBytes)), new byte[valueBytes]));
            _machine.Run(new WriteCommand(new TxnOp([], [.. puts], [])));
        }
    }

    private void AssertCovered(Func<KvView, object?> read)
    {
        var budget = new Budget();
        var view = _machine.View.WithBudget(budget);
        var allocated = Allocation.Of(() =>
        {
            budget.Bytes = 0;
            Assert.NotNull(read(view));
        });

        Allocation.AssertCovers(budget.Bytes, allocated);
    }

    private sealed class Budget : IReadBudget
    {
        public long Bytes { get; set; }

        public void Charge(long allocatedBytes, long scannedBytes) => Bytes += allocatedBytes;
    }
}
