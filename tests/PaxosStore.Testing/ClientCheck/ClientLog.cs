namespace PaxosStore.Testing.ClientCheck;

/// <summary>
/// Counts what the programs of one library saw. They all write, read and watch one key, and print lines of the form
/// <c>@ UNIX_MILLISECONDS PROGRAM KIND DETAIL</c>. The kinds are:
/// <list type="bullet">
/// <item><c>ready</c>: the program holds its lock and its watch.</item>
/// <item><c>write</c>, <c>read</c>: a call begins. A read must return fresh data.</item>
/// <item><c>done REVISION</c>, <c>failed REASON</c>: the call ends. The revision is the key's, or 0 if unknown.</item>
/// <item><c>saw REVISION</c>: the watch has delivered a change.</item>
/// <item><c>exists REVISION</c>: another client has changed the key.</item>
/// <item><c>ended REASON</c>: the library has closed the watch for good.</item>
/// <item><c>lost REASON</c>: the lock or its lease is lost.</item>
/// </list>
/// </summary>
internal sealed class ClientLog(string text)
{
    // Longer than Patroni's cycle of 10 s with one timeout, so that one failed cycle does not count as being stuck.
    private const long PatienceMilliseconds = 15_000;

    // The last line may be incomplete.
    private readonly Line[] _lines =
    [
        .. from line in text.Split('\n').SkipLast(1)
        where line.StartsWith("@ ", StringComparison.Ordinal)
        let words = line.Split(' ', 5)
        orderby long.Parse(words[1])
        select new Line(long.Parse(words[1]), words[2], words[3], words.ElementAtOrDefault(4) ?? ""),
    ];

    /// <summary>Gets the current time as the lines have it.</summary>
    public static long Now => TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Gets a value indicating whether a program has reported the end of its lock or watch.</summary>
    public bool HasLoss => _lines.Any(line => line.Kind is "lost" or "ended");

    /// <summary>Returns whether that many programs are ready, and their watches have delivered a change.</summary>
    public bool IsReady(int programs) => CountPrograms("ready") == programs && CountPrograms("saw") == programs;

    /// <summary>Judges a run by the times at which its fault began and ended, and at which the run ended.</summary>
    public Experience Judge(long start, long healed, long end)
    {
        Line[] revisions = [.. FindNewRevisions()];
        var programs = _lines.GroupBy(line => line.Program).ToList();
        var watches = programs.Select(lines => FindWatchWaits(lines, revisions).ToList()).ToList();
        var calls = programs.Select(lines => FindCallWaits(lines).ToList()).ToList();
        var waits = watches.Concat(calls).SelectMany(list => list);
        var longest = waits.Select(wait => Math.Min(wait.To, end) - Math.Max(wait.From, start)).Append(0).Max();
        return new Experience
        {
            FailedCalls = _lines.Count(line => line.Kind == "failed" && line.Time >= start),
            EndedWatches = CountPrograms("ended"),
            SilentWatches = watches.Count(list => list.Any(IsStuck)),
            LostLocks = CountPrograms("lost"),
            StuckPrograms = calls.Count(list => list.Any(IsStuck)),
            StaleReads = programs.Sum(lines => CountStaleReads(lines, revisions)),
            LongestWaitSeconds = Math.Round(longest / 1000.0, 1),
        };

        // A program that recovers only because the fault ends has not got around the fault.
        bool IsStuck(Wait wait) => wait.IsOverdueAt(healed) || wait.IsOverdueAt(end);
    }

    private static IEnumerable<Wait> FindWatchWaits(IEnumerable<Line> program, Line[] revisions)
    {
        var deliveries = program.Where(line => line.Kind is "saw" or "ended").ToList();
        foreach (var change in revisions)
        {
            var delivery = deliveries.Find(line => line.Kind == "ended" || line.Revision >= change.Revision);
            yield return new Wait(change.Time, delivery?.Time ?? long.MaxValue);
        }
    }

    // A wait lasts from the first attempt until a call of that kind succeeds. Otherwise a member that fails every write
    // at once, and serves reads, would seem to cause no wait.
    private static IEnumerable<Wait> FindCallWaits(IEnumerable<Line> program)
    {
        var firstAttempts = new Dictionary<string, long>();
        var kind = "";
        foreach (var line in program)
        {
            if (line.Kind is "write" or "read")
            {
                kind = line.Kind;
                firstAttempts.TryAdd(kind, line.Time);
            }
            else if (line.Kind == "done" && firstAttempts.Remove(kind, out var first))
            {
                yield return new Wait(first, line.Time);
            }
        }

        foreach (var first in firstAttempts.Values)
        {
            yield return new Wait(first, long.MaxValue);
        }
    }

    private static int CountStaleReads(IEnumerable<Line> program, Line[] revisions)
    {
        var calls = program.Where(line => line.Kind is "write" or "read" or "done").ToList();
        return calls
            .Zip(calls.Skip(1), (begin, reply) => (begin, reply))
            .Where(call => call.begin.Kind == "read" && call.reply.Kind == "done")
            .Count(call => revisions.Any(r => r.Time < call.begin.Time && r.Revision > call.reply.Revision));
    }

    private int CountPrograms(string kind) =>
        _lines.Where(line => line.Kind == kind).DistinctBy(line => line.Program).Count();

    // Returns the lines in which any program first learned of a later revision.
    private IEnumerable<Line> FindNewRevisions()
    {
        var highest = 0L;
        foreach (var line in _lines)
        {
            if (line.Revision > highest)
            {
                highest = line.Revision;
                yield return line;
            }
        }
    }

    private readonly record struct Wait(long From, long To)
    {
        public bool IsOverdueAt(long time) => From < time - PatienceMilliseconds && To > time;
    }

    private sealed record Line(long Time, string Program, string Kind, string Detail)
    {
        public long Revision { get; } = Kind is "done" or "saw" or "exists" ? long.Parse(Detail) : 0;
    }
}
