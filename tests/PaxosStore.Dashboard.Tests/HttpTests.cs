using System.Net;
using System.Net.WebSockets;
using PaxosStore.Dashboard.Hosting;

namespace PaxosStore.Dashboard.Tests;

/// <summary>Sends a server process the requests that a browser would send only for an attacker.</summary>
[Trait("Suite", "Long")]
public class HttpTests
{
    [SkippableFact]
    public Task Other_sites_and_callers_without_credentials_get_no_circuit() =>
        AllApisCluster.RunAsync(1, ["--host-whitelist=*,store.example", "--bcrypt-cost=4"], async cluster =>
        {
            var origin = cluster.Process.ClientUrl;
            using var http = new HttpClient { BaseAddress = new Uri(origin) };
            using var page = await http.GetAsync("/ui");
            Assert.Contains("frame-ancestors 'none'", page.Headers.GetValues("Content-Security-Policy").Single());
            Assert.False(page.Headers.Contains("Access-Control-Allow-Origin"));
            Assert.Equal(HttpStatusCode.OK, await GetAsync(http, "Host", "store.example"));
            Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(http, "Host", "rebound.example"));
            Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(http, "Origin", "http://evil.example"));
            foreach (var other in (string?[])[null, "null", "http://evil.example", "http://127.0.0.1:1"])
            {
                Assert.Equal(HttpStatusCode.Forbidden, await TryConnectAsync(http, other));
            }

            await ExhaustCircuitsAsync(http, CircuitLimit.MaxCircuits / 2);

            using var early = await ConnectAsync(http, origin);
            await cluster.EnableAuthAsync();

            // The member aborts the socket. Blazor's own timeout would close it gracefully.
            await Assert.ThrowsAsync<WebSocketException>(() => early.ReceiveAsync(new byte[100], default));
            Assert.Equal(HttpStatusCode.Forbidden, await TryConnectAsync(http, origin));
            Assert.Equal(HttpStatusCode.Forbidden, await SignInAsync(http, "http://evil.example", "secret"));
            Assert.Equal(HttpStatusCode.Forbidden, await SignInAsync(http, origin, new string('x', 100_000)));
            Assert.Equal(HttpStatusCode.Forbidden, await TryConnectAsync(http, origin));
            Assert.Equal(HttpStatusCode.OK, await SignInAsync(http, origin, "secret"));
            Assert.Equal(HttpStatusCode.Forbidden, await TryConnectAsync(http, "http://evil.example"));
            await ExhaustCircuitsAsync(http, CircuitLimit.MaxCircuits / 2);
        });

    [SkippableFact]
    public async Task A_client_certificate_signs_in_unless_it_belongs_to_a_proxy()
    {
        using var certificates = new TestCertificates();
        var plan = new ClusterPlan("dashboard-tls", 1, certificates.ClientFlags)
        {
            Target = Target.PaxosStore,
            ClientScheme = "https",
            Tls = certificates.Client,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        var auth = cluster.Clients[0].Auth;
        await auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await auth.UserAddAsync(new() { Name = "client", Password = "secret" });
        await auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await auth.AuthEnableAsync(new());

        var origin = cluster.Members[0].ClientUrl;
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = certificates.Client });
        http.BaseAddress = new Uri(origin);
        Assert.Equal(HttpStatusCode.SwitchingProtocols, await TryConnectAsync(http, origin));
        http.DefaultRequestHeaders.Add("X-Forwarded-For", "192.0.2.1");
        Assert.Equal(HttpStatusCode.Forbidden, await TryConnectAsync(http, origin));
    }

    [SkippableFact]
    public Task A_disabled_dashboard_is_not_served() => AllApisCluster.RunAsync(1, ["--ui=false"], async cluster =>
        {
            await cluster.Process.WaitReadyAsync(AllApisCluster.Timeout);
            Assert.Contains("dashboard=off", cluster.Process.LogSinceStart);
            using var page = await cluster.Etcd.GetAsync("/ui/");
            Assert.Equal(HttpStatusCode.NotFound, page.StatusCode);
            Assert.Contains("--ui", await page.Content.ReadAsStringAsync());
            Assert.Equal(HttpStatusCode.NotFound, (await cluster.Consul.GetAsync("/ui/")).StatusCode);
        });

    [SkippableFact]
    public Task Only_a_browser_is_redirected_from_the_root() => AllApisCluster.RunAsync(1, [], async cluster =>
        {
            using var http = new HttpClient { BaseAddress = new Uri(cluster.Process.ClientUrl) };
            Assert.Equal(HttpStatusCode.NotFound, (await http.GetAsync("/")).StatusCode);
            http.DefaultRequestHeaders.Add("Accept", "text/html,*/*;q=0.8");
            using var page = await http.GetAsync("/");
            Assert.Equal("/ui/", page.RequestMessage!.RequestUri!.AbsolutePath);
        });

    private static async Task ExhaustCircuitsAsync(HttpClient http, int limit)
    {
        var origin = http.BaseAddress!.GetLeftPart(UriPartial.Authority);
        var sockets = new List<ClientWebSocket>();

        // The member notices a closed socket a moment later.
        await Poll.UntilAsync("all circuits are open", async () =>
        {
            if (await ConnectAsync(http, origin) is { State: WebSocketState.Open } socket)
            {
                sockets.Add(socket);
                await socket.SendAsync(
                    "{\"protocol\":\"blazorpack\",\"version\":1}\u001e"u8.ToArray(),
                    WebSocketMessageType.Text,
                    true,
                    default
                );
            }

            return sockets.Count == limit;
        });
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await TryConnectAsync(http, origin));
        sockets.ForEach(socket => socket.Dispose());
        await Poll.UntilAsync("a page opens again", async () => (await http.GetAsync("/ui/")).IsSuccessStatusCode);
    }

    private static async Task<HttpStatusCode> GetAsync(HttpClient http, string header, string value)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, "/ui/") { Headers = { { header, value } } };
        using var response = await http.SendAsync(request);
        return response.StatusCode;
    }

    private static async Task<HttpStatusCode> SignInAsync(HttpClient http, string origin, string password)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "/ui/") { Headers = { { "Origin", origin } } };
        request.Content = new FormUrlEncodedContent([new("user", "root"), new("password", password)]);
        using var response = await http.SendAsync(request);
        return response.StatusCode;
    }

    private static async Task<HttpStatusCode> TryConnectAsync(HttpClient http, string? origin)
    {
        using var socket = await ConnectAsync(http, origin);
        return socket.HttpStatusCode;
    }

    private static async Task<ClientWebSocket> ConnectAsync(HttpClient http, string? origin)
    {
        var socket = new ClientWebSocket { Options = { CollectHttpResponseDetails = true } };
        socket.Options.SetRequestHeader("Origin", origin);
        try
        {
            await socket.ConnectAsync(new Uri($"ws{http.BaseAddress!.ToString()[4..]}ui/_blazor"), http, default);
        }
        catch (WebSocketException) when (socket.HttpStatusCode != 0)
        {
            // The caller checks the status.
        }

        return socket;
    }
}
