using System.Globalization;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The command-line options of the benchmark. Null selects the default of the comparison.</summary>
internal sealed record Options
{
    public const string Usage = """
        Compares PaxosStore with etcd 3.5, Consul or ZooKeeper on this Linux machine. Prints a Markdown table to
        standard output, and its progress to standard error.

          scripts/bench.sh                                  three nodes, beside etcd
          scripts/bench.sh --against consul --charts out    beside Consul, with a chart
          scripts/bench.sh --profile million --keys 100000  one node with many keys
          scripts/bench.sh --loads put:leader --before old/paxosstore

        Options:
          --against NAME   etcd (default), consul or zookeeper. scripts/install-test-tools.sh installs them.
          --profile NAME   local    Three nodes on the loopback interface (default).
                           zones    Three nodes with a round trip of about 1 ms between them, through a proxy.
                           million  One node: loads keys of 1 KB, overwrites them with 50 clients, and restarts
                                    after kill -9.
                           zones and million compare with etcd only.
          --rounds N       Runs of each system (3). The systems take turns, A B B A, and start with empty data.
          --seconds S      Duration of each row (2; ZooKeeper 1.5; million 10).
          --warm-up S      Duration of the warm-up between the everyday and the warm rows (15). The servers
                           then get up to 5 s to finish compiling in the background.
          --loads LIST     The warm rows, such as put:100,put:leader. Each is OPERATION:N for N clients spread over
                           all nodes, or OPERATION:leader or OPERATION:follower for one client of that node.
          --keys N         Number of keys of the profile million (1000000).
          --before FILE    Also measures this other build: an executable, or a PaxosStore.Server.dll.
          --charts DIR     Writes the throughput ratios to an SVG file in this directory.

        Operations, all with values of 256 bytes:
          etcd       put, range (linearizable), range-serializable, txn (compare and put), mixed (80% range, 20% put),
                     watch (put with 100 watchers), lease (grant and revoke). Ten clients share a connection.
          consul     put, get-consistent, get-stale. Each client has its own connection and key.
          zookeeper  getData, setData, multi (a check and two setData), create (sequential). Each client has its own
                     session and znode.

        Each client waits for a reply before it sends its next request. The everyday rows come first: the
        start, an idle cluster, 20 writes per second, and the first seconds at full speed. The load generator shares the
        machine with the servers, so trust the ratios and the CPU time per request.

        The script builds the server of this working tree, as a native executable if there is a linker. Set
        PAXOSTEST_SERVER to measure another build.

        Exit status: 0 if every request succeeded, 1 if the report lists errors, 2 for invalid usage.
        """;

    public string Against { get; private init; } = "etcd";

    public string Profile { get; private init; } = "local";

    public int Rounds { get; private init; } = 3;

    public TimeSpan? Duration { get; private init; }

    public TimeSpan? WarmUp { get; private init; }

    public string? Loads { get; private init; }

    public int? Keys { get; private init; }

    public string? Before { get; private init; }

    public string? Charts { get; private init; }

    public bool Help { get; private init; }

    /// <summary>Parses the arguments. Throws <see cref="FormatException"/> if they are invalid.</summary>
    public static Options Parse(string[] arguments)
    {
        var options = new Options();
        for (var i = 0; i < arguments.Length; i++)
        {
            string Value() =>
                ++i < arguments.Length ? arguments[i] : throw new FormatException($"{arguments[i - 1]} needs a value");
            options = arguments[i] switch
            {
                "--help" or "-h" => options with { Help = true },
                "--against" => options with { Against = Value() },
                "--profile" => options with { Profile = Value() },
                "--rounds" => options with { Rounds = ParseCount(Value()) },
                "--seconds" => options with { Duration = ParseSeconds(Value()) },
                "--warm-up" => options with { WarmUp = ParseSeconds(Value()) },
                "--loads" => options with { Loads = Value() },
                "--keys" => options with { Keys = ParseCount(Value()) },
                "--before" => options with { Before = Value() },
                "--charts" => options with { Charts = Value() },
                var unknown => throw new FormatException($"unknown option {unknown}"),
            };
        }

        return options switch
        {
            { Profile: "million" } and ({ Loads: not null } or { WarmUp: not null }) => throw new FormatException(
                "the profile million takes neither --loads nor --warm-up"
            ),
            { Profile: not "million", Keys: not null } => throw new FormatException("--keys needs --profile million"),
            _ => options,
        };
    }

    /// <summary>Parses a positive integer.</summary>
    public static int ParseCount(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0
            ? count
            : throw new FormatException($"{text} is not a positive integer");

    private static TimeSpan ParseSeconds(string text) =>
        double.TryParse(text, CultureInfo.InvariantCulture, out var seconds) && seconds is > 0 and <= 3600
            ? TimeSpan.FromSeconds(seconds)
            : throw new FormatException($"{text} is not a number of seconds above 0 and up to 3600");
}
