using System.Net;
using System.Net.Sockets;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>Callers without credentials ask the web server to keep more than the whole heap.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
public sealed class WebServerPressureTests
{
    private const long HeapBytes = 128 << 20;

    private static readonly string[] HeapLimit = ["env", $"DOTNET_GCHeapHardLimit={HeapBytes:x}"];

    [Fact]
    public async Task What_the_web_server_keeps_stops_neither_a_member_nor_an_agent()
    {
        using var http = new HttpClient { DefaultRequestHeaders = { ConnectionClose = true } };
        var consul = FreePorts.One();
        var metrics = FreePorts.One();
        var agentPort = FreePorts.One();
        string[] flags =
        [
            $"--consul-listen-urls=http://127.0.0.1:{consul}",
            "--consul-dns-port=0",
            $"--listen-metrics-urls=http://127.0.0.1:{metrics}",
        ];
        var plan = new ClusterPlan("web-server-pressure", 1, flags)
        {
            Target = Target.PaxosStore,
            Wrapper = _ => HeapLimit,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            (int Port, KeptInput Input)[] floods =
            [
                .. KeptInput.All.Select(input => (member.Ports.Client, input)),
                (consul, KeptInput.UnfinishedHttp1),
                (metrics, KeptInput.UnfinishedHttp1),
            ];
            foreach (var (port, input) in floods)
            {
                await FloodAsync(port, input, CountConnections(input), () => member.LogSinceStart);
                await AssertServesAsync(consul);
            }

            string[] agentFlags =
            [
                $"--servers=http://127.0.0.1:{consul}",
                $"--http-port={agentPort}",
                "--dns-port=0",
                "--advertise=127.0.1.1",
            ];
            using var agent = new BackgroundProcess(
                Path.Combine(cluster.Directory, "agent.log"),
                [.. HeapLimit, .. Target.PaxosStore.Command, "agent", .. agentFlags]
            );
            await AssertServesAsync(agentPort);
            var headers = KeptInput.UnfinishedHttp1;
            await FloodAsync(agentPort, headers, CountConnections(headers), () => agent.Log);
            await AssertServesAsync(agentPort);
        });

        // The flood came from the same address, so a request may be refused until the server has freed its memory.
        Task AssertServesAsync(int port) =>
            Poll.RetryAsync(
                () => http.GetStringAsync($"http://127.0.0.1:{port}/v1/catalog/nodes"),
                e => e is HttpRequestException
            );
    }

    private static int CountConnections(KeptInput input) => (int)(HeapBytes * 3 / 2 / input.KeptBytes);

    /// <summary>Sends the input on each connection, and waits until the server has closed half of them.</summary>
    private static async Task FloodAsync(int port, KeptInput input, int connections, Func<string> readLog)
    {
        using var end = new CancellationTokenSource();
        var sending = Enumerable.Range(0, connections).Select(_ => SendAsync(port, input.Bytes, end.Token)).ToList();
        var isBounded = await Poll.TryUntilAsync(() => sending.Count(task => task.IsCompleted) >= connections / 2);
        await end.CancelAsync();
        await Task.WhenAll(sending);

        Assert.DoesNotMatch("OutOfMemory|Out of memory", readLog());
        Assert.True(isBounded, $"the server keeps most connections with {input.Name}");
    }

    private static async Task SendAsync(int port, byte[] bytes, CancellationToken end)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.LingerState = new LingerOption(true, 0);
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port, end);
            await using var stream = new NetworkStream(socket);
            await stream.WriteAsync(bytes, end);
            await stream.CopyToAsync(Stream.Null, bufferSize: 4 << 10, end);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
        {
            // The server has closed the connection, or the flood is over.
        }
    }
}
