namespace PaxosStore.Tools.Benchmarks;

/// <summary>
/// Describes a workload: the operation, the number of closed-loop clients and the number of connections.
/// </summary>
internal sealed record LoadShape(string Operation, int Clients, int Connections)
{
    public const string All =
        "put:1:1,put:100:10,put:1000:100,range-l:1:1,range-l:100:10,range-l:1000:100,range-s:1000:100,"
        + "txn:100:10,mixed:100:10,watch:100:10,lease:100:10";

    public const string OfZooKeeper =
        "getData:1,getData:100,getData:1000,setData:1,setData:100,setData:1000,multi:1,multi:100,multi:1000,"
        + "create:1,create:100,create:1000";

    public static LoadShape Parse(string text)
    {
        var parts = text.Split(':');
        return new LoadShape(parts[0], int.Parse(parts[1]), int.Parse(parts[^1]));
    }

    public override string ToString() => $"{Operation}:{Clients}:{Connections}";
}

/// <summary>The command-line options of the benchmark.</summary>
internal sealed record Options(
    bool ZooKeeper,
    int Rounds,
    double Seconds,
    IReadOnlyList<LoadShape> Loads,
    string Up,
    string Down,
    bool Help
)
{
    public const string Usage = """
        Compares a three-node PaxosStore cluster with a three-node etcd or ZooKeeper cluster on this machine.
        The systems alternate (A B, B A, ...) and start with empty data.

          scripts/bench.sh [--against etcd|zookeeper] [--rounds 3] [--seconds 4] [--loads op:clients:connections,...]

        etcd operations: put, range-l (linearizable), range-s (serializable), txn (compare and put), mixed (80% range-l,
        20% put), watch (put with 100 watchers on the prefix; counts delivered events), lease (grant and revoke).

        ZooKeeper operations: getData, setData, multi (a check and two setData), create (sequential). Each client has
        its own session and connection. Both clusters first run every workload briefly to warm up their JIT compilers.

        Each client waits for a reply before it sends its next request. The load generator shares the machine with
        the servers, so only the ratios are meaningful.

          --up     Command that starts PaxosStore (default: scripts/cluster.sh up 3).
          --down   Command that stops PaxosStore (default: scripts/cluster.sh down).
        """;

    public static Options Parse(string[] arguments)
    {
        var given = new Dictionary<string, string>();
        for (var i = 0; i + 1 < arguments.Length; i += 2)
        {
            given[arguments[i]] = arguments[i + 1];
        }

        string Value(string name, string defaultValue) => given.Remove(name, out var value) ? value : defaultValue;
        var zooKeeper = Value("--against", "etcd") switch
        {
            "etcd" => false,
            "zookeeper" => true,
            var other => throw new FormatException($"--against: '{other}' is neither etcd nor zookeeper"),
        };
        var options = new Options(
            zooKeeper,
            int.Parse(Value("--rounds", "3")),
            double.Parse(Value("--seconds", "4")),
            [.. Value("--loads", zooKeeper ? LoadShape.OfZooKeeper : LoadShape.All).Split(',').Select(LoadShape.Parse)],
            Value("--up", (zooKeeper ? "PAXOSSTORE_ZOOKEEPER=1 " : "") + "scripts/cluster.sh up 3"),
            Value("--down", "scripts/cluster.sh down"),
            arguments.Length % 2 == 1
        );
        return given.Count == 0 ? options : throw new FormatException($"unknown option {given.Keys.First()}");
    }
}
