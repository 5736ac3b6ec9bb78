// Usage: dotnet tool restore && dotnet cake --target=<task>
//
//   Build     compile everything, warnings are errors        Bench    compare with etcd on this machine
//   Test      run every test project, two at a time          Cluster  start three members on this machine
//   Simulate  run the simulator (--seeds=N)                  Publish  make both native executables; needs a C compiler
//   Pack      make the NuGet packages and both tools         Release  Pack, archives, a .deb, SBOMs and checksums
//   Docs      build the site in artifacts/docs; a broken link fails
//   Ci        run all pre-merge checks; the last line is "N passed, N failed, N skipped"

#load "scripts/cake/release.cake"

using System.Collections.Concurrent;
using System.Threading.Tasks;
using System.Xml.Linq;

const string BothSuites = "Suite=Long|Suite!=Long";

var target = Argument("target", "Build");
var configuration = Argument("configuration", "Release");
var seeds = Argument("seeds", 3000);
var artifacts = Directory("./artifacts");
var testResults = artifacts + Directory("test-results");
var tallyFile = artifacts + File("tally.txt");
var simulator = File("./tests/PaxosStore.Simulator/PaxosStore.Simulator.csproj");
var published = artifacts + Directory("publish");
var testEnvironment = new Dictionary<string, string> { ["PAXOSTEST_PROFILE"] = EnvironmentVariable("PAXOSTEST_PROFILE", "ci") };
// The compilers allocate much and keep most of it, so they are faster with few collections on one thread.
var compilerEnvironment = new Dictionary<string, string>
{
    ["DOTNET_gcServer"] = "0",
    ["DOTNET_gcConcurrent"] = "0",
    ["DOTNET_GCgen0size"] = "0x20000000",
    ["DOTNET_TieredPGO"] = "0",
};
var tally = new Tally();
var durations = new ConcurrentBag<(string Name, TimeSpan Time)>();

// These tests compute and never wait, so they can run at a low priority.
var computingTests = TestProjects("Kv", "Simulator", "Consensus");
// These tests start neither paxosstore nor paxosctl.
var inProcessTests = TestProjects("Node", "Api", "Cli");
var clusterTests = TestProjects("Cluster").Single();
// These classes start first, so that they don't run alone at the end.
string[] slowestClasses = ["DeployTests", "OperationsDocumentTests", "BlackboxTests"];
var programTests = GetFiles("./tests/**/*.Tests.csproj")
    .Except<FilePath>([.. computingTests, .. inProcessTests, clusterTests], PathComparer.Default)
    .OrderBy(project => project.FullPath, StringComparer.Ordinal)
    .ToArray();

Task("Build")
    .Does(() => DotNetBuild("./PaxosStore.sln", new DotNetBuildSettings
    {
        Configuration = configuration,
        EnvironmentVariables = compilerEnvironment,
        MSBuildSettings = new DotNetMSBuildSettings { TreatAllWarningsAs = MSBuildTreatAllWarningsAs.Error }.SetMaxCpuCount(2),
    }));

Task("Test")
    .IsDependentOn("Build")
    .Does(() =>
    {
        CleanDirectory(testResults);
        RunTests([.. inProcessTests, .. computingTests, .. programTests], atATime: 2);
        RunTests([clusterTests]);
        tally.RequireGreen();
    });

Task("Simulate")
    .IsDependentOn("Build")
    .Does(() =>
    {
        RunSimulator();
        tally.RequireGreen();
    });

Task("Bench").IsDependentOn("Build").Does(() => Script("./scripts/bench.sh"));

Task("Cluster").Does(() => Script("./scripts/cluster.sh", "up 3"));

// A reused build process would keep its own priority.
// With --analyzed, Build has run the analyzers on the same code.
Task("Publish").Does(() => PublishNative(published, () =>
    new DotNetMSBuildSettings { NodeReuse = false }.WithProperty("RunAnalyzers", $"{!HasArgument("analyzed")}")));

Task("Pack").Does(() => PackRelease());

Task("Release")
    .IsDependentOn("Pack")
    .Does(() =>
    {
        ArchiveRelease();
        PackDebian();
        WriteSboms();
        WriteChecksums();
    });

Task("Docs")
    .IsDependentOn("Build")
    .Does(() =>
    {
        BuildDocs();
        tally.RequireGreen();
    });

// Many tests mostly wait. Work that only computes runs beside them, and gets the CPU time that they leave.
Task("Ci")
    .IsDependentOn("Build")
    .Does(() =>
    {
        CleanDirectory(testResults);
        RunAllChecks();
        PrintSlowest();
        System.IO.File.WriteAllText(tallyFile, tally.Report() + "\n");
        Information(tally.ToString());
        tally.RequireGreen();
    });

RunTarget(target);

