// Counts the results and the times of the checks. A failed check does not stop the others.

using System.Collections.Concurrent;
using System.Xml.Linq;

var tally = new Tally();
var durations = new ConcurrentBag<(string Name, TimeSpan Time)>();

void RequireGreen(Action checks)
{
    checks();
    tally.RequireGreen();
}

void Measure(string name, Action work)
{
    var clock = System.Diagnostics.Stopwatch.StartNew();
    work();
    durations.Add((name, clock.Elapsed));
}

Counts ReadReport(string name, int exit)
{
    var report = (FilePath)(testResults + File(name + ".trx"));
    if (!FileExists(report))
        return Counts.Failure($"{name} left no report: exit code {exit}");
    var run = XDocument.Load(report.FullPath);
    var results = run.Descendants().Where(e => e.Name.LocalName == "UnitTestResult").ToArray();
    foreach (var result in results.Where(e => e.Attribute("duration") is not null))
    {
        var method = ((string)result.Attribute("testName")).Split('(')[0];
        var time = TimeSpan.Parse((string)result.Attribute("duration"));
        durations.Add((System.IO.Path.GetFileNameWithoutExtension(method), time));
    }

    var counters = run.Descendants().Single(e => e.Name.LocalName == "Counters");
    int Count(string attribute) => (int)counters.Attribute(attribute);
    var failed = Count("failed") + Count("error") + Count("timeout") + Count("aborted");
    var skipped = Count("total") - Count("executed");
    IEnumerable<string> Find(string outcome) =>
        results.Where(e => (string)e.Attribute("outcome") == outcome).Select(Describe);

    // A green result must mean that every test has run, so a skip for any reason fails.
    var counts = EnvironmentVariable("PAXOSSTORE_REQUIRE_ALL") == "1"
        ? new Counts(Count("passed"), failed + skipped, 0)
        {
            Failures = [.. Find("Failed"), .. Find("NotExecuted").Select(test => $"(skipped) {test}")],
        }
        : new Counts(Count("passed"), failed, skipped) { Failures = [.. Find("Failed")] };
    if (exit == 0 || counts.Failed > 0)
        return counts;

    // The test host has crashed or has not started. Its output may lie far above the end of the log.
    var causes = run.Descendants()
        .Where(e => e.Name.LocalName == "RunInfo" && (string)e.Attribute("outcome") == "Error")
        .Select(e => Truncate(e.Value.Trim()))
        .DefaultIfEmpty("Its output says why.");
    return counts with { Failed = 1, Failures = [$"{name} ended with exit code {exit}\n{string.Join('\n', causes)}"] };
}

// Shows where to shorten CI. The times overlap: commands run in parallel, and they include their test classes.
void PrintSlowest()
{
    var sums = durations.GroupBy(
        d => d.Name,
        (name, parts) => (Name: name, Seconds: parts.Sum(d => d.Time.TotalSeconds)));
    Information("The slowest commands and test classes:");
    foreach (var (name, seconds) in sums.OrderByDescending(sum => sum.Seconds).Take(60))
        Information("{0}", $"{seconds,6:F0} s  {name}");
}

// Formats a failed test as its name and its truncated error message.
string Describe(XElement result)
{
    var message = result.Descendants().FirstOrDefault(e => e.Name.LocalName == "Message")?.Value ?? "";
    return $"{(string)result.Attribute("testName")}\n{Truncate(message)}";
}

string Truncate(string message) => message.Length > 1500 ? message[..1500] + " ..." : message;

record Counts(int Passed, int Failed, int Skipped)
{
    public string[] Failures { get; init; } = [];

    public static Counts Failure(string reason) => new(0, 1, 0) { Failures = [reason] };
}

class Tally
{
    private readonly object gate = new();
    private Counts sum = new(0, 0, 0);

    public void Add(Counts more)
    {
        lock (gate)
        {
            sum = new(sum.Passed + more.Passed, sum.Failed + more.Failed, sum.Skipped + more.Skipped)
            {
                Failures = [.. sum.Failures, .. more.Failures],
            };
        }
    }

    /// <summary>Returns the failures and then the totals, so that the end of the log explains the result.</summary>
    public string Report() => string.Join("\n", [.. sum.Failures.Select(f => "failed: " + f), ToString()]);

    public void RequireGreen()
    {
        if (sum.Failed > 0 || sum.Passed == 0)
            throw new CakeException(ToString());
    }

    public override string ToString() => $"{sum.Passed} passed, {sum.Failed} failed, {sum.Skipped} skipped";
}
