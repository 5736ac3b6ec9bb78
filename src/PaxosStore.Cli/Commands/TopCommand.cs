using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;
using PaxosStore.Client.Transport;
using PaxosStore.Formats;
using Paxosstorepb;

namespace PaxosStore.Cli.Commands;

/// <summary>Shows which clients send the requests, summed over all members.</summary>
internal static class TopCommand
{
    private const int DefaultLimit = 20;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly string[] Dimensions = ["user", "address", "api", "prefix"];

    private static readonly Option<string> By = Symbols.Text(
        "--by",
        "COLUMNS",
        "Group by some of user,address,api,prefix (default: all)."
    );

    private static readonly Option<string> Sort = new Option<string>("--sort")
    {
        Description = "The column that orders the rows (default requests).",
    }.AcceptOnlyFromAmong("requests", "bytes", "errors", "watches", "time");

    private static readonly Option<long?> Limit = Symbols.Integer(
        "--limit",
        "N",
        $"Print N rows (default {DefaultLimit}).",
        min: 1,
        max: int.MaxValue
    );

    private static readonly Option<bool> Once = Symbols.Switch("--once", "Print one table, as into a pipe, and exit.");

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "top",
            "Show who sends the requests, live.",
            RunAsync,
            [By, Sort, Limit, Once],
            "All numbers are per second, over the last five to ten seconds and all members. 'watches' counts new "
                + "watches and blocking queries, and 'time' is the time that the other requests took. Needs the role "
                + "root."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var by = context.Get(By)?.Split(',', StringSplitOptions.TrimEntries) ?? Dimensions;
        if (by.Except(Dimensions).FirstOrDefault() is { } unknown)
        {
            throw new UsageException($"--by: '{unknown}' is invalid; expected some of {string.Join(',', Dimensions)}");
        }

        var members = await ConnectAsync(context);
        var isLive = context.Output is { IsTerminal: true, IsJson: false } && !context.Get(Once);
        try
        {
            do
            {
                var replies = await Task.WhenAll(
                    members.Select(member => ReadAsync(context, member.Client).TryAsync())
                );
                if (replies.All(reply => reply.Failure is not null))
                {
                    throw replies[0].Failure!;
                }

                if (isLive)
                {
                    context.Output.ClearScreen();
                }

                Print(context, by, replies.Select(reply => reply.Value).OfType<TopReply>());
                foreach (var (i, reply) in replies.Index().Where(pair => pair.Item.Failure is not null))
                {
                    context.Output.Warn(
                        $"warning: the requests at {members[i].Name} are missing: {reply.Failure!.Reason}"
                    );
                }

                await Task.Delay(isLive ? Interval : TimeSpan.Zero, context.Cancellation);
            } while (isLive);
        }
        catch (OperationCanceledException) when (isLive && context.Cancellation.IsCancellationRequested)
        {
            // An interrupt is the normal end of a live table.
        }

