// Divides all checks into shards, and schedules each on two cores. Many tests mostly wait. Work that only computes runs
// beside them, and gets the CPU time that they leave.
//
// A test belongs to the shard "ci" unless it has the trait Shard. With Shard=Nightly, its project decides among the
// other shards. With Shard=Manual, it needs the full profile and is in no shard.

using System.Threading.Tasks;

const string CiTests = "Shard!=Nightly&Shard!=Manual";
const string NightlyTests = "Shard=Nightly";
const string NightlyClientTests = NightlyTests + "&FullyQualifiedName~.RealClientTests.";
const string NightlyClusterTests = NightlyTests + "&FullyQualifiedName!~.RealClientTests.";

// Each commit has passed "ci" already, so the other shards come first, and show their failures early.
Shard[] shards =
[
    new("core", computingTests, NightlyTests, RunCoreShard),
    new("programs", [.. inProcessTests, .. programTests], NightlyTests, RunProgramShard),
    new("cluster", [clusterTests], NightlyClusterTests, RunClusterShard),
    new("clients", [clusterTests], NightlyClientTests, RunProgramShard),
    new("ci", [.. computingTests, .. inProcessTests, .. programTests, clusterTests], CiTests, RunCiShard),
];

// These classes start first, so that they don't run alone at the end.
string[] slowestClasses = ["DeployTests", "OperationsDocumentTests", "BlackboxTests"];

System.Threading.Tasks.Task publishing = null;

record Shard(string Name, FilePath[] Projects, string Filter, Action<Shard> Run);

Shard[] ChooseShards()
{
    var names = shards.Select(shard => shard.Name).ToArray();
    var wanted = Argument("shard", "all") is var text and not "all" ? text.Split(',') : names;
    if (wanted.Except(names).FirstOrDefault() is { } unknown)
        throw new CakeException($"There is no shard '{unknown}'. Choose \"all\", or among {string.Join(", ", names)}.");
    return [.. shards.Where(shard => wanted.Contains(shard.Name))];
}

void RunShards(Shard[] chosen)
{
    CleanDirectory(testResults);
    foreach (var shard in chosen)
    {
        Information($"Shard {shard.Name}");
        currentShard = shard.Name;
        Measure($"shard {shard.Name}", () => shard.Run(shard));
        if (!shardsWithTests.Contains(shard.Name))
            tally.Add(Counts.Failure($"the shard {shard.Name} has run no test"));
    }

    PrintSlowest();
    System.IO.File.WriteAllText(artifacts + File("tally.txt"), tally.Report() + "\n");
    Information(tally.Report());
}

// The list does not depend on the commit, only on the tree.
void ListTests(Shard[] chosen)
{
    var lines =
        from shard in chosen
        from project in shard.Projects
        from test in ListTests(project, shard.Filter)
        select $"{shard.Name} {test}";
    var file = artifacts + File("tests.txt");
    System.IO.File.WriteAllLines(file, lines.Order(StringComparer.Ordinal));
    Information($"{file} lists {System.IO.File.ReadLines(file).Count()} tests.");
}

void RunCiShard(Shard shard) => Parallel.Invoke(
    () =>
    {
        // The native compiler ends on one core, so the computing tests do not wait for it.
        StartPublishing();
        RunTests(inProcessTests, shard.Filter);
        Parallel.Invoke(
            () =>
            {
                UseNativePrograms();
                InParallel<FilePath>([clusterTests, .. programTests], atATime: 2, project =>
                    RunProject(project, project == clusterTests ? $"{shard.Filter}&{NotExclusive}" : shard.Filter));
                RunExclusiveTests(shard.Filter);
            },
            () => RunTests(computingTests, shard.Filter, atATime: 2, niceness: 15));
    },
    () =>
    {
        RunSimulator();
        RunDotNet("csharpier check .");
        BuildDocs();
        Prove();
    });

void RunCoreShard(Shard shard)
{
    RunTests([.. shard.Projects, proofTests], shard.Filter, atATime: 2);
    WeakenEachRule();
}

void RunProgramShard(Shard shard)
{
    UseNativePrograms();
    RunTests(shard.Projects, shard.Filter, atATime: 2);
}

void RunClusterShard(Shard shard)
{
    UseNativePrograms();
    RunProject(clusterTests, $"{shard.Filter}&{NotExclusive}");
    RunExclusiveTests(shard.Filter);
}

void StartPublishing() => publishing ??= System.Threading.Tasks.Task.Run(() =>
    RunDotNet($"cake --target=Publish --configuration={configuration} --analyzed", niceness: 10));

// Akka.NET and Blazor do not promise to work natively, so the tests run the executables that ship.
void UseNativePrograms()
{
    StartPublishing();
    publishing.Wait();
    testEnvironment["PAXOSTEST_SERVER"] = MakeAbsolute(published + File("paxosstore")).FullPath;
    testEnvironment["PAXOSTEST_CTL"] = MakeAbsolute(published + File("paxosctl")).FullPath;
}

// This filter is the complement of those in RunExclusiveTests, so each test runs once, whatever its trait.
const string NotExclusive = "Load!=Light&Load!=Medium&Load!=Heavy";

// A test host runs its exclusive tests one by one, so classes that may share the machine need several hosts.
// tests/README.md explains the loads.
void RunExclusiveTests(string filter)
{
    InParallel(ListClasses("Light"), atATime: 3, name => RunClasses("Light", [name], name));
    RunProject(clusterTests, $"{filter}&Load=Heavy", ".Heavy");

    // A test host takes seconds to start, so it gets a group of classes.
    var groups = ListClasses("Medium").Index().GroupBy(
        name => slowestClasses.Contains(name.Item) ? name.Item : $"Medium{name.Index % 4}",
        name => name.Item);
    InParallel(groups, atATime: 2, group => RunClasses("Medium", group, group.Key));

    IEnumerable<string> ListClasses(string load) => ListTests(clusterTests, $"{filter}&Load={load}")
        .Select(test => test.Split('(')[0].Split('.')[^2])
        .Distinct()
        .OrderByDescending(name => slowestClasses.Contains(name))
        .ThenBy(name => name);

    void RunClasses(string load, IEnumerable<string> names, string part)
    {
        var classes = string.Join('|', names.Select(name => $"FullyQualifiedName~.{name}."));
        RunProject(clusterTests, $"{filter}&Load={load}&({classes})", $".{part}");
    }
}
