namespace PaxosStore.Kv.Memory;

/// <summary>The rules by which callers share a table of a member.</summary>
public static class Fairness
{
    /// <summary>
    /// Returns whether a full table takes from anonymous callers before its largest user. They keep an eighth, because
    /// every user is anonymous until it has signed in.
    /// </summary>
    public static bool ExceedsAnonymousPart(long anonymous, long capacity) => anonymous > capacity / 8;

    /// <summary>
    /// Returns whether a caller gets one more entry in a table that cannot take entries back. It may hold as many as
    /// stay free, so the first caller gets half of the table and there is room for the next.
    /// </summary>
    public static bool Admits(long held, long free) => held < free;
}
