using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cli.Tests;

/// <summary>A migration from a source that requires client certificates, into a cluster that does not.</summary>
public sealed class CertificateRequirementTests : IAsyncLifetime, IDisposable
{
    private const string Etcd = "/opt/etcd-3.5/bin/etcd";

    private readonly TemporaryFolder _folder = new();
    private readonly CancellationTokenSource _end = new();

    public async Task InitializeAsync() =>
        (await Run.Async("init", "n1=127.0.0.1", "--dir", _folder.Path)).AssertSuccess();

    public Task DisposeAsync() => _end.CancelAsync();

    public void Dispose()
    {
        _end.Dispose();
        _folder.Dispose();
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_migration_from_etcd_does_not_drop_client_certificates()
    {
        Programs.Require(Etcd);
        var port = FreePorts.One();
        var url = $"https://127.0.0.1:{port}";
        await using var etcd = await RealEtcd.StartAsync(Etcd, ["--advertise-client-urls", url]);
        await using var cluster = await ApiHost.StartAsync();
        AddTls(new Uri(etcd.Endpoint).Port, requiresCertificate: true, port);

        await AssertNeedsFlagAsync("etcd", url, "--clients-move", $"--endpoints={cluster.Endpoint}");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_migration_from_Consul_does_not_drop_client_certificates()
    {
        await using var theirs = await ConsulHost.StartAsync();
        await using var ours = await ConsulHost.StartAsync();

        await AssertKeptAsync("consul", "https", theirs.Address.Port, ours.Address.Port);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_migration_from_ZooKeeper_does_not_drop_client_certificates()
    {
        using var source = new InMemoryKvStore();
        using var store = new InMemoryKvStore();
        await using var theirs = await ZooKeeperHost.StartAsync(source);
        await using var ours = await ZooKeeperHost.StartAsync(store);

        await AssertKeptAsync("zookeeper", "tls", theirs.Port, ours.Port);
    }

    private async Task AssertKeptAsync(string command, string scheme, int theirs, int ours)
    {
        await AssertNeedsFlagAsync(command, Serve(theirs, true), Serve(ours, false));
        (await PlanAsync(command, Serve(theirs, true), Serve(ours, true))).AssertSuccess();
        (await PlanAsync(command, Serve(theirs, false), Serve(ours, false))).AssertSuccess();

        string Serve(int port, bool requiresCertificate) => $"{scheme}://127.0.0.1:{AddTls(port, requiresCertificate)}";
    }

    private async Task AssertNeedsFlagAsync(params string[] arguments)
    {
        (await PlanAsync(arguments)).AssertFailure(Ctl.Failure, "requires a client certificate, and");
        (await PlanAsync([.. arguments, "--allow-open-access"])).AssertSuccess();
    }

    private Task<Run> PlanAsync(params string[] arguments) =>
        Run.Async([
            "migrate",
            .. arguments,
            "--dry-run",
            "--allow-differences",
            $"--cacert={_folder.At("tls/ca.crt")}",
            $"--cert={_folder.At("tls/root.crt")}",
            $"--key={_folder.At("tls/root.key")}",
        ]);

    /// <summary>Serves a port with TLS on another one, which it returns.</summary>
    private int AddTls(int target, bool requiresCertificate, int port = 0)
    {
        var listener = new TcpListener(IPAddress.Loopback, port);
        listener.Start();
        _ = AcceptAsync();
        return ((IPEndPoint)listener.LocalEndpoint).Port;

        async Task AcceptAsync()
        {
            using (listener)
            {
                while (!_end.IsCancellationRequested)
                {
                    _ = ForwardAsync(await listener.AcceptTcpClientAsync(_end.Token), target, requiresCertificate);
                }
            }
        }
    }

    private async Task ForwardAsync(TcpClient caller, int target, bool requiresCertificate)
    {
        await using var tls = new SslStream(caller.GetStream());
        using var certificate = X509Certificate2.CreateFromPemFile(_folder.At("tls/n1.crt"), _folder.At("tls/n1.key"));
        using var server = new TcpClient();
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificate = certificate,
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
            ClientCertificateRequired = requiresCertificate,
            RemoteCertificateValidationCallback = (_, shown, _, _) => shown is not null || !requiresCertificate,
        };
        try
        {
            await tls.AuthenticateAsServerAsync(options, _end.Token);
            await server.ConnectAsync(IPAddress.Loopback, target, _end.Token);
            var plain = server.GetStream();
            await Task.WhenAny(tls.CopyToAsync(plain, _end.Token), plain.CopyToAsync(tls, _end.Token));
        }
        catch (AuthenticationException)
        {
            // Closing the connection is the refusal.
        }
    }
}
