namespace PaxosStore.Kv.Primitives;

/// <summary>Orders byte strings by unsigned bytes.</summary>
internal sealed class ByteOrder : IComparer<byte[]>
{
    [ThreadStatic]
    private static long _comparisons;

    /// <summary>The comparisons on this thread so far. Tests measure work by it; no result may depend on it.</summary>
    public static long Comparisons => _comparisons;

    public static ByteOrder Instance { get; } = new();

    public int Compare(byte[]? x, byte[]? y)
    {
        _comparisons++;
        return x.AsSpan().SequenceCompareTo(y);
    }
}
