using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Event;
using Akka.Http.Dsl;
using Akka.Management.Cluster.Bootstrap;
using Akka.Management.Dsl;
using Ceen.Httpd;

namespace PaxosStore.MultiNode.Tests.Discovery;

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

        // Ceen's own listener cannot bind its port for a minute after a crash.
        var listener = new TcpListener(addresses[0], http.EffectiveBindPort);
        listener.Start();
        system.RegisterOnTermination(listener.Dispose);
        var config = new ServerConfig { Router = new AkkaRouter(system, management.Routes()) };
        _ = AcceptAsync(system, listener, HttpServer.CreateInterProcessBridge(usessl: false, config));
        await ClusterBootstrap.Get(system).Start();
    }

    private static async Task AcceptAsync(
        ActorSystem system,
        TcpListener listener,
        HttpServer.InterProcessBridge server
    )
    {
        try
        {
            while (true)
            {
                _ = ServeAsync(await listener.AcceptTcpClientAsync(), server);
            }
        }
        catch (SocketException e) when (e.SocketErrorCode != SocketError.OperationAborted)
        {
            system.Log.Error(e, "This node stops, because it cannot serve Akka.Management.");
            await system.Terminate();
        }
    }

    private static async Task ServeAsync(TcpClient client, HttpServer.InterProcessBridge server)
    {
        using (client)
        {
            await server.HandleRequestAsync(client.GetStream(), client.Client.RemoteEndPoint, "", () =>
                client.Connected
            );
        }
    }
}
