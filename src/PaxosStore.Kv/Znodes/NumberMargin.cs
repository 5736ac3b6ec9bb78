namespace PaxosStore.Kv.Znodes;

/// <summary>
/// Moves a counter of an old state past the numbers that it may have issued since. Clients take the numbers of
/// sequential znodes and Consul's lock indexes for unique IDs and for fencing tokens.
/// </summary>
internal static class NumberMargin
{
    /// <summary>Exceeds the number of children that one znode gets between a backup and its restore.</summary>
    public const int Size = 10_000_000;

    /// <summary>
    /// Returns how far a znode's counter skips. It has 32 bits, and an overflow would put new children first.
    /// </summary>
    public static int For(int counter, long wanted = Size) => (int)Math.Min(wanted, (int.MaxValue - (long)counter) / 2);
}