FilePath[] TestProjects(params string[] names) =>
    [.. names.Select(name => MakeAbsolute(File($"./tests/PaxosStore.{name}.Tests/PaxosStore.{name}.Tests.csproj")))];

void RunAllChecks()
{
    testEnvironment["PAXOSTEST_SAMPLE"] = $"{FirstSeed() % 1000}";
    Information($"PAXOSTEST_SAMPLE={testEnvironment["PAXOSTEST_SAMPLE"]}");
    Parallel.Invoke(
        () =>
        {
            Parallel.Invoke(
                () => RunDotNet($"cake --target=Publish --configuration={configuration} --analyzed", niceness: 10),
                () => RunTests(inProcessTests));
            RunNativeTests();
        },
        () =>
        {
            RunSimulator();
            RunDotNet("csharpier check .");
            BuildDocs();
        });
}

void RunNativeTests()
{
    // Akka.NET and Blazor do not promise to work natively, so the tests run the executables that ship.
    testEnvironment["PAXOSTEST_SERVER"] = MakeAbsolute(published + File("paxosstore")).FullPath;
    testEnvironment["PAXOSTEST_CTL"] = MakeAbsolute(published + File("paxosctl")).FullPath;
    var exclusive = FindClasses("[Collection(ExclusiveCollection.Name)]");
    var light = FindClasses("""[Trait("Load", "Light")]""");
    var heavy = FindClasses("""[Trait("Load", "Heavy")]""");
    // Each run of the test host takes seconds to start, so it gets a group of classes.
    var groups = exclusive.Except([.. light, .. heavy]).Index()
        .GroupBy(name => slowestClasses.Contains(name.Item) ? name.Item : $"Exclusive{name.Index % 4}", name => name.Item);
    var shared = string.Join('&', exclusive.Select(name => $"FullyQualifiedName!~.{name}."));
    InParallel<FilePath>([clusterTests, .. programTests], atATime: 2, project =>
        RunProject(project, project == clusterTests ? shared : BothSuites));
    Parallel.Invoke(
        () => RunTests(computingTests, atATime: 2, niceness: 15),
        () =>
        {
            InParallel(light, atATime: 3, name => RunClasses([name], $".{name}"));
            RunClasses(heavy, ".Heavy");
            InParallel(groups, atATime: 2, group => RunClasses(group, $".{group.Key}"));
        });

    void RunClasses(IEnumerable<string> names, string part) =>
        RunProject(clusterTests, string.Join('|', names.Select(name => $"FullyQualifiedName~.{name}.")), part);
}

// A test filter can't select a collection, so it names the classes.
string[] FindClasses(string attribute) =>
[
    .. GetFiles($"{clusterTests.GetDirectory()}/**/*Tests.cs")
        .Where(file => System.IO.File.ReadAllText(file.FullPath).Contains(attribute))
        .Select(file => file.GetFilenameWithoutExtension().ToString())
        .OrderByDescending(name => slowestClasses.Contains(name))
        .ThenBy(name => name),
];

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
            + $"--logger \"console;verbosity=minimal\" --results-directory \"{MakeAbsolute(testResults)}\" --blame-hang-timeout 15m --blame-hang-dump-type none",
        niceness,
        testEnvironment);
    tally.Add(ReadReport(name, exit));
}

// Given a project, "dotnet test" and "dotnet run" would spend seconds in MSBuild just to find this file.
FilePath AssemblyOf(FilePath project) =>
    $"{project.GetDirectory()}/bin/{configuration}/net10.0/{project.GetFilenameWithoutExtension()}.dll";

Counts ReadReport(string name, int exit)
{
    var report = (FilePath)(testResults + File(name + ".trx"));
    if (!FileExists(report))
        return new Counts(0, 1, 0) { Failures = [$"{name} left no report: exit code {exit}"] };
    var run = XDocument.Load(report.FullPath);
    var results = run.Descendants().Where(e => e.Name.LocalName == "UnitTestResult").ToArray();
    foreach (var result in results.Where(e => e.Attribute("duration") is not null))
    {
        var method = ((string)result.Attribute("testName")).Split('(')[0];
        durations.Add((System.IO.Path.GetFileNameWithoutExtension(method), TimeSpan.Parse((string)result.Attribute("duration"))));
    }

    var counters = run.Descendants().Single(e => e.Name.LocalName == "Counters");
    int Count(string attribute) => (int)counters.Attribute(attribute);
    var counts = new Counts(Count("passed"), Count("failed") + Count("error") + Count("timeout") + Count("aborted"), Count("total") - Count("executed"))
    {
        Failures = results.Where(e => (string)e.Attribute("outcome") == "Failed").Select(Describe).ToArray(),
    };
    return exit == 0 || counts.Failed > 0 ? counts : counts with { Failed = 1, Failures = [$"{name} ended with exit code {exit}"] };
}

