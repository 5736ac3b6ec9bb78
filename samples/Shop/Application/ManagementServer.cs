using System.Net;
using Akka.Actor;
using Akka.Event;
using Akka.Http.Dsl;
using Akka.Management.Cluster.Bootstrap;
using Akka.Management.Dsl;
using Ceen.Httpd;

namespace Shop.Application;

/// <summary>
/// Serves Akka.Management's routes and starts Cluster Bootstrap. Bootstrap's <c>autoStart</c> does the same, but it
/// calls a method that Ceen.Httpd 0.9.10 no longer has.
/// </summary>
internal static class ManagementServer
{
    public static async Task StartAsync(ActorSystem system)
    {
        var management = AkkaManagement.Get(system);
        var http = management.Settings.Http;
        var addresses = await Dns.GetHostAddressesAsync(http.EffectiveBindHostname);
        var config = new ServerConfig { Router = new AkkaRouter(system, management.Routes()) };
        _ = ServeAsync(system, new IPEndPoint(addresses[0], http.EffectiveBindPort), config);
        await ClusterBootstrap.Get(system).Start();
    }

    private static async Task ServeAsync(ActorSystem system, IPEndPoint endpoint, ServerConfig config)
    {
        var stopped = new CancellationTokenSource();
        system.RegisterOnTermination(stopped.Cancel);
        try
        {
            await HttpServer.ListenAsync(endpoint, usessl: false, config, stopped.Token);
        }
        catch (Exception e) when (!stopped.IsCancellationRequested)
        {
            system.Log.Error(e, "This node stops, because it cannot serve Akka.Management on {0}.", endpoint);
            await system.Terminate();
        }
    }
}
