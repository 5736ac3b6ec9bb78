// Schedules all checks on two cores. Many tests mostly wait. Work that only computes runs beside them, and gets the CPU
// time that they leave.

using System.Threading.Tasks;

// These classes start first, so that they don't run alone at the end.
string[] slowestClasses = ["DeployTests", "OperationsDocumentTests", "BlackboxTests"];

void RunCi()
{
    CleanDirectory(testResults);
    RunAllChecks();
    PrintSlowest();
    System.IO.File.WriteAllText(artifacts + File("tally.txt"), tally.Report() + "\n");
    Information(tally.ToString());
}

void RunAllChecks()
{
    testEnvironment["PAXOSTEST_SAMPLE"] = $"{FirstSeed() % 1000}";
    Information($"PAXOSTEST_SAMPLE={testEnvironment["PAXOSTEST_SAMPLE"]}");
    Parallel.Invoke(
        () =>
        {
            // The native compiler ends on one core, so the computing tests do not wait for it.
            var publishing = System.Threading.Tasks.Task.Run(() =>
                RunDotNet($"cake --target=Publish --configuration={configuration} --analyzed", niceness: 10));
            RunTests(inProcessTests);
            Parallel.Invoke(
                () =>
                {
                    publishing.Wait();
                    RunNativeTests();
                },
                () => RunTests(computingTests, atATime: 2, niceness: 15));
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

    // This filter is the complement of those in RunExclusiveTests, so each test runs once, whatever its trait.
    const string NotExclusive = "Load!=Light&Load!=Medium&Load!=Heavy";
    InParallel<FilePath>([clusterTests, .. programTests, sampleTests], atATime: 2, project =>
        RunProject(project, project == clusterTests ? NotExclusive : ChooseSuites(project)));
    RunExclusiveTests();
}

// The long suites of two projects need much CPU time, so they take turns, like the tests with Profile.RequireTurn.
string ChooseSuites(FilePath project)
{
    var resting = FirstSeed() % 1000 < 500 ? "PaxosStore.Akka.Tests" : "PaxosStore.Dashboard.Tests";
    return project.GetFilenameWithoutExtension().ToString() == resting ? "Suite!=Long" : BothSuites;
}

// A test host runs its exclusive tests one by one, so classes that may share the machine need several hosts.
// tests/README.md explains the loads.
void RunExclusiveTests()
{
    InParallel(ListClasses("Load=Light"), atATime: 3, name => RunClasses("Load=Light", [name], name));
    RunProject(clusterTests, "Load=Heavy", ".Heavy");

    // A test host takes seconds to start, so it gets a group of classes.
    var groups = ListClasses("Load=Medium").Index().GroupBy(
        name => slowestClasses.Contains(name.Item) ? name.Item : $"Medium{name.Index % 4}",
        name => name.Item);
    InParallel(groups, atATime: 2, group => RunClasses("Load=Medium", group, group.Key));

    void RunClasses(string load, IEnumerable<string> names, string part)
    {
        var classes = string.Join('|', names.Select(name => $"FullyQualifiedName~.{name}."));
        RunProject(clusterTests, $"{load}&({classes})", $".{part}");
    }
}

// Asks the test platform which classes of the cluster tests match a filter.
string[] ListClasses(string filter)
{
    var list = MakeAbsolute(testResults + File($"{filter}.txt")).FullPath;
    var arguments = $"vstest \"{AssemblyOf(clusterTests)}\" --TestCaseFilter:{filter} "
        + $"--ListFullyQualifiedTests --ListTestsTargetPath:\"{list}\"";
    var exit = StartDotNet($"list {filter}", arguments, niceness: 0, testEnvironment);
    if (exit != 0 || System.IO.File.ReadAllLines(list) is not [_, ..] tests)
        throw new CakeException($"dotnet {arguments} listed no tests");

    var classes = tests.Select(test => test.Split('.')[^2]).Distinct();
    return [.. classes.OrderByDescending(name => slowestClasses.Contains(name)).ThenBy(name => name)];
}
