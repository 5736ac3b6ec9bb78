using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Serves the admin commands, both as four-letter words on the client port and as JSON under <c>/commands</c>.
/// </summary>
internal sealed class AdminCommands(IKvStore store, Reports reports, ZooKeeperOptions options)
{
    private readonly Command[] _commands =
    [
        new("conf", "configuration", _ => reports.Configuration()),
        new("cons", "connections", _ => reports.Connections()),
        new("crst", "connection_stat_reset", _ => reports.ResetConnections(), IsPrivate: true),
        new("dirs", "dirs", _ => reports.Directories()),
        new("dump", "dump", reports.Ephemerals, IsPrivate: true),
        new("envi", "environment", _ => Reports.Environment()),
        new("isro", "is_read_only", _ => reports.IsReadOnly()),
        new("lead", "leader", _ => reports.Leader()),
        new("mntr", "monitor", _ => reports.Monitor()),
        new("ruok", "ruok", _ => new Report("imok", [])),
        new("srst", "stat_reset", _ => reports.ResetServer(), IsPrivate: true),
        new("srvr", "server_stats", _ => reports.Server(listsClients: false)),
        new("stat", "stats", _ => reports.Server(listsClients: true)),
        new("vote", "voting_view", _ => reports.Voters()),
        new("wchc", "watches", reports.WatchesBySession, IsPrivate: true),
        new("wchp", "watches_by_path", reports.WatchesByPath, IsPrivate: true),
        new("wchs", "watch_summary", _ => reports.WatchSummary()),
    ];

    /// <summary>Responds to a four-letter word, unless the word is unknown.</summary>
    public async Task AnswerAsync(
        string word,
        PipeWriter output,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        if (Array.Find(_commands, command => command.Word == word) is { } found)
        {
            var reply = new ReplyBuffer(account);
            Encoding.UTF8.GetBytes((await RunAsync(found, account, cancellation)).Text, reply);
            await reply.SendAsync(output, cancellation);
        }
    }

    /// <summary>
    /// Handles <c>/commands</c> and <c>/commands/NAME</c>. As in ZooKeeper, errors also have status 200.
    /// </summary>
    public async Task HandleHttpAsync(HttpContext http)
    {
        if (http.Request.RouteValues["name"] is not string name)
        {
            http.Response.ContentType = "text/html";
            await http.Response.WriteAsync(
                string.Concat(
                    _commands.Select(command => $"<a href=\"/commands/{command.Name}\">{command.Name}</a><br/>\n")
                )
            );
            return;
        }

        var found = Array.Find(_commands, command => command.Name == name || command.Word == name);
        var account = RequestAccount.Of(http);
        var report = found is null
            ? Report.Failure($"Unknown command: {name}")
            : await RunAsync(found, account, http.RequestAborted);
        var fields = report.Fields;
        fields["command"] = found?.Name ?? name;
        fields.TryAdd("error", null);
        http.Response.ContentType = "application/json";
        var reply = new ReplyBuffer(account);
        try
        {
            Encoding.UTF8.GetBytes(JsonSerializer.Serialize(fields, ReportJson.Default.Fields), reply);
        }
        catch (KvException e)
        {
            await PlainText.WriteAsync(http, StatusCodes.Status503ServiceUnavailable, e.Message);
            return;
        }

        await reply.SendAsync(http.Response.BodyWriter, http.RequestAborted);
    }

    /// <summary>Each word is an operation of its own, so that a probe never waits behind long reports.</summary>
    private async Task<Report> RunAsync(Command command, RequestAccount account, CancellationToken cancellation)
    {
        account.Clock.Operation = command.Word;
        using var read = await account.AdmitReadAsync(cancellation);
        return Run(command, account);
    }

    private Report Run(Command command, IReadBudget budget)
    {
        try
        {
            return command.IsPrivate && (options.RequireSasl || !store.View.Auth.IsOpen(ClientApi.ZooKeeper))
                ? Report.Failure(
                    $"{command.Word} is not executed because authentication is enabled and this command "
                        + "carries no credentials."
                )
                : command.Run(budget);
        }
        catch (KvException e) when (e.Code == KvErrorCode.NotReady)
        {
            return Report.Failure("This ZooKeeper instance is not currently serving requests");
        }
        catch (KvException e) when (e.Code is KvErrorCode.ReplyTooLarge or KvErrorCode.Overloaded)
        {
            return Report.Failure($"{command.Word} is not executed because its report is too large for this member.");
        }
    }

    /// <param name="IsPrivate">Whether the command reveals paths or resets statistics.</param>
    private sealed record Command(string Word, string Name, Func<IReadBudget, Report> Run, bool IsPrivate = false);
}

/// <summary>The output of an admin command, as text and as JSON fields.</summary>
internal sealed record Report(string Text, OrderedDictionary<string, object?> Fields)
{
    public static Report Failure(string reason) => new(reason + "\n", new() { ["error"] = reason });

    /// <summary>Creates a report with one line of text per field.</summary>
    public static Report Of(
        OrderedDictionary<string, object?> fields,
        Func<string, object?, string> line,
        string heading = ""
    ) => new(heading + string.Concat(fields.Select(field => line(field.Key, field.Value) + "\n")), fields);
}
