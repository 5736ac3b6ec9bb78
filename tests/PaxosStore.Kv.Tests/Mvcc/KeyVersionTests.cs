using System.Runtime.InteropServices;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Tests;

/// <summary>A value retains at most a sixteenth more than its length in memory.</summary>
public sealed class KeyVersionTests
{
    [Theory]
    [InlineData(1000, 1000)]
    [InlineData(1000, 1060)]
    [InlineData(1000, 1070)]
    [InlineData(8, 70)]
    [InlineData(0, 64)]
    [InlineData(10, 1_000_000)]
    public void A_value_shares_the_command_buffer_only_if_the_overhead_is_small(int length, int command)
    {
        var bytes = new byte[command];
        new Random(command).NextBytes(bytes);
        var part = bytes.AsMemory(command - length, length);
        var own = KeyVersion.Own([(byte)KeySpace.User], new StoredValue(part), files: null).Read();
        Assert.Equal(part, own, (a, b) => a.Span.SequenceEqual(b.Span));
        Assert.True(MemoryMarshal.TryGetArray(own, out var within));
        Assert.True(within.Array!.Length <= length * 17 / 16, $"{within.Array.Length} bytes are held for {length}");
        Assert.Equal(command <= length * 17 / 16, ReferenceEquals(bytes, within.Array));
    }
}
