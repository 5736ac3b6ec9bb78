using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Embedded;
using PaxosStore.Sql;

namespace Tour;

/// <summary>A node of an Akka cluster, with an embedded member of the store. Copy <see cref="RunAsync"/>.</summary>
internal static partial class Node
{
    public static async Task RunAsync(string[] args)
    {
        // LocalCluster passes the ports, and the section "PaxosStore" with the member's name, peers and SQLite file.
        var builder = Host.CreateApplicationBuilder(args);
        var port = builder.Configuration.GetValue<int>("Port");

        builder.Services.AddPaxosStore(); // the member: proposer, acceptor and learner
        builder.Services.AddPaxosStoreSql(); // its journal: Akka.Persistence.Sql
        builder.Services.AddAkka("tour", akka =>
            akka.WithRemoting("127.0.0.1", port)
                .WithClustering()
                .WithPaxosStore() // the facade actor
                .WithPaxosClustering() // no seed nodes; downing, and a lease for each singleton and shard
                .WithSingleton<Clerk>("clerk", Props.Create<Clerk>(builder.Configuration["PaxosStore:Name"]))
                .ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory())
        );
        builder.Logging.AddFilter("PaxosStore.Paxos", LogLevel.Trace); // a line for each message of Paxos

        builder.Logging.AddSimpleConsole(console =>
        {
            console.SingleLine = true;
            console.TimestampFormat = "yyyyMMddHHmmssffffff ";
            console.UseUtcTimestamp = true;
        });
        using var host = builder.Build();
        await host.StartAsync();
        await host.Services.GetRequiredService<EmbeddedMember>().Ready;
        await ServeAsync(host.Services);
        await host.StopAsync();
    }

    /// <summary>Answers the commands on standard input, until the tour closes it.</summary>
    private static async Task ServeAsync(IServiceProvider services)
    {
        var cluster = Cluster.Get(services.GetRequiredService<ActorSystem>());
        var joined = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.RegisterOnMemberUp(joined.SetResult);
        await joined.Task;

        var log = services.GetRequiredService<ILoggerFactory>().CreateLogger("Tour");
        var facade = services.GetRequiredService<ActorRegistry>().Get<PaxosStoreFacade>();
        using var commands = new StreamReader(Console.OpenStandardInput());
        while (await commands.ReadLineAsync() is { } command)
        {
            // A request that fails throws a PaxosStoreException, whose Outcome says whether it may have happened.
            object? answer = command.Split(' ') switch
            {
                ["put", var key, var value] => (await facade.AskAsync(new Put(key, value))).Revision,
                ["get", var key] => (await facade.AskAsync(new Get(key))).Entry?.Value,
                ["count"] => cluster.State.Members.Count(member => member.Status == MemberStatus.Up),
                _ => throw new FormatException($"Unknown command: {command}"),
            };
            LogAnswer(log, answer);
        }
    }

    [LoggerMessage(LogLevel.Information, "answer: {Answer}")]
    private static partial void LogAnswer(ILogger log, object? answer);
}