        return Ctl.Success;
    }

    private static async Task<(string Name, PaxosStoreClient Client)[]> ConnectAsync(CommandContext context)
    {
        var directory = await MemberList.ReadLocalAsync(context, context.Cluster.Endpoints);
        if (directory.Members is [var only])
        {
            // The given address works even where the advertised one does not, such as through a tunnel.
            return [(only.Name, context.Client)];
        }

        // Members on several hosts may all publish 127.0.0.1:2379. The requests at this host must count only once.
        var ports = directory
            .Members.ToLookup(MemberList.GetEndpoint, member => member.Name)
            .Where(port => port.Key is not null);
        foreach (var port in ports.Where(port => port.Count() > 1))
        {
            context.Output.Warn(
                $"warning: {string.Join(", ", port)} all publish {port.Key!.Authority}, so only the requests at one of "
                    + "them are shown: run the command on each host"
            );
        }

        (string, PaxosStoreClient)[] members =
        [
            .. ports.Select(port => (string.Join(" or ", port), context.Cluster.Connect(port.Key!))),
        ];
        return members.Length > 0 ? members : throw new CtlException("no member has published a client URL yet");
    }

    private static Task<TopReply> ReadAsync(CommandContext context, PaxosStoreClient client) =>
        client.Connection.CallAsync(
            CallKind.Read,
            new TopRequest(),
            static (member, request, options) => member.Load.TopAsync(request, options),
            context.Cancellation
        );

    private static void Print(CommandContext context, string[] by, IEnumerable<TopReply> replies)
    {
        var rows = replies
            .SelectMany(reply => reply.Rows, (reply, row) => (Key: KeyOf(row, by), Rates: Rates.Of(row, reply.Seconds)))
            .GroupBy(row => row.Key, row => row.Rates)
            .Select(group => (group.Key, Rates: group.Aggregate((sum, rates) => sum.Add(rates))))
            .OrderByDescending(row => row.Rates.Get(context.Get(Sort)))
            .Take((int)(context.Get(Limit) ?? DefaultLimit))
            .Select(row => new Row(row.Key, row.Rates))
            .ToArray();
        if (context.Output.IsJson)
        {
            context.Output.JsonArray(rows.Select(row => ToJson(row, by)));
            return;
        }

        context.Output.Table(
            rows,
            [
                new("requests/s", row => $"{row.Rates.Requests:0.#}"),
                new("bytes/s", row => Units.Size(row.Rates.Bytes)),
                new("errors/s", row => $"{row.Rates.Errors:0.#}") { IsDetail = true },
                new("watches/s", row => $"{row.Rates.Watches:0.#}") { IsDetail = true },
                new("time/s", row => Units.Duration(row.Rates.Seconds)) { IsDetail = true },
                .. Dimensions.Intersect(by).Select(name => new Column<Row>(name, row => row.Key.Get(name))),
            ]
        );
    }

    private static Key KeyOf(TopRow row, string[] by)
    {
        var client = row.Client.ToAuthor();
        return new Key(
            by.Contains("user") ? client.User : "",
            by.Contains("address") ? client.Address : "",
            by.Contains("api") ? client.SourceName : "",
            by.Contains("prefix") ? row.Prefix : ""
        );
    }

    private static JsonObject ToJson(Row row, string[] by)
    {
        var json = new JsonObject();
        foreach (var name in Dimensions.Intersect(by))
        {
            json[name] = row.Key.Get(name) is { Length: > 0 } value ? value : null;
        }

        json["requests"] = row.Rates.Requests;
        json["bytes"] = row.Rates.Bytes;
        json["errors"] = row.Rates.Errors;
        json["watches"] = row.Rates.Watches;
        json["seconds"] = row.Rates.Seconds;
        return json;
    }

    private sealed record Row(Key Key, Rates Rates);

    private sealed record Key(string User, string Address, string Api, string Prefix)
    {
        internal string Get(string column) =>
            column switch
            {
                "user" => User,
                "address" => Address,
                "api" => Api,
                _ => Prefix,
            };
    }

    private sealed record Rates(double Requests, double Bytes, double Errors, double Watches, double Seconds)
    {
        internal static Rates Of(TopRow row, double seconds)
        {
            // Divide by at least a second, or a few requests to a member that has just started would show as a huge
            // rate.
            var span = Math.Max(1, seconds);
            return new(
                row.Requests / span,
                row.Bytes / span,
                row.Errors / span,
                row.Watches / span,
                row.Seconds / span
            );
        }

        internal Rates Add(Rates other) =>
            new(
                Requests + other.Requests,
                Bytes + other.Bytes,
                Errors + other.Errors,
                Watches + other.Watches,
                Seconds + other.Seconds
            );

        internal double Get(string? column) =>
            column switch
            {
                "bytes" => Bytes,
                "errors" => Errors,
                "watches" => Watches,
                "time" => Seconds,
                _ => Requests,
            };
    }
}
