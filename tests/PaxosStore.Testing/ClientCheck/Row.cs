using System.Text.Json;

namespace PaxosStore.Testing.ClientCheck;

/// <summary>An event that troubles one member. docs/failures.md describes them.</summary>
internal enum Trouble
{
    Restart,
    Crash,
    Pause,
    Partition,
    FullDisk,
    HungDisk,
    LostDirectory,
    Crowd,
}

/// <summary>A row of the table: an event, and the role of the member that it hits.</summary>
internal readonly record struct Row(Trouble Trouble, bool HitsLeader)
{
    public static IReadOnlyList<Row> All { get; } =
    [
        .. from trouble in Enum.GetValues<Trouble>()
        from hitsLeader in (bool[])[false, true]
        where !(trouble == Trouble.Crowd && hitsLeader)
        select new Row(trouble, hitsLeader),
    ];

    /// <summary>Gets the name for the command line, such as <c>full-disk-leader</c>.</summary>
    public string Name => $"{Event}-{Role}";

    /// <summary>Gets the name for the table, such as "full disk, leader".</summary>
    public string Title => $"{Event.Replace('-', ' ')}, {Role}";

    private string Event => JsonNamingPolicy.KebabCaseLower.ConvertName(Trouble.ToString());

    private string Role => HitsLeader ? "leader" : "follower";
}

/// <summary>A client library.</summary>
/// <param name="Name">The name in results and log files.</param>
/// <param name="Title">The heading of its table.</param>
/// <param name="Original">The server for which the library's protocol was made.</param>
/// <param name="Programs">The number of programs that use it in a run.</param>
internal sealed record Library(string Name, string Title, string Original, int Programs = 3)
{
    public static IReadOnlyList<Library> All { get; } =
    [
        new("go", "etcd's Go client", "etcd"),
        new("patroni", "Patroni", "etcd"),
        new("dotnet", "PaxosStore's .NET client", "etcd"),
        new("kazoo", "kazoo", "ZooKeeper"),
        new("consul", "consul lock and python-consul", "Consul"),
        new("crowd", "The crowd itself", "etcd", Programs: 500),
    ];

    /// <summary>Returns what this machine lacks for the client check, or null.</summary>
    public static string? FindMissingPrerequisite()
    {
        string[] needed =
        [
            "go",
            "/usr/share/gocode/src/go.etcd.io/etcd/clientv3",
            "patroni",
            "/usr/lib/python3/dist-packages/kazoo",
            "/usr/lib/python3/dist-packages/consul",
            "consul",
            "iptables",
            "mkfs.ext4",
        ];
        if (needed.FirstOrDefault(name => Processes.Programs.Find(name) is null) is { } missing)
        {
            return $"{missing}; scripts/install-test-tools.sh installs it";
        }

        return TestEnvironment.Sandbox is null
            ? "root and the sandbox; scripts/check-clients.sh starts it there"
            : null;
    }

    /// <summary>Returns the libraries of a run. The crowd speaks only etcd's protocol.</summary>
    public static IEnumerable<Library> Of(string server, Row row) =>
        from library in All
        where server == ResultTable.Ours || server == library.Original
        where row.Trouble == Trouble.Crowd ? server is ResultTable.Ours or "etcd" : library.Name != "crowd"
        select library;
}
