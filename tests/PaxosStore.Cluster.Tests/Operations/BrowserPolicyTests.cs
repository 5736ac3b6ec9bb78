using System.Net;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>No web page can use a member's HTTP ports unless the operator allows it.</summary>
[Trait("Suite", "Long")]
public sealed class BrowserPolicyTests
{
    private const string Range = "v3/kv/range";
    private const string Key = "kv/key";

    private static readonly (string, string) Browser = ("User-Agent", "Mozilla/5.0 Gecko/20100101");
    private static readonly (string, string) OtherSite = ("Origin", "http://other.example");
    private static readonly (string, string) ReboundHost = ("Host", "rebound.example");

    [Fact]
    public Task By_default_other_sites_are_refused_and_programs_are_not() =>
        AllApisCluster.RunAsync(1, [], async member =>
        {
            await member.PutAsync(Key, "secret");
            foreach (var (client, method, path) in new[] { (member.Etcd, "POST", Range), (member.Consul, "GET", Key) })
            {
                Task<HttpStatusCode> AskAsync(params (string, string)[] headers) =>
                    SendAsync(client, method, path, headers);

                var ownSite = ("Origin", client.BaseAddress!.GetLeftPart(UriPartial.Authority));
                Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(Browser, OtherSite));
                Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(Browser, ("Origin", "null")));
                Assert.Equal(HttpStatusCode.MisdirectedRequest, await AskAsync(Browser, ReboundHost));
                Assert.Equal(HttpStatusCode.OK, await AskAsync(Browser, ownSite));
                Assert.Equal(HttpStatusCode.OK, await AskAsync(ReboundHost));
                Assert.Equal(
                    HttpStatusCode.OK,
                    await AskAsync(ReboundHost, ("User-Agent", "Mozilla/5.0 (Linux) PowerShell/7.5.0"))
                );
            }
        });

    [Fact]
    public Task Cors_opens_only_the_etcd_port_and_no_header_lifts_the_host_whitelist() =>
        AllApisCluster.RunAsync(1, ["--cors=*", "--host-whitelist=127.0.0.1"], async member =>
        {
            Assert.Equal(HttpStatusCode.OK, await SendAsync(member.Etcd, "POST", Range, Browser, OtherSite));
            Assert.Equal(HttpStatusCode.Forbidden, await SendAsync(member.Consul, "PUT", Key, Browser, OtherSite));

            var grpc = ("Content-Type", "application/grpc");
            Assert.Equal(
                HttpStatusCode.MisdirectedRequest,
                await SendAsync(member.Etcd, "POST", Range, ReboundHost, grpc)
            );
            Assert.Equal(
                HttpStatusCode.MisdirectedRequest,
                await SendAsync(member.Consul, "PUT", Key, ReboundHost, grpc)
            );

            // gRPC clients put anything into the authority.
            using var byName = new MemberClient(
                "by-name",
                $"http://localhost:{member.Process.Ports.Client}",
                null,
                null
            );
            await byName.ReadRevisionAsync(AllApisCluster.Timeout);
        });

    private static async Task<HttpStatusCode> SendAsync(
        HttpClient client,
        string method,
        string path,
        params (string Name, string Value)[] headers
    )
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), path);
        request.Content = new ByteArrayContent("""{"key":"a2V5"}"""u8.ToArray());
        foreach (var (name, value) in headers)
        {
            if (!request.Headers.TryAddWithoutValidation(name, value))
            {
                request.Content.Headers.Add(name, value);
            }
        }

        using var response = await client.SendAsync(request);
        return response.StatusCode;
    }
}
