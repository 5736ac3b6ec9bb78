using System.Diagnostics;
using System.Globalization;

namespace PaxosStore.Testing;

/// <summary>
/// A line in the log of <c>PaxosStore.Testing.Application</c>: an actor that knows nothing of leases began a handler.
/// </summary>
/// <param name="Name">The singleton, entity or daemon.</param>
/// <param name="Instance">Differs for each start of that actor.</param>
/// <param name="At">The time of <see cref="Stopwatch"/>, which all processes of a Linux host share.</param>
internal sealed record PlainWork(string Name, string Instance, long At)
{
    /// <summary>Reads the lines of a log. A line that a crash has torn lacks its last word.</summary>
    public static IEnumerable<PlainWork> ReadAll(IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            if (line.Split(' ') is ["plain", var name, var instance, var at, "worked"])
            {
                yield return new PlainWork(name, instance, long.Parse(at, CultureInfo.InvariantCulture));
            }
        }
    }

    /// <summary>Describes each instance that still worked after another of its name had begun.</summary>
    public static IEnumerable<string> FindOverlaps(IEnumerable<PlainWork> log) =>
        from ofName in log.GroupBy(work => work.Name)
        let lives = ofName
            .GroupBy(work => work.Instance)
            .Select(life => (Instance: life.Key, From: life.Min(work => work.At), To: life.Max(work => work.At)))
            .ToList()
        from earlier in lives
        from later in lives
        where earlier.From < later.From && earlier.To > later.From
        select $"plain work: the {ofName.Key} {earlier.Instance} still worked "
            + $"{Stopwatch.GetElapsedTime(later.From, earlier.To).TotalSeconds:F3} s after {later.Instance} had begun";

    public override string ToString() => $"plain {Name} {Instance} {At} worked";
}
