using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;

namespace PaxosStore.Testing.Processes;

/// <summary>Runs a real kube-apiserver against a cluster, with one administrator account.</summary>
internal sealed class KubeApiServer : IDisposable
{
    private const string Token = "secret";
    private readonly BackgroundProcess _process;
    private readonly HttpClient _client;
    private readonly TestCertificates _certificates;

    private KubeApiServer(BackgroundProcess process, int port, string logFile, TestCertificates certificates)
    {
        _process = process;
        LogFile = logFile;
        _certificates = certificates;
        _client = new HttpClient(new SocketsHttpHandler { SslOptions = certificates.Client })
        {
            BaseAddress = new Uri($"https://127.0.0.1:{port}"),
            Timeout = TimeSpan.FromSeconds(60),
        };
        _client.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", Token);
    }

    /// <summary>Gets the path at which tests/System/real-programs.sh installs kube-apiserver.</summary>
    public static string Program { get; } =
        Path.Combine(Repository.Root, "artifacts/tools/kubernetes/bin/kube-apiserver");

    public string LogFile { get; }

    public static async Task<KubeApiServer> StartAsync(TestCluster cluster, TimeSpan limit)
    {
        var folder = Directory.CreateDirectory(Path.Combine(cluster.Directory, "kubernetes")).FullName;
        string At(string name) => Path.Combine(folder, name);
        using (var key = RSA.Create(2048))
        {
            await File.WriteAllTextAsync(At("accounts.key"), key.ExportRSAPrivateKeyPem());
            await File.WriteAllTextAsync(At("tokens.csv"), $"{Token},admin,admin,system:masters\n");
        }

        var certificates = new TestCertificates();
        var port = FreePorts.One();
        string[] flags =
        [
            "--etcd-servers",
            string.Join(',', cluster.Members.Select(n => n.ClientUrl)),
            "--bind-address",
            "127.0.0.1",
            "--secure-port",
            $"{port}",
            "--tls-cert-file",
            certificates.At("server.crt"),
            "--tls-private-key-file",
            certificates.At("server.key"),
            "--token-auth-file",
            At("tokens.csv"),
            "--service-account-issuer",
            "https://kubernetes.default.svc",
            "--service-account-signing-key-file",
            At("accounts.key"),
            "--service-account-key-file",
            At("accounts.key"),
            "--service-cluster-ip-range",
            "10.0.0.0/24",
            "--endpoint-reconciler-type",
            "none",
            "--disable-admission-plugins",
            "ServiceAccount",
            "--max-requests-inflight",
            "0",
            "--max-mutating-requests-inflight",
            "0",
            "--enable-priority-and-fairness=false",
        ];
        var process = new BackgroundProcess(At("log"), [Program, .. flags]);
        var server = new KubeApiServer(process, port, At("log"), certificates);
        await Poll.TryUntilAsync(async () => server._process.HasExited || await IsReadyAsync(), limit);
        if (!await IsReadyAsync())
        {
            server.Dispose();
            throw new TimeoutException(
                $"kube-apiserver was not ready within {limit.TotalSeconds} s\n"
                    + $"{string.Join('\n', File.ReadLines(server.LogFile).TakeLast(20))}"
            );
        }

        return server;

        async Task<bool> IsReadyAsync() =>
            await server.TryAsync(HttpMethod.Get, "/readyz") is { Status: HttpStatusCode.OK };
    }

    /// <summary>Sends a request. The status of the reply is 0 if no answer came.</summary>
    public async Task<KubeReply> TryAsync(
        HttpMethod method,
        string path,
        string? body = null,
        string type = "application/json"
    )
    {
        using var request = new HttpRequestMessage(method, path);
        if (body is not null)
        {
            request.Content = new StringContent(body, Encoding.UTF8, type);
        }

        try
        {
            using var reply = await _client.SendAsync(request);
            return new KubeReply(reply.StatusCode, await reply.Content.ReadAsStringAsync());
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
        {
            return new KubeReply(0, e.Message);
        }
    }

    /// <summary>Returns the lines of a watch until the server ends it.</summary>
    public async IAsyncEnumerable<JsonElement> WatchAsync(
        string path,
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellation
    )
    {
        using var reply = await _client.GetAsync(path, HttpCompletionOption.ResponseHeadersRead, cancellation);
        using var lines = new StreamReader(await reply.Content.ReadAsStreamAsync(cancellation));
        while (await lines.ReadLineAsync(cancellation) is { } line)
        {
            yield return JsonDocument.Parse(line).RootElement;
        }
    }

    public void Dispose()
    {
        _process.Dispose();
        _client.Dispose();
        _certificates.Dispose();
    }
}

/// <summary>A response from kube-apiserver.</summary>
internal sealed record KubeReply(HttpStatusCode Status, string Body)
{
    /// <summary>Gets the version of the object in the answer.</summary>
    public long Version => VersionOf(JsonDocument.Parse(Body).RootElement);

    public static long VersionOf(JsonElement element) =>
        long.Parse(element.GetProperty("metadata").GetProperty("resourceVersion").GetString()!);
}
