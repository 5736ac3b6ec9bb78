using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;

var builder = Host.CreateApplicationBuilder(args);
var port = builder.Configuration.GetValue("port", 4053);
builder.Services.AddAkka("shop", akka =>
    akka.WithRemoting("127.0.0.1", port)
        .WithClustering(new ClusterOptions { SeedNodes = ["akka.tcp://shop@127.0.0.1:4053"] })
        .WithPaxosStore("http://localhost:2379")
        .ConfigureLoggers(loggers => loggers.LogLevel = Akka.Event.LogLevel.WarningLevel)
);
using var host = builder.Build();
await host.StartAsync();

var cluster = Cluster.Get(host.Services.GetRequiredService<ActorSystem>());
var joined = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
cluster.RegisterOnMemberUp(joined.SetResult);
await joined.Task;

// Revision 0 means that the key must not exist, so only the first node sets it.
var store = host.Services.GetRequiredService<ActorRegistry>().Get<PaxosStoreFacade>();
await store.AskAsync(new CompareAndSet("first-node", 0, $"{port}"));
var reply = await store.AskAsync(new Get("first-node"));
Console.WriteLine($"Nodes: {cluster.State.Members.Count}. The first one had port {reply.Entry?.Value}.");

await host.WaitForShutdownAsync();
