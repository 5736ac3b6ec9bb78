namespace PaxosStore.Client;

/// <summary>One key or a range of keys, in byte order. A string converts to the range of that one key.</summary>
/// <param name="Start">The first key.</param>
/// <param name="End">The exclusive end. Empty selects only the first key; a single zero byte means unbounded.</param>
public readonly record struct KeyRange(Bytes Start, Bytes End = default)
{
    private static readonly Bytes Zero = new byte[] { 0 };

    /// <summary>All keys.</summary>
    public static KeyRange All => new(Zero, Zero);

    /// <summary>Selects one key.</summary>
    public static implicit operator KeyRange(string key) => new(key);

    /// <summary>Selects one key.</summary>
    public static implicit operator KeyRange(Bytes key) => new(key);

    /// <summary>Selects the keys that start with a prefix.</summary>
    public static KeyRange Prefix(Bytes prefix)
    {
        if (prefix.Length == 0)
        {
            return All;
        }

        var end = prefix.Memory.Span.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
        {
            return new KeyRange(prefix, Zero);
        }

        end[^1]++;
        return new KeyRange(prefix, end);
    }
}
