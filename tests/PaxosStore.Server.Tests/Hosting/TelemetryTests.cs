using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;
using PaxosStore.Server.Hosting;
using PaxosStore.Testing;

namespace PaxosStore.Server.Tests;

/// <summary>A real server exports its telemetry in the standard formats.</summary>
[Trait("Suite", "Long")]
public sealed class TelemetryTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-telemetry-");
    private readonly string _clientUrl = $"http://127.0.0.1:{FreePorts.One()}";

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Every_log_line_is_json_including_those_of_akka()
    {
        var config = Path.Combine(_directory.FullName, "verbose.conf");
        await File.WriteAllTextAsync(config, "paxosstore { log-format = json }\nakka.loglevel = INFO");
        await using var server = Start([], $"--config-file={config}");
        await server.ReadyAsync();
        await server.StopAsync();

        var messages = server
            .Log.Split('\n')
            .Select(line => JsonElement.Parse(line).GetProperty("Message").GetString()!)
            .ToList();
        Assert.Contains(messages, message => message.StartsWith("Akka: Remoting started", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_server_starts_with_the_short_keepalive_times_that_etcd_takes()
    {
        await using var server = Start([], "--grpc-keepalive-interval=500ms", "--grpc-keepalive-timeout=1ms");
        await server.ReadyAsync();

        using var http = new HttpClient();
        Assert.Contains("etcdserver", await http.GetStringAsync($"{_clientUrl}/version"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_otlp_endpoint_receives_metrics_logs_and_the_spans_of_all_apis()
    {
        var received = new ConcurrentDictionary<string, string>();
        await using var collector = await StartCollectorAsync(received);
        var consulUrl = $"http://127.0.0.1:{FreePorts.One()}";
        var zooKeeperPort = FreePorts.One();
        await using var server = Start(
            new()
            {
                ["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.Urls.Single(),
                ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
                ["OTEL_SERVICE_NAME"] = "my-store",
            },
            $"--consul-listen-urls={consulUrl}",
            "--consul-dns-port=0",
            $"--zookeeper-listen-urls=tcp://127.0.0.1:{zooKeeperPort}"
        );
        await server.ReadyAsync();

        using var http = new HttpClient();
        http.DefaultRequestHeaders.Add(
            "traceparent",
            $"00-{Convert.ToHexStringLower("the-client-trace"u8)}-00f067aa0ba902b7-01"
        );
        await http.PutAsync($"{consulUrl}/v1/kv/secret", new StringContent("secret"));
        using var etcd = new EtcdClient(_clientUrl);
        await etcd.Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8("secret") });
        using var zooKeeper = await ZkClient.ConnectAsync(zooKeeperPort);
        await zooKeeper.DoAsync(ZkRequest.Create("/secret"));
        var page = (await http.GetStringAsync($"{_clientUrl}/metrics")).Split('\n');
        Assert.Contains("zk_global_sessions 1", page);
        Assert.Contains("""paxosstore_consul_requests_total{code="200",route="PUT /v1/kv/"} 1""", page);
        await server.StopAsync();

        foreach (var expected in (string[])["my-store", "the-client-trace", "KV/Put", "PUT /v1/kv/", "zookeeper"])
        {
            Assert.Contains(expected, received["/v1/traces"], StringComparison.Ordinal);
        }

        Assert.DoesNotContain("secret", received["/v1/traces"], StringComparison.Ordinal);
        Assert.Contains("etcd_server_proposals_failed_total", received["/v1/metrics"], StringComparison.Ordinal);
        Assert.Contains("ready to serve", received["/v1/logs"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_exporter_speaks_grpc_with_the_certificates_of_its_variables()
    {
        using var authority = new TestAuthority("collectors");
        await File.WriteAllTextAsync($"{_directory}/ca.crt", authority.Pem);
        authority.Issue("member").Write(_directory.FullName, "member");
        using var certificate = authority.Issue("collector").Load();
        var received = new ConcurrentDictionary<string, string>();
        await using var collector = await StartCollectorAsync(received, certificate);
        await using var server = Start(
            new()
            {
                ["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.Urls.Single(),
                ["OTEL_EXPORTER_OTLP_CERTIFICATE"] = $"{_directory}/ca.crt",
                ["OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE"] = $"{_directory}/member.crt",
                ["OTEL_EXPORTER_OTLP_CLIENT_KEY"] = $"{_directory}/member.key",
            }
        );
        await server.ReadyAsync();
        await server.StopAsync();

        Assert.Contains("/opentelemetry.proto.collector.logs.v1.LogsService/Export", received.Keys);
    }

    private static async Task<WebApplication> StartCollectorAsync(
        ConcurrentDictionary<string, string> received,
        X509Certificate2? certificate = null
    )
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseKestrelHttpsConfiguration();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.ConfigureHttpsDefaults(https =>
            {
                https.ServerCertificate = certificate;
                https.ClientCertificateMode = ClientCertificateMode.RequireCertificate;
                https.ClientCertificateValidation = (client, _, _) => client.Subject == "CN=member";
            })
        );
        builder.Logging.ClearProviders();
        var collector = builder.Build();
        collector.Urls.Add(certificate is null ? "http://127.0.0.1:0" : "https://127.0.0.1:0");
        collector.Run(async http =>
        {
            using var reader = new StreamReader(http.Request.Body, Encoding.Latin1);
            var body = await reader.ReadToEndAsync();
            received.AddOrUpdate(http.Request.Path, body, (_, before) => before + body);
        });
        await collector.StartAsync();
        return collector;
    }

    private ServerProcess Start(Dictionary<string, string> environment, params string[] flags) =>
        ServerProcess.Start(
            environment,
            [
                $"--data-dir={_directory}/data",
                $"--listen-client-urls={_clientUrl}",
                $"--listen-peer-urls=http://127.0.0.1:{FreePorts.One()}",
                .. flags,
            ]
        );
}
