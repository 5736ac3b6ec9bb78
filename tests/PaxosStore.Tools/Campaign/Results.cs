using System.Text.Json;
using System.Text.Json.Serialization;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Campaign;

/// <summary>The date and the commit of a result.</summary>
internal sealed record RunStamp(string Date, string Commit);

/// <summary>One line in the file of results.</summary>
[JsonDerivedType(typeof(BlackboxResult), "blackbox")]
[JsonDerivedType(typeof(SimulatorResult), "sim")]
[JsonDerivedType(typeof(BrokenResult), "broken")]
internal abstract record Result(RunStamp Stamp)
{
    /// <summary>
    /// Merges this result with one that continues it on the same day and commit, or null if that is not possible.
    /// </summary>
    public virtual Result? With(Result next) => null;
}

/// <summary>The result of black-box runs.</summary>
internal sealed record BlackboxResult(
    RunStamp Stamp,
    int Passed,
    int Failed,
    int Invalid,
    long Operations,
    long Acknowledged,
    long Unknown,
    long WatchEvents,
    long LeaderChanges,
    double Seconds,
    SortedDictionary<string, long> Faults,
    IReadOnlyList<int> FailedSeeds,
    IReadOnlyDictionary<ClientKind, ClientCounts> Clients
) : Result(Stamp)
{
    /// <inheritdoc/>
    public override Result? With(Result next) =>
        next is not BlackboxResult more || more.Stamp != Stamp
            ? null
            : this with
            {
                Passed = Passed + more.Passed,
                Failed = Failed + more.Failed,
                Invalid = Invalid + more.Invalid,
                Operations = Operations + more.Operations,
                Acknowledged = Acknowledged + more.Acknowledged,
                Unknown = Unknown + more.Unknown,
                WatchEvents = WatchEvents + more.WatchEvents,
                LeaderChanges = LeaderChanges + more.LeaderChanges,
                Seconds = Seconds + more.Seconds,
                Faults = new(
                    Faults.Concat(more.Faults).GroupBy(f => f.Key, f => f.Value).ToDictionary(g => g.Key, g => g.Sum()),
                    StringComparer.Ordinal
                ),
                FailedSeeds = [.. FailedSeeds, .. more.FailedSeeds],
                Clients = ClientCounts.Sum(Clients.Concat(more.Clients)),
            };
}

/// <summary>The result of a range of the simulator's seeds.</summary>
internal sealed record SimulatorResult(
    RunStamp Stamp,
    string Name,
    long From,
    long Seeds,
    long Violations,
    double Seconds
) : Result(Stamp)
{
    /// <inheritdoc/>
    public override Result? With(Result next) =>
        next is not SimulatorResult more || (more.Stamp, more.Name, more.From) != (Stamp, Name, From + Seeds)
            ? null
            : this with
            {
                Seeds = Seeds + more.Seeds,
                Violations = Violations + more.Violations,
                Seconds = Seconds + more.Seconds,
            };
}

/// <summary>
/// The result of a server built with a bug: the checkers that caught it, or null, and the number of runs.
/// </summary>
internal sealed record BrokenResult(RunStamp Stamp, string Name, string What, string? CaughtBy, int Runs)
    : Result(Stamp);

/// <summary>
/// The results of all campaigns, one per line in campaigns.jsonl. The file is in the repository, because several
/// machines run campaigns.
/// </summary>
internal static class Results
{
    // This is above the seeds of tests, of manual runs, and of campaigns that the file no longer lists.
    private const long FirstSeed = 1_503_000_000;

    // A campaign tests the build that it started with, even if the working tree moves on.
    private static readonly string Commit =
        RunGit("rev-parse --short HEAD")
        + (RunGit("status --porcelain --untracked-files=no -- src").Length > 0 ? "+" : "");

    private static readonly JsonSerializerOptions Json = new() { PropertyNamingPolicy = JsonNamingPolicy.CamelCase };

    /// <summary>Gets the folder for the files of campaigns.</summary>
    public static string Folder { get; } =
        Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "campaign")).FullName;

    private static string FilePath => Path.Combine(Repository.Root, "docs", "evidence", "campaigns.jsonl");

    /// <summary>
    /// Returns today's date and the commit that the campaign tests, with a plus if the sources differ from it.
    /// </summary>
    public static RunStamp Stamp() => new(DateTimeOffset.UtcNow.ToString("yyyy-MM-dd"), Commit);

    /// <summary>
    /// Adds a result immediately, so that an interrupted campaign loses only its last run. Several campaigns may run at
    /// the same time.
    /// </summary>
    public static void Add(Result result)
    {
        // Without the prefix, each terminal would get a mutex of its own.
        using var campaigns = new Mutex(false, @"Global\PaxosStore.Campaign.Results");
        campaigns.WaitOne();
        try
        {
            var all = All().ToList();
            var last = all.FindLastIndex(r => r.With(result) is not null);
            if (last < 0)
            {
                all.Add(result);
            }
            else
            {
                all[last] = all[last].With(result)!;
            }

            var next = FilePath + ".next";
            File.WriteAllLines(next, all.Select(r => JsonSerializer.Serialize(r, Json)));
            File.Move(next, FilePath, overwrite: true);
        }
        finally
        {
            campaigns.ReleaseMutex();
        }
    }

    public static IReadOnlyList<Result> All() =>
        File.Exists(FilePath)
            ? [.. File.ReadLines(FilePath).Select(l => JsonSerializer.Deserialize<Result>(l, Json)!)]
            : [];

    /// <summary>Returns the first seed that no campaign of the simulator has run.</summary>
    public static long NextSeed(string kind) =>
        All()
            .OfType<SimulatorResult>()
            .Where(r => r.Name == kind)
            .Select(r => r.From + r.Seeds)
            .DefaultIfEmpty(FirstSeed)
            .Max();

    private static string RunGit(string arguments) =>
        Programs.Run("git", ["-C", Repository.Root, .. arguments.Split(' ')]).Output.Trim();
}
