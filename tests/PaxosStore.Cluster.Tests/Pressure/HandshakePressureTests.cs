using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>A crowd of valid TLS clients and a flood of handshakes reach a member of 512 MB.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
public sealed class HandshakePressureTests(ITestOutputHelper output)
{
    private const long LimitMegabytes = 512;

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("signal");

    [Fact]
    public async Task A_restart_refuses_no_client_and_a_flood_keeps_none_out()
    {
        using var certificates = new TestCertificates();

        // Without a shared context, this process would build the client's chain again for each connection.
        var tls = certificates.Client;
        var own = (X509Certificate2)tls.ClientCertificates![0];
        tls.ClientCertificateContext = SslStreamCertificateContext.Create(own, null, offline: true);
        tls.AllowTlsResume = false;
        var plan = new ClusterPlan("handshake-pressure", 1, certificates.ClientFlags)
        {
            Target = Target.PaxosStore,
            Wrapper = _ => ["env", $"DOTNET_GCHeapHardLimit={(LimitMegabytes << 20) / 4 * 3:x}"],
            SecurePort = FreePorts.One(),
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        var crowd = Enumerable.Range(0, Profile.Choose(ci: 150, full: 1_000)).Select(_ => new Holder(Open)).ToList();
        try
        {
            await cluster.RunAsync(async () =>
            {
                var member = cluster.Members[0];
                await Task.WhenAll(crowd.Select(client => client.ConnectAsync()));
                member.Kill();
                member.Start();
                await member.WaitReadyAsync(Limit);
                await Task.WhenAll(crowd.Select(client => client.ConnectAsync()));
                await AssertCrowdIsServedAsync("after the restart");
                Assert.DoesNotMatch("closed the connection|broke off", member.LogSinceStart);

                await ConnectDuringFloodAsync(member, plan.SecurePort, Open);
                await AssertCrowdIsServedAsync("after the flood");
            });
        }
        finally
        {
            crowd.ForEach(client => client.Dispose());
        }

        MemberClient Open() => new("client", $"https://127.0.0.1:{plan.SecurePort}", tls, connectTimeout: Limit);

        async Task AssertCrowdIsServedAsync(string when)
        {
            await cluster.Clients[0].Kv.PutAsync(new PutRequest { Key = Key });
            await Task.WhenAll(crowd.Select(client => client.AssertServedAsync()));
            var peak = PressureTests.GetPeakMegabytes(cluster);
            Measurements.Report(output, $"handshakes: {crowd.Count} clients are served {when}; peak {peak} MB");
            Assert.InRange(peak, 1, LimitMegabytes);
        }
    }

    /// <summary>Returns a ClientHello of TLS 1.2, in which the client's certificate follows in plaintext.</summary>
    private static async Task<byte[]> CreateHelloAsync()
    {
        using var sent = new MemoryStream();
        await using var tls = new SslStream(sent);
#pragma warning disable CA5398 // The attacker chooses the version.
        var options = new SslClientAuthenticationOptions { TargetHost = "a", EnabledSslProtocols = SslProtocols.Tls12 };
#pragma warning restore CA5398
        await Assert.ThrowsAsync<IOException>(() => tls.AuthenticateAsClientAsync(options));
        return sent.ToArray();
    }

    /// <summary>Sends the start of a handshake, and does so again whenever the member closes the connection.</summary>
    private static async Task StallAsync(IPAddress source, int port, byte[] start, bool trickles, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.LingerState = new LingerOption(true, 0);
            try
            {
                socket.Bind(new IPEndPoint(source, 0));
                await socket.ConnectAsync(IPAddress.Loopback, port, end);
                await using var stream = new NetworkStream(socket);
                await stream.WriteAsync(start, end);
                using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
                while (trickles && await pace.WaitForNextTickAsync(end))
                {
                    await stream.WriteAsync(new byte[1], end);
                }

                await stream.CopyToAsync(Stream.Null, bufferSize: 4 << 10, end);
            }
            catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
            {
                // The member has closed the connection, or the flood is over. A refused connection fails at once.
                await Task.Yield();
            }
        }
    }

    private async Task ConnectDuringFloodAsync(MemberProcess member, int port, Func<MemberClient> open)
    {
        var hello = await CreateHelloAsync();
        byte[] startOfHugeHello = [22, 3, 3, 0, 64, 1, 2, 0, 0, 3, 3, .. new byte[58]];
        byte[] startOfHugeCertificate = [22, 3, 3, 0, 64, 11, 1, 0x8f, 0, .. new byte[60]];
        byte[] startOfRecord = [22, 3, 3, 0x40, 0];
        (byte[] Start, bool Trickles)[] kinds =
        [
            ([], false),
            (hello, false),
            (startOfHugeHello, false),
            ([.. hello, .. startOfHugeCertificate], false),
            ([.. hello, .. startOfRecord], true),
        ];
        using var end = new CancellationTokenSource();
        var flood = Task.WhenAll(
            from round in Enumerable.Range(0, Profile.Choose(ci: 50, full: 400))
            from kind in kinds
            let source = round % 4 == 0 ? IPAddress.Loopback : IPAddress.Parse("127.0.0.2")
            select StallAsync(source, port, kind.Start, kind.Trickles, end.Token)
        );
        try
        {
            await Poll.UntilAsync(
                "the flood loses places",
                () => member.LogSinceStart.Contains("broke off the TLS handshake", StringComparison.Ordinal),
                Limit
            );
            var waits = new List<string>();
            while (waits.Count < 2)
            {
                var watch = Stopwatch.StartNew();
                var dials = 0;
                await Poll.RetryAsync(DialAsync, e => e is RpcException { StatusCode: StatusCode.Unavailable }, Limit);
                waits.Add($"{watch.Elapsed.TotalSeconds:F1} s (dial {dials})");

                // The client shares its address and its processor with the flood, so it can be taken for a silent peer.
                async Task DialAsync()
                {
                    dials++;
                    using var client = open();
                    await client.ReadRevisionAsync(Limit);
                }
            }

            Measurements.Report(output, $"handshakes: new clients waited {string.Join(", ", waits)} in the flood");
        }
        finally
        {
            await end.CancelAsync();
            await flood;
        }
    }

    /// <summary>A client with a watch and a lease. It repeats no call, so that any refusal fails the test.</summary>
    private sealed class Holder(Func<MemberClient> open) : IDisposable
    {
        private MemberClient? _client;
        private AsyncDuplexStreamingCall<WatchRequest, WatchResponse>? _watch;
        private AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>? _renewals;
        private long? _lease;

        public async Task ConnectAsync()
        {
            Dispose();
            _client = open();
            _lease ??= (await _client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 })).ID;
            _renewals = _client.Lease.LeaseKeepAlive();
            _watch = _client.Watch.Watch();
            await _watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Key } });
            Assert.True(await _watch.ResponseStream.MoveNext().WaitAsync(Limit));
        }

        public async Task AssertServedAsync()
        {
            Assert.True(await _watch!.ResponseStream.MoveNext().WaitAsync(Limit));
            Assert.Single(_watch.ResponseStream.Current.Events);
            await _renewals!.RequestStream.WriteAsync(new() { ID = _lease!.Value });
            Assert.True(await _renewals.ResponseStream.MoveNext().WaitAsync(Limit));
            Assert.True(_renewals.ResponseStream.Current.TTL > 0);
        }

        public void Dispose()
        {
            _watch?.Dispose();
            _renewals?.Dispose();
            _client?.Dispose();
        }
    }
}
