using System.Diagnostics;
using System.Text.RegularExpressions;
using Microsoft.Data.Sqlite;
using Tour;

// Without arguments, this program starts three copies of itself as the nodes, and leads the tour.
if (args.Length > 0)
{
    await Node.RunAsync(args);
    return;
}

Console.WriteLine("Starting three nodes. Each embeds a member of the store, which keeps its votes in SQLite...");
using var cluster = new LocalCluster("a", "b", "c");

await cluster.AwaitAnswerAsync("a", "count", answer => answer == "3");
var oldest = await cluster.AwaitAnswerAsync("a", "get clerk", answer => cluster.Running.Contains(answer));

// The node that has started the cluster runs the singleton. It shall lead the store too, so that one crash takes both.
await cluster.MakeLeaderAsync(oldest);
Console.WriteLine("1. 3 nodes have formed an Akka cluster. Their members elect a leader over Akka.Remote:");
var leader = PrintElection(await cluster.TakeLogAsync());
var writer = cluster.Running.First(name => name != leader);

Console.WriteLine($"2. Node {writer} sends Put(\"greeting\", \"hello\") to its facade actor:");
var revision = await cluster.AskAsync(writer, "put greeting hello");
leader = PrintWrite(await cluster.TakeLogAsync(), writer);
Console.WriteLine($"   PutReply: revision {revision}");

var reader = cluster.Running.First(name => name != leader && name != writer);
using var http = new HttpClient();
var url = new Uri($"{cluster.UrlOf(reader)}/kv/greeting");
Console.WriteLine($"3. Node {reader} serves the value over HTTP:");
Console.WriteLine($"   GET {url}: {await http.GetStringAsync(url)}");

Console.WriteLine(
    "4. Each acceptor has stored its vote through Akka.Persistence.Sql, in the table paxosstore_journal:"
);
Array.ForEach(cluster.Running, PrintRow);

Console.WriteLine($"5. The leader {leader} is killed. The others elect a new one, with a higher ballot:");
var sinceCrash = Stopwatch.StartNew();
cluster.Crash(leader);
var value = await cluster.AskAsync(reader, "get greeting");
PrintElection(await cluster.TakeLogAsync());
Console.WriteLine($"6. Node {reader} sends Get(\"greeting\") to its facade actor:");
Console.WriteLine($"   GetReply: {value}");

Console.WriteLine($"Node {leader} also ran a singleton. The others down that node when the store ends its session:");
var successor = await cluster.AwaitAnswerAsync(reader, "get clerk", answer => answer != leader);
Console.WriteLine(
    $"   the singleton writes on node {successor}, {sinceCrash.Elapsed.TotalSeconds:F1} s after the crash"
);
Console.WriteLine("Next: samples/Shop.Embedded adds shards and persistent actors, and lets you kill its nodes.");

// Prints phase 1 of the ballot that has won, and returns its owner. Ballot 2.b is round 2 of member b.
static string PrintElection(string[] log)
{
    var ballot = Find(log, @"Promise ballot (\S+)").Last().Groups[1].Value;
    Print(log, $@"(Prepare|Promise) ballot {ballot}\b");
    return ballot.Split('.')[1];
}

// Prints a node's first proposal, and phase 2 for the slot that the proposal has got. Returns the leader.
static string PrintWrite(string[] log, string node)
{
    log = log[Array.FindIndex(log, line => Regex.IsMatch(line, $@" {node}/facade -> \S+ Propose$"))..];
    var accept = Find(log, @"Accept ballot \S+ (slots? \S+)").First();
    Print(log, $@"((?<= {node}/facade -> \S+ )Propose$|(Accept|Accepted|ChosenUpTo) ballot \S+ {accept.Groups[1]}$)");
    return accept.Groups["from"].Value;
}

// A member may repeat a message.
static void Print(string[] log, string message)
{
    foreach (var line in Find(log, message).Select(match => match.Value).Distinct())
    {
        Console.WriteLine($"   {line}");
    }
}

// Finds messages between two members. The log also has those between the actors of one member.
static IEnumerable<Match> Find(string[] log, string message) =>
    log.Select(line => Regex.Match(line, $@"(?<from>\w+)/\w+ -> (?!\k<from>/)\S+ {message}.*"))
        .Where(match => match.Success);

void PrintRow(string name)
{
    using var database = new SqliteConnection(cluster.DatabaseOf(name));
    database.Open();
    using var query = database.CreateCommand();
    query.CommandText = """
        SELECT format('%.9s...%s, sequence number %d, %d bytes that contain "hello"',
            persistence_id, substr(persistence_id, -4), sequence_number, length(message))
        FROM paxosstore_journal WHERE instr(message, CAST('hello' AS BLOB))
        """;
    Console.WriteLine($"   {name}.db: {query.ExecuteScalar() ?? "its vote is on the way; a majority is enough"}");
}
