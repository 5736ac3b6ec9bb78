using System.CommandLine;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Differential;

/// <summary>Compares the etcd API with a real etcd over many seeds.</summary>
internal static class DifferentialCommand
{
    private const string Description = """
        Sends the same random requests to etcd 3.5 and PaxosStore, and compares replies, errors, revisions and events.
        If etcd crashes, the tool reports the request and continues with a new pair of servers.
        """;

    private static readonly string[] AllKinds = ["grpc", "json", "auth", "json-auth", "spelling"];

    public static Command Create()
    {
        var operations = Flags.Count("--operations", "Total number of requests to each server.", 100_000);
        var seed = Flags.Count("--seed", "The first seed. Each seed runs each kind on a new pair of servers.", 1);
        var target = Flags.Choice(
            "--target",
            "The API over an in-memory store, or a server process.",
            "api",
            "server",
            "both"
        );
        var kinds = Flags.Text(
            "--kinds",
            "LIST",
            """
            The kinds of request, separated by commas (default: all).
            grpc: KV, Txn, Compact, Lease, Watch, Lock and Election.
            auth: changes of users, roles and permissions, and requests by several users.
            json, json-auth: the same over the JSON gateway.
            spelling: KV requests in all equivalent JSON forms, compared byte for byte.
            """
        );
        var verbose = new Option<bool>("--verbose") { Description = "Prints the requests of each run by outcome." };
        var command = new Command("differential", Description) { operations, seed, target, kinds, verbose };
        command.SetAction(parsed =>
            RunAsync(
                new Options(
                    parsed.GetValue(operations)!.Value,
                    parsed.GetValue(seed)!.Value,
                    Api: parsed.GetValue(target) != "server",
                    Server: parsed.GetValue(target) != "api",
                    parsed.GetValue(kinds)?.Split(',') ?? AllKinds,
                    parsed.GetValue(verbose)
                )
            )
        );
        return command;
    }

    private static async Task<int> RunAsync(Options options)
    {
        if (options.Kinds.Except(AllKinds).FirstOrDefault() is { } unknown)
        {
            throw new FormatException($"unknown kind '{unknown}'; choose from {string.Join(", ", AllKinds)}");
        }

        if (Programs.Find(Testing.Processes.Target.Etcd.Executable) is null)
        {
            throw new FileNotFoundException("etcd is missing; run scripts/install-test-tools.sh");
        }

        return await new DifferentialCampaign(options).RunAsync() ? 0 : 1;
    }
}
