using System.Runtime.CompilerServices;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Tests;

/// <summary>A read passes over the versions and keys that it does not need, and finds what a scan finds.</summary>
public sealed class ShortcutTests
{
    private static readonly byte[] Key = Bytes.InternalKey("key");

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_seek_finds_and_counts_what_a_walk_does_despite_compactions_and_rollbacks(int seed)
    {
        var random = new Random(seed);
        List<KeyVersion> chain = [CreateVersion(1)];
        var compacted = 0;
        for (var step = 0; step < 20_000; step++)
        {
            // A transaction may write a key twice, so neighbors can have the same revision.
            var next = CreateVersion(chain[^1].ModRevision + random.Next(3));
            var attributes = next.Attributes = KeyAttributes.Of((ulong)random.Next(2), 0);
            next.Follow(chain[^1]);
            Assert.Same(attributes, next.Attributes);
            if (random.Next(10) > 0)
            {
                chain.Add(next);
            }

            for (var end = step % 3_000 == 0 ? random.Next(compacted, chain.Count) : 0; compacted < end; compacted++)
            {
                attributes = chain[compacted + 1].Attributes;
                chain[compacted + 1].Unlink();
                Assert.Same(attributes, chain[compacted + 1].Attributes);
            }

            var revision = chain[random.Next(compacted, chain.Count)].ModRevision;
            var expected = chain.FindLastIndex(version => version.ModRevision <= revision);
            Assert.Same(chain[expected], chain[^1].Seek(revision, out var newer));
            Assert.Equal(chain.Count - 1 - expected, newer);
        }
    }

    [Fact]
    public void A_read_at_an_old_revision_visits_none_of_the_versions_between_the_landmarks()
    {
        var store = new StateMachineHarness();
        var first = store.Put("key", "first").Revision;
        for (var i = 0; i < 1_000; i++)
        {
            store.Put("key", "later");
        }

        // A walk would end at this gap.
        KeyTree.Find(store.View.Root, Key)!.LiveAt(first + 500)!.Previous = null;

        Assert.Equal("first", Bytes.Text(store.Get("key", first).Kvs[0].Value));
    }

    [Fact]
    public void No_landmark_keeps_a_compacted_version_in_memory()
    {
        var store = new StateMachineHarness();
        var versions = Enumerable.Range(0, 1_000).Select(_ => PutAndObserve(store)).ToArray();

        store.Run(new CompactCommand(store.View.Revision - 100));
        while (store.State.TrimHistory()) { }

        GC.Collect();
        Assert.Equal(101, versions.Count(version => version.IsAlive));
        GC.KeepAlive(store);
    }

    [Fact]
    public void A_descending_or_filtered_range_of_packed_and_changed_keys_equals_a_filtered_list()
    {
        var random = new Random(1);
        var store = new StateMachineHarness();
        for (var step = 0; step < 3_000; step++)
        {
            _ = random.Next(8) == 0 ? store.Delete(DrawKey()) : store.Put(DrawKey(), "value");
            if (step == 2_700)
            {
                store.Run(new CompactCommand(store.View.Revision));
                while (store.State.TrimHistory()) { }
            }
        }

        Assert.Contains(KeyTree.Heads(store.View.Root), head => head.IsTemporary);
        for (var step = 0; step < 300; step++)
        {
            var plain = new RangeOp(Bytes.Range(DrawKey(), DrawKey()))
            {
                Revision = store.View.Revision - random.Next(100),
            };
            var read = plain with
            {
                Order = (SortOrder)random.Next(3),
                Limit = random.Next(2) * random.Next(50),
                MinModRevision = random.Next(2) * random.NextInt64(store.View.Revision),
                MinCreateRevision = random.Next(2) * random.NextInt64(store.View.Revision),
            };
            var matches = store
                .View.Range(plain)
                .Kvs.Where(kv => kv.ModRevision >= read.MinModRevision && kv.CreateRevision >= read.MinCreateRevision)
                .Select(kv => Bytes.Text(kv.Key))
                .ToList();
            var limit = read.Limit > 0 ? (int)read.Limit : int.MaxValue;

            var found = store.View.Range(read);

            var ordered = read.Order == SortOrder.Descend ? Enumerable.Reverse(matches) : matches;
            Assert.Equal(ordered.Take(limit), found.Kvs.Select(kv => Bytes.Text(kv.Key)));
            Assert.Equal(matches.Count > limit, found.More);
        }

        string DrawKey() => $"{random.Next(2_000):D4}";
    }

    [Fact]
    public void A_read_of_recent_changes_pays_for_no_old_keys()
    {
        var store = StateMachineHarness.WithSharedKeys();
        for (var key = 0; key < 5_000; key++)
        {
            store.Put($"k/{key}", "value");
        }

        var counter = new VisitCounter();
        var recent = new RangeOp(Bytes.Range("k/", "k0")) { MinModRevision = store.View.Revision - 9 };

        Assert.Equal(10, store.View.WithBudget(counter).Range(recent).Kvs.Length);
        Assert.InRange(counter.ScannedBytes / IReadBudget.VisitBytes, 10, 200);
    }

    [Theory]
    [InlineData("/")]
    [InlineData("/1")]
    public void A_folder_has_the_first_selected_key_of_each_name_and_skips_large_subfolders(string separator)
    {
        var random = new Random(1);
        var store = StateMachineHarness.WithSharedKeys();
        for (var step = 0; step < 5_000; step++)
        {
            var folder = random.Next(4) == 0 ? random.Next(100) : random.Next(2);
            store.Put(random.Next(50) == 0 ? $"k/{folder}" : $"k/{folder}/1{random.Next(10_000)}", "value");
            if (step == 4_000)
            {
                store.Run(new CompactCommand(store.View.Revision));
                while (store.State.TrimHistory()) { }
            }
        }

        var catalog = new CatalogView(store.View);
        var expected = catalog.SelectKeys(Bytes.Of("k/"), IsEven).Select(GetKey).DistinctBy(GetName);
        var budget = new VisitCounter();

        var found = new CatalogView(store.View.WithBudget(budget)).SelectFolder(
            Bytes.Of("k/"),
            Bytes.Of(separator).ToArray(),
            IsEven
        );

        Assert.Equal(expected, found.Select(GetKey));
        Assert.InRange(budget.Visits, 100, 2_000);

        static bool IsEven(ReadOnlyMemory<byte> key) => key.Span[^1] % 2 == 0;

        static string GetKey(ConsulEntry entry) => Bytes.Text(entry.Key);

        string GetName(string key) =>
            key.IndexOf(separator, 2, StringComparison.Ordinal) is >= 0 and var end
                ? key[..(end + separator.Length)]
                : key;
    }

    private static KeyVersion CreateVersion(long revision) => new(Key, default, revision, isTombstone: false);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference PutAndObserve(StateMachineHarness store)
    {
        store.Put("key", "value");
        return new WeakReference(KeyTree.Find(store.View.Root, Key));
    }

    private sealed class VisitCounter : IReadBudget
    {
        public int Visits { get; private set; }

        public long ScannedBytes { get; private set; }

        public void Charge(long allocatedBytes, long scannedBytes)
        {
            Visits += scannedBytes > 0 ? 1 : 0;
            ScannedBytes += scannedBytes;
        }
    }
}
