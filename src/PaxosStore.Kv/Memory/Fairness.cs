namespace PaxosStore.Kv.Memory;

/// <summary>The rules by which callers share a table of a member.</summary>
public static class Fairness
{
    /// <summary>
    /// Returns whether a full table evicts from anonymous callers before its largest user. They keep an eighth, because
    /// every user is anonymous until it has signed in.
    /// </summary>
    public static bool ExceedsAnonymousPart(long anonymous, long capacity) => anonymous > capacity / 8;

    /// <summary>
    /// Returns whether a caller gets one more entry in a table that cannot evict. A caller may hold as many entries as
    /// stay free, so the first caller gets at most half of the table, and the next still finds free space.
    /// </summary>
    public static bool Admits(long held, long free) => held < free;
}
