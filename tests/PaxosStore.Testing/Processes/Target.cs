namespace PaxosStore.Testing.Processes;

/// <summary>
/// The server that the tests run. Set <c>PAXOSTEST_TARGET=etcd</c> to validate the harness against etcd instead
/// of PaxosStore.
/// </summary>
internal sealed record Target(string Name, string Executable)
{
    private const string ApplicationProject = "PaxosStore.Testing.Application";

    /// <summary>Gets the server of this repository.</summary>
    public static Target PaxosStore { get; } = new("paxosstore", ServerProgram());

    /// <summary>Gets the server that was built with the tests. Unlike the native one, it has SQL storage.</summary>
    public static Target Managed { get; } =
        new("paxosstore", GetBuiltPath("PaxosStore.Server", "PaxosStore.Server.dll"));

    /// <summary>Gets the program that embeds a member in an Akka cluster's node. It takes the server's flags.</summary>
    public static Target Application { get; } =
        new("paxosstore", GetBuiltPath(ApplicationProject, $"{ApplicationProject}.dll", folder: "tests"))
        {
            HasSqlStorage = true,
        };

    /// <summary>Gets the etcd 3.5 server that scripts/install-test-tools.sh installs.</summary>
    public static Target Etcd { get; } = new("etcd", "/opt/etcd-3.5/bin/etcd");

    /// <summary>Gets the system's etcd. In CI that is 3.4, the oldest source of a migration.</summary>
    public static Target SystemEtcd { get; } = new("system-etcd", "etcd");

    /// <summary>Gets the path of the etcdctl that belongs to <see cref="Etcd"/>.</summary>
    public static string Etcdctl => Etcd.Tool("etcdctl");

    /// <summary>Gets the server under test.</summary>
    public static Target UnderTest { get; } = TestEnvironment.TargetsEtcd ? Etcd : PaxosStore;

    /// <summary>Gets whether the program surely has SQL storage. If not, <see cref="Managed"/> runs instead.</summary>
    public bool HasSqlStorage { get; private init; }

    /// <summary>Gets a value indicating whether the target is etcd.</summary>
    public bool IsEtcd => Name != "paxosstore";

    /// <summary>Gets the words that start the server.</summary>
    public string[] Command => Programs.GetCommand(Executable);

    /// <summary>Returns the target for an assembly, which no journal replaces with <see cref="Managed"/>.</summary>
    public static Target OfManagedBuild(string assembly) => new("paxosstore", assembly) { HasSqlStorage = true };

    /// <summary>Returns the path of a program that belongs to this etcd, such as etcdctl.</summary>
    public string Tool(string name) => Path.Combine(Path.GetDirectoryName(Executable)!, name);

    /// <summary>Skips the test if the program is missing, or fails it with PAXOSSTORE_REQUIRE_ALL=1.</summary>
    public void RequirePresent()
    {
        if (IsEtcd)
        {
            Programs.Require(Executable);
        }
        else
        {
            Programs.Require(File.Exists(Executable), $"{Executable}, which is not built");
        }
    }

    /// <summary>
    /// Returns the path of paxosctl, from the same configuration as the tests unless PAXOSTEST_CTL overrides it.
    /// </summary>
    public static string ControlProgram() => TestEnvironment.Ctl ?? GetBuiltPath("PaxosStore.Cli", "paxosctl.dll");

    /// <summary>
    /// Returns the path of the server, from the same configuration as the tests unless PAXOSTEST_SERVER overrides it.
    /// </summary>
    private static string ServerProgram() =>
        TestEnvironment.Server ?? GetBuiltPath("PaxosStore.Server", "PaxosStore.Server.dll");

    private static string GetBuiltPath(string project, string file, string folder = "src")
    {
        var configuration = Repository.Configuration;
        return Path.Combine(Repository.Root, folder, project, "bin", configuration, "net10.0", file);
    }
}
