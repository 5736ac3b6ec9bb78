// Runs the tests, the simulator and the build of the site, and adds their results to the tally.

using System.Collections.Concurrent;
using System.Threading.Tasks;

const string BothSuites = "Suite=Long|Suite!=Long";

var testResults = artifacts + Directory("test-results");
var testEnvironment = new Dictionary<string, string>
{
    ["PAXOSTEST_PROFILE"] = EnvironmentVariable("PAXOSTEST_PROFILE", "ci"),
};

// These tests compute and never wait, so they can run at a low priority.
var computingTests = TestProjects("Kv", "Simulator", "Consensus");
// These tests start neither paxosstore nor paxosctl.
var inProcessTests = TestProjects("Node", "MultiNode", "Api", "Cli");
var sampleTests = MakeAbsolute(File("./samples/Shop.Scenarios/Shop.Scenarios.csproj"));
var clusterTests = TestProjects("Cluster").Single();
var programTests = GetFiles("./tests/**/*.Tests.csproj")
    .Except<FilePath>([.. computingTests, .. inProcessTests, clusterTests], PathComparer.Default)
    .OrderBy(project => project.FullPath, StringComparer.Ordinal)
    .ToArray();

FilePath[] TestProjects(params string[] names) =>
    [.. names.Select(name => MakeAbsolute(File($"./tests/PaxosStore.{name}.Tests/PaxosStore.{name}.Tests.csproj")))];

void RunAllTests()
{
    CleanDirectory(testResults);
    RunTests([.. inProcessTests, .. computingTests, .. programTests, sampleTests], atATime: 2);
    RunTests([clusterTests]);
}

void RunTests(FilePath[] projects, int atATime = 1, int niceness = 0) =>
    InParallel(projects, atATime, project => RunProject(project, BothSuites, niceness: niceness));

void InParallel<T>(IEnumerable<T> items, int atATime, Action<T> run) => Parallel.ForEach(
    Partitioner.Create(items, EnumerablePartitionerOptions.NoBuffering),
    new ParallelOptions { MaxDegreeOfParallelism = atATime },
    run);

void RunProject(FilePath project, string filter, string part = "", int niceness = 0)
{
    var name = project.GetFilenameWithoutExtension() + part;
    var exit = StartDotNet(
        name,
        $"test \"{AssemblyOf(project)}\" --nologo --filter \"{filter}\" --logger \"trx;LogFileName={name}.trx\" "
            + $"--logger \"console;verbosity=minimal\" --results-directory \"{MakeAbsolute(testResults)}\" "
            + "--blame-hang-timeout 15m --blame-hang-dump-type none",
        niceness,
        testEnvironment);
    tally.Add(ReadReport(name, exit));
}

// The API reference comes from the assemblies that Build made.
void BuildDocs()
{
    CleanDirectory(artifacts + Directory("docs"));
    CleanDirectory(artifacts + Directory("docs-api"));
    RunDotNet("docfx docfx.json --warningsAsErrors");
}

// Each commit runs other seeds, and a failure can be repeated.
long FirstSeed()
{
    var settings = new ProcessSettings { Arguments = "rev-parse HEAD", RedirectStandardOutput = true };
    StartProcess("git", settings, out var lines);
    return Convert.ToInt64(lines.FirstOrDefault()?[..9] ?? "0", 16);
}

void RunSimulator()
{
    var simulator = File("./tests/PaxosStore.Simulator/PaxosStore.Simulator.csproj");
    var seeds = Argument("seeds", 1000);
    var from = Argument("from", FirstSeed());
    var run = $"{AssemblyOf(simulator)} --from {from} --jobs 2";
    RunDotNet($"{run} --seeds {seeds}");
    RunDotNet($"{run} --whole --seeds {seeds / 40}");
}

// Runs a dotnet command, and counts it as one test.
void RunDotNet(string arguments, int niceness = 19)
{
    var exit = StartDotNet($"dotnet {arguments}", arguments, niceness);
    tally.Add(exit == 0 ? new Counts(1, 0, 0) : Counts.Failure($"dotnet {arguments} ended with exit code {exit}"));
}

int StartDotNet(string name, string arguments, int niceness, Dictionary<string, string> environment = null)
{
    var clock = System.Diagnostics.Stopwatch.StartNew();
    var (program, words) = IsRunningOnUnix() ? ("nice", $"-n {niceness} dotnet {arguments}") : ("dotnet", arguments);
    var exit = StartProcess(program, new ProcessSettings { Arguments = words, EnvironmentVariables = environment });
    durations.Add((name, clock.Elapsed));
    return exit;
}

void Script(string path, string arguments = "")
{
    var exit = StartProcess("bash", new ProcessSettings { Arguments = $"{path} {arguments}" });
    if (exit != 0)
        throw new CakeException($"{path} {arguments} ended with {exit}");
}
