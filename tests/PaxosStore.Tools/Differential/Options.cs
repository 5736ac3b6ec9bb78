using System.Globalization;

namespace PaxosStore.Tools.Differential;

/// <summary>The command-line options of the differential test.</summary>
internal sealed record Options(
    int Operations,
    int Seed,
    bool Api,
    bool Server,
    IReadOnlySet<string> Kinds,
    bool Verbose,
    bool Help
)
{
    public const string Usage = """
        Sends the same random requests to etcd 3.4 and PaxosStore, and compares replies, errors, revisions and events.

          scripts/differential.sh [--operations 100000] [--seed 1] [--target api|server|both]
                                  [--kinds grpc,json,auth,json-auth,spelling] [--verbose]

          --operations   Total number of requests to send to each server.
          --seed         First seed. A seed determines the requests, and runs each kind on a new pair of servers.
          --target       api (the API over an in-memory store; default), server (a single-node process), or both.
          --kinds        grpc       KV, Txn, Compact, Lease, Watch, Lock and Election over gRPC.
                         json       The same requests over the JSON gateway, with watches over WebSocket.
                         auth       User, role and permission changes, and requests by several users, over gRPC.
                         json-auth  The same requests over the JSON gateway.
                         spelling   KV requests in all equivalent JSON forms, compared byte for byte.
          --verbose      Print the number of requests in each run, by outcome.

        Requires etcd on the PATH (scripts/install-test-tools.sh). If etcd crashes, the tool reports the request and
        continues with a new pair of servers.

        Exit status: 0 if all differences are known, 1 for an unexpected difference, 2 for invalid usage.
        """;

    private static readonly string[] AllKinds = ["grpc", "json", "auth", "json-auth", "spelling"];

    public static Options Parse(string[] arguments)
    {
        var options = new Options(
            Operations: 100_000,
            Seed: 1,
            Api: true,
            Server: false,
            Kinds: AllKinds.ToHashSet(),
            Verbose: false,
            Help: false
        );
        for (var i = 0; i < arguments.Length; i++)
        {
            string Value() =>
                ++i < arguments.Length ? arguments[i] : throw new FormatException($"{arguments[i - 1]} needs a value");
            options = arguments[i] switch
            {
                "--help" or "-h" => options with { Help = true },
                "--verbose" => options with { Verbose = true },
                "--operations" => options with { Operations = ParseNumber(Value()) },
                "--seed" => options with { Seed = ParseNumber(Value()) },
                "--target" => Target(options, Value()),
                "--kinds" => options with { Kinds = Value().Split(',').Select(ParseKind).ToHashSet() },
                var unknown => throw new FormatException($"unknown option {unknown}"),
            };
        }

        return options;
    }

    private static int ParseNumber(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0
            ? number
            : throw new FormatException($"{text} is not a positive number");

    private static string ParseKind(string name) =>
        AllKinds.Contains(name)
            ? name
            : throw new FormatException($"unknown kind {name}; valid values: {string.Join(", ", AllKinds)}");

    private static Options Target(Options options, string name) =>
        name switch
        {
            "api" => options with { Api = true, Server = false },
            "server" => options with { Api = false, Server = true },
            "both" => options with { Api = true, Server = true },
            _ => throw new FormatException($"unknown target {name}; valid values: api, server, both"),
        };
}
