using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using Model = System.Collections.Immutable.ImmutableSortedDictionary<
    int,
    System.Collections.Immutable.ImmutableList<(long Revision, bool IsTombstone)>
>;

namespace PaxosStore.Kv.Tests;

public class KeyTreeTests
{
    /// <summary>
    /// The tree grows and shrinks to nothing twice, in edits of random length, so that nodes split and merge on every
    /// level. Each published root must still agree with its model at the end.
    /// </summary>
    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(5, 1)]
    [InlineData(40, 1)]
    [InlineData(300, 2)]
    [InlineData(5_000, 3)]
    public void Published_roots_agree_with_a_model_during_later_edits(int keys, int minHeight)
    {
        var random = new Random(keys);
        KeyNode? root = null;
        var model = Model.Empty;
        var published = new List<(KeyNode? Root, Model Model)>();
        var edit = 1L;
        var revision = 0L;
        for (var round = 0; round < 2; round++)
        {
            for (var i = 0; i < 2 * keys; i++)
            {
                Put(random.Next(keys));
                PublishSometimes();
            }

            // The second round removes in key order, which empties nodes beside full ones.
            foreach (var key in model.Keys.OrderBy(key => round == 0 ? random.Next() : key).ToArray())
            {
                root = KeyTree.Remove(root, Key(key), edit);
                model = model.Remove(key);
                PublishSometimes();
            }

            Assert.Null(root);
        }

        Assert.InRange(published.Max(tree => TreeChecks.AssertValid(tree.Root)), minHeight, minHeight + 1);
        foreach (var tree in published)
        {
            for (var i = 0; i < 20; i++)
            {
                var at = i % 2 == 0 ? long.MaxValue : random.NextInt64(revision + 1);
                AssertAgrees(tree.Root, tree.Model, DrawRange(random, keys), at);
            }
        }

        void Put(int key)
        {
            var isTombstone = random.Next(4) == 0;
            root = KeyTree.Put(root, new KeyVersion(Key(key), default, ++revision, isTombstone), edit);
            model = model.SetItem(key, model.GetValueOrDefault(key, []).Add((revision, isTombstone)));
        }

        void PublishSometimes()
        {
            if (random.Next(1 + (keys / 10)) == 0)
            {
                published.Add((root, model));
                edit++;
            }
        }
    }

    /// <summary>The keys share long prefixes, are prefixes of each other, and end in zeros, as hints do.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    [InlineData(9)]
    public void Keys_with_equal_hints_have_the_order_of_a_sorted_set(int maxParts)
    {
        byte[][] parts =
        [
            [0],
            [1],
            [255],
            [0, 0, 0, 0],
            [.. "/registry/"u8],
        ];
        var random = new Random(maxParts);
        var model = new SortedSet<byte[]>(ByteOrder.Instance);
        KeyNode? root = null;
        for (var step = 1; step <= 6_000; step++)
        {
            var key = Draw();
            if (random.Next(6_000) > step)
            {
                root = KeyTree.Put(root, new KeyVersion(key, default, step, isTombstone: false), step / 7);
                model.Add(key);
            }
            else
            {
                key = model.Contains(key) ? key : model.Min ?? key;
                root = KeyTree.Remove(root, key, step / 7);
                model.Remove(key);
            }

            var probe = Draw();
            var below = model.GetViewBetween([], probe).Count - (model.Contains(probe) ? 1 : 0);
            Assert.Equal(model.Contains(probe), KeyTree.Find(root, probe) is not null);
            Assert.Equal(below, KeyTree.Count(root, new KeyRange(Array.Empty<byte>(), probe), step));
            if (step % 200 == 0)
            {
                TreeChecks.AssertValid(root);
            }
        }

        byte[] Draw() => [.. random.GetItems(parts, random.Next(1, maxParts + 1)).SelectMany(part => part)];
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_tree_of_ascending_keys_is_shallow_and_shrinks_with_them()
    {
        KeyNode? root = null;
        for (var i = 0; i < 100_000; i++)
        {
            root = KeyTree.Put(root, new KeyVersion(Key(i), default, i + 1, isTombstone: false), i / 100);
        }

        Assert.Equal(4, TreeChecks.AssertValid(root));

        foreach (var key in Enumerable.Range(0, 100_000).Where(key => key % 10_000 != 0))
        {
            root = KeyTree.Remove(root, Key(key), edit: -1);
        }

        Assert.Equal(10, root!.Live);
        Assert.InRange(TreeChecks.AssertValid(root), 1, 2);
    }

    private static byte[] Key(int number) => [(byte)(number >> 16), (byte)(number >> 8), (byte)number];

    private static KeyRange DrawRange(Random random, int keys)
    {
        var start = Key(random.Next(keys + 1));
        var end = Key(random.Next(keys + 1));
        return random.Next(5) switch
        {
            0 => KeyRange.SingleKey(start),
            1 => new KeyRange(start, Array.Empty<byte>()),
            2 => new KeyRange(Array.Empty<byte>(), end),
            _ => new KeyRange(start, end),
        };
    }

    private static void AssertAgrees(KeyNode? root, Model model, KeyRange range, long revision)
    {
        var inRange = model.Where(key => range.Contains(Key(key.Key))).Select(key => key.Value).ToArray();
        var expected = inRange
            .Select(versions => versions.FindLast(version => version.Revision <= revision))
            .Where(version => version is { Revision: > 0, IsTombstone: false })
            .Select(version => version.Revision)
            .ToArray();
        var collector = new Collector();
        KeyTree.Walk(root, range, revision, ref collector);

        Assert.Equal(expected, collector.Revisions);
        Assert.Equal(expected.Length, KeyTree.Count(root, range, revision));
        Assert.Equal(
            inRange.Max(versions => (long?)versions[^1].Revision) ?? 0,
            KeyTree.GetMaxModRevision(root, range)
        );
    }

    private readonly struct Collector() : IKeyVisitor
    {
        public List<long> Revisions { get; } = [];

        public bool Visit(KeyVersion version, KeyReference reference)
        {
            Revisions.Add(version.ModRevision);
            return true;
        }
    }
}
