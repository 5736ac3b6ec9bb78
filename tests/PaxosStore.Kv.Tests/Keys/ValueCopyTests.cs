using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Tests;

/// <summary>Neighbors in a file share a read, and each of them is still checked.</summary>
public class ValueCopyTests
{
    private const int ValueBytes = 1_024;

    private readonly CachedFile _file = new();

    [Theory]
    [InlineData(0, 1)]
    [InlineData(ValueBytes, 2)]
    [InlineData(4 * ValueBytes, 7)]
    [InlineData(10 * ValueBytes, 100)]
    public void Values_in_any_order_share_reads_if_they_lie_close_together(int distance, int reads)
    {
        var copies = Create(100, distance);
        new Random(1).Shuffle(copies);

        Assert.True(ValueCopy.FillFromCache(copies).IsEmpty);

        Assert.All(copies, AssertFilled);
        Assert.Equal(reads, _file.Reads);
    }

    [Fact]
    public void A_damaged_value_in_the_middle_is_left_to_the_caller_with_all_later_ones()
    {
        var copies = Create(10, ValueBytes);
        _file.Content[(4 * ValueBytes) + 7] ^= 1;

        Assert.Equal(copies[4..], ValueCopy.FillFromCache(copies).ToArray());
        Assert.All(copies[..4], AssertFilled);
    }

    [Fact]
    public void A_value_that_has_moved_meanwhile_is_read_at_its_new_location()
    {
        var copies = Create(10, ValueBytes);
        var old = _file.Content.AsSpan(4 * ValueBytes, ValueBytes);
        old.CopyTo(_file.Content.AsSpan(500_000));
        old.Clear();
        copies[4].Value.MoveTo(_file, 500_000);

        Assert.True(ValueCopy.FillFromCache(copies).IsEmpty);
        Assert.All(copies, AssertFilled);
    }

    [Fact]
    public void The_cache_is_not_asked_for_further_values_after_a_miss()
    {
        _file.IsCold = true;

        Assert.Equal(200, ValueCopy.FillFromCache(Create(200, ValueBytes)).Length);
        Assert.Equal(2, _file.Reads);
    }

    private static void AssertFilled(ValueCopy copy) =>
        Assert.Equal(copy.Value.Hash, LargeValue.ComputeHash(copy.Buffer.Span));

    private ValueCopy[] Create(int count, int distance) =>
        [
            .. from index in Enumerable.Range(0, count)
            let value = LargeValue.Of(_file.Content.AsSpan(index * distance, ValueBytes), _file, index * distance)
            select new ValueCopy(value, new byte[ValueBytes]),
        ];

    private sealed class CachedFile : IValueSource
    {
        public CachedFile() => new Random(1).NextBytes(Content);

        public byte[] Content { get; } = new byte[1 << 20];

        public int Reads { get; private set; }

        public bool IsCold { get; set; }

        public bool TryReadCached(long location, Span<byte> into)
        {
            Reads++;
            return !IsCold && Content.AsSpan((int)location, into.Length).TryCopyTo(into);
        }

        public bool TryRead(long location, Span<byte> into) => throw new InvalidOperationException("It would wait.");

        public void OnDamaged(LargeValue value, long location) { }
    }
}
