// Runs the tests, the simulator and the build of the site, and adds their results to the tally.

using System.Collections.Concurrent;
using System.Threading.Tasks;

var testResults = artifacts + Directory("test-results");
var testEnvironment = new Dictionary<string, string>
{
    ["PAXOSTEST_PROFILE"] = EnvironmentVariable("PAXOSTEST_PROFILE", "ci"),

    // At a low priority on a busy machine, a test host may need more than the platform's 90 seconds to start.
    ["VSTEST_CONNECTION_TIMEOUT"] = "1200",
};
var currentShard = "";
var shardsWithTests = new ConcurrentBag<string>();

// Without root, the tests that need the sandbox skip.
string[] sandbox = IsRunningOnLinux() && Environment.IsPrivilegedProcess ? ["./scripts/sandbox.sh"] : [];

// These tests compute and never wait, so they can run at a low priority.
var computingTests = TestProjects("Kv", "Simulator", "Consensus");
// These tests start neither paxosstore nor paxosctl.
var inProcessTests = TestProjects("Node", "MultiNode", "Api", "Cli");
var clusterTests = TestProjects("Cluster").Single();
var proofTests = TestProjects("Proof").Single();
var programTests = GetFiles("./tests/**/*.Tests.csproj")
    .Except<FilePath>([.. computingTests, .. inProcessTests, clusterTests, proofTests], PathComparer.Default)
    .OrderBy(project => project.FullPath, StringComparer.Ordinal)
    .Append(MakeAbsolute(File("./samples/Shop.Scenarios/Shop.Scenarios.csproj")))
    .ToArray();

FilePath[] TestProjects(params string[] names) =>
    [.. names.Select(name => MakeAbsolute(File($"./tests/PaxosStore.{name}.Tests/PaxosStore.{name}.Tests.csproj")))];

void RunTests(FilePath[] projects, string filter, int atATime = 1, int niceness = 0) =>
    InParallel(projects, atATime, project => RunProject(project, filter, niceness: niceness));

void InParallel<T>(IEnumerable<T> items, int atATime, Action<T> run) => Parallel.ForEach(
    Partitioner.Create(items, EnumerablePartitionerOptions.NoBuffering),
    new ParallelOptions { MaxDegreeOfParallelism = atATime },
    run);

void RunProject(FilePath project, string filter, string part = "", int niceness = 0)
{
    var name = $"{currentShard}.{project.GetFilenameWithoutExtension()}{part}";
    var exit = StartDotNet(
        name,
        $"test \"{AssemblyOf(project)}\" --nologo --filter \"{filter}\" --logger \"trx;LogFileName={name}.trx\" "
            + $"--logger \"console;verbosity=minimal\" --results-directory \"{MakeAbsolute(testResults)}\" "
            + "--blame-hang-timeout 20m --blame-hang-dump-type none",
        niceness,
        wrapper: sandbox,
        testEnvironment);
    var counts = ReadReport(name, exit);

    // The test platform succeeds if a filter matches nothing. Only the nightly shards may lack tests in a project.
    if (counts is not (0, 0, 0))
        shardsWithTests.Add(currentShard);
    else if (currentShard == "ci")
        counts = Counts.Failure($"{name} has no test that matches {filter}");
    tally.Add(counts);
}

// Returns the names of the tests that match a filter, with one for each case of a theory.
string[] ListTests(FilePath project, string filter)
{
    var settings = new ProcessSettings
    {
        Arguments = $"test \"{AssemblyOf(project)}\" --nologo --list-tests --filter \"{filter}\"",
        EnvironmentVariables = testEnvironment,
        RedirectStandardOutput = true,
    };
    if (StartProcess("dotnet", settings, out var lines) != 0)
        throw new CakeException($"dotnet {settings.Arguments.Render()} failed:\n{string.Join('\n', lines)}");
    return [.. lines.Where(line => line.StartsWith("    ")).Select(line => line.Trim())];
}

// The API reference comes from the assemblies that Build made.
void BuildDocs()
{
    CleanDirectory(artifacts + Directory("docs"));
    CleanDirectory(artifacts + Directory("docs-api"));
    RunDotNet("docfx docfx.json --warningsAsErrors");
}

// Each commit runs other seeds, and a failure can be repeated. Nothing else may depend on the commit.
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
    var exit = StartDotNet($"dotnet {arguments}", arguments, niceness, wrapper: []);
    tally.Add(exit == 0 ? new Counts(1, 0, 0) : Counts.Failure($"dotnet {arguments} ended with exit code {exit}"));
}

int StartDotNet(
    string name, string arguments, int niceness, string[] wrapper, Dictionary<string, string> environment = null)
{
    string[] nice = IsRunningOnUnix() ? ["nice", "-n", $"{niceness}"] : [];
    string[] words = [.. nice, .. wrapper, "dotnet", arguments];
    var settings = new ProcessSettings { Arguments = string.Join(' ', words[1..]), EnvironmentVariables = environment };
    var exit = 0;
    Measure(name, () => exit = StartProcess(words[0], settings));
    return exit;
}

void Script(string path, string arguments = "")
{
    var exit = StartProcess("bash", new ProcessSettings { Arguments = $"{path} {arguments}" });
    if (exit != 0)
        throw new CakeException($"{path} {arguments} ended with {exit}");
}
