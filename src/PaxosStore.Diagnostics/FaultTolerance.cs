using System.Numerics;

namespace PaxosStore.Diagnostics;

/// <summary>
/// Computes how many voters may fail. A cluster serves while one voter has links to enough others for a quorum, because
/// only a leader exchanges messages with the acceptors.
/// </summary>
public static class FaultTolerance
{
    private const int MaxExactVoters = 12;

    /// <summary>
    /// Returns the number of working voters whose loss the cluster survives, whichever they are. For more than twelve
    /// with broken links, it returns a lower bound.
    /// </summary>
    /// <param name="working">The voters that work; at most 64.</param>
    /// <param name="quorum">The size of a quorum of all voters.</param>
    /// <param name="areLinked">Returns whether messages pass both ways between two voters.</param>
    public static int Compute<T>(IReadOnlyList<T> working, int quorum, Func<T, T, bool> areLinked)
    {
        // The voters that each one reaches, itself included, as bits.
        var reached = new ulong[working.Count];
        for (var i = 0; i < working.Count; i++)
        {
            for (var j = 0; j < working.Count; j++)
            {
                reached[i] |= i == j || areLinked(working[i], working[j]) ? 1UL << j : 0;
            }
        }

        var fatalLoss = working.Count <= MaxExactVoters ? FindFatalLoss(reached, quorum) : BoundLoss(reached, quorum);
        return Math.Max(0, fatalLoss - 1);
    }

    private static int FindFatalLoss(ulong[] reached, int quorum)
    {
        var fewest = reached.Length;
        for (var alive = 1UL; alive < 1UL << reached.Length; alive++)
        {
            if (!HasLeader(reached, quorum, alive))
            {
                fewest = Math.Min(fewest, reached.Length - BitOperations.PopCount(alive));
            }
        }

        return fewest;
    }

    private static bool HasLeader(ulong[] reached, int quorum, ulong alive)
    {
        for (var i = 0; i < reached.Length; i++)
        {
            if ((alive & (1UL << i)) != 0 && BitOperations.PopCount(reached[i] & alive) >= quorum)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>After k failures, one of the k + 1 best-connected voters is left, less at most k links.</summary>
    private static int BoundLoss(ulong[] reached, int quorum) =>
        reached.Select(BitOperations.PopCount).OrderDescending().TakeWhile((count, k) => count - k >= quorum).Count();
}