// Shows where to shorten CI. The times overlap: commands run in parallel, and they include their test classes.
void PrintSlowest()
{
    var sums = durations.GroupBy(d => d.Name, (name, parts) => (Name: name, Seconds: parts.Sum(d => d.Time.TotalSeconds)));
    Information("The slowest commands and test classes:");
    foreach (var (name, seconds) in sums.OrderByDescending(sum => sum.Seconds).Take(60))
        Information("{0}", $"{seconds,6:F0} s  {name}");
}

// Formats a failed test as its name and its truncated error message.
string Describe(XElement result)
{
    var message = result.Descendants().FirstOrDefault(e => e.Name.LocalName == "Message")?.Value ?? "";
    return $"{(string)result.Attribute("testName")}\n{(message.Length > 1500 ? message[..1500] + " ..." : message)}";
}

void PublishNative(DirectoryPath output, Func<DotNetMSBuildSettings> properties)
{
    (string Project, string Assembly, string Name)[] programs =
    [
        ("./src/PaxosStore.Server", "PaxosStore.Server", "paxosstore"),
        ("./src/PaxosStore.Cli", "paxosctl", "paxosctl"),
    ];
    var extension = IsRunningOnWindows() ? ".exe" : "";
    CleanDirectory(output);

    // The programs share projects, so they are built in turn.
    foreach (var program in programs)
    {
        DotNetBuild(program.Project, new DotNetBuildSettings
        {
            Configuration = configuration,
            Runtime = PortableRuntime(),
            Verbosity = DotNetVerbosity.Quiet,
            MSBuildSettings = properties().WithProperty("Native", "true"),
        });
    }

    // The native compiler uses one core for half of its work, so both run at once.
    Information("Compiling paxosstore and paxosctl to native code. This takes a few minutes.");
    Parallel.ForEach(programs, program =>
    {
        // This directory also receives the SQLite library, which the server does not use.
        var work = artifacts + Directory("native-build") + Directory(program.Name);
        DotNetPublish(program.Project, new DotNetPublishSettings
        {
            Configuration = configuration,
            Runtime = PortableRuntime(),
            NoBuild = true,
            OutputDirectory = work,
            // One thread for each worker of the native compiler; see src/ToolPackage.props.
            EnvironmentVariables = new Dictionary<string, string>(compilerEnvironment) { ["DOTNET_ThreadPool_ForceMinWorkerThreads"] = "8" },
            Verbosity = DotNetVerbosity.Quiet,
            MSBuildSettings = properties().WithProperty("Native", "true"),
        });
        CopyFile(work + File(program.Assembly + extension), output.CombineWithFilePath(program.Name + extension));
    });
}

// A distribution's .NET build reports a distribution-specific runtime identifier, which has no NuGet packages.
string PortableRuntime()
{
    var system = IsRunningOnLinux() ? "linux" : IsRunningOnMacOs() ? "osx" : "win";
    return $"{system}-{System.Runtime.InteropServices.RuntimeInformation.OSArchitecture.ToString().ToLowerInvariant()}";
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
    StartProcess("git", new ProcessSettings { Arguments = "rev-parse HEAD", RedirectStandardOutput = true }, out var lines);
    return Convert.ToInt64(lines.FirstOrDefault()?[..9] ?? "0", 16);
}

void RunSimulator()
{
    var from = Argument("from", FirstSeed());
    var run = $"{AssemblyOf(simulator)} --from {from} --jobs 2";
    RunDotNet($"{run} --seeds {seeds}");
    RunDotNet($"{run} --whole --seeds {seeds / 40}");
}

// Runs a dotnet command, and counts it as one test.
void RunDotNet(string arguments, int niceness = 19)
{
    var exit = StartDotNet($"dotnet {arguments}", arguments, niceness);
    tally.Add(exit == 0 ? new Counts(1, 0, 0) : new Counts(0, 1, 0) { Failures = [$"dotnet {arguments} ended with exit code {exit}"] });
}

int StartDotNet(string name, string arguments, int niceness, Dictionary<string, string> environment = null)
{
    var clock = System.Diagnostics.Stopwatch.StartNew();
    var exit = IsRunningOnUnix()
        ? StartProcess("nice", new ProcessSettings { Arguments = $"-n {niceness} dotnet {arguments}", EnvironmentVariables = environment })
        : StartProcess("dotnet", new ProcessSettings { Arguments = arguments, EnvironmentVariables = environment });
    durations.Add((name, clock.Elapsed));
    return exit;
}

void Script(string path, string arguments = "")
{
    var exit = StartProcess("bash", new ProcessSettings { Arguments = $"{path} {arguments}" });
    if (exit != 0)
        throw new CakeException($"{path} {arguments} ended with {exit}");
}

record Counts(int Passed, int Failed, int Skipped)
{
    public string[] Failures { get; init; } = [];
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
