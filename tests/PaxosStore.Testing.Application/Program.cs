using Akka.Actor;
using Akka.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Embedded;
using PaxosStore.Sql;
using PaxosStore.Testing;
using PaxosStore.Testing.Application;

Pauses.Watch();

// A node that is downed stops its host, and with it its member. This loop is the supervisor that starts them again.
// The process stays, so that the harness can still take every exit for a bug.
var flags = new Flags(args);
while (await RunUntilDownedAsync(flags))
{
    Console.WriteLine(FacadeProtocol.DownedLine);
}

// Returns false if the host has stopped for another reason.
static async Task<bool> RunUntilDownedAsync(Flags flags)
{
    var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
    builder.WebHost.UseKestrelCore().UseUrls(flags.DriverUrl);
    builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
    builder.Logging.AddSimpleConsole(console =>
        (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff ")
    );
    builder.Services.AddRoutingCore();
    if (flags.Store is [])
    {
        builder.Services.AddPaxosStore(flags.Configure).AddPaxosStoreSql();
    }

    builder.Services.AddAkka(Flags.SystemName, akka => flags.Configure(akka));

    await using var app = builder.Build();
    var system = app.Services.GetRequiredService<ActorSystem>();
    var driver = new Driver(system, hasRoster: !flags.UsesResolver);
    app.MapPost(FacadeProtocol.CallPath, driver.AskAsync);
    app.MapGet(FacadeProtocol.NodesPath, driver.ListSettledNodesAsync);
    app.MapGet(FacadeProtocol.ReachablePath, driver.CountReachable);
    app.MapGet(FacadeProtocol.SelfPath, driver.NameSelfIfUp);
    app.MapPost(FacadeProtocol.DiaryPath, (DiaryCall call) => Diary.AppendAsync(system, call));
    app.MapGet($"{FacadeProtocol.DiaryPath}/{{id}}", (string id) => Diary.ReadAsync(system, id));
    await app.StartAsync();
    Console.WriteLine("ready to serve client requests");

    var shutdown = CoordinatedShutdown.Get(system);
    await app.WaitForShutdownAsync();
    return shutdown.ShutdownReason is CoordinatedShutdown.ClusterDowningReason;
}
