using Etcdserverpb;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing.Users;

namespace PaxosStore.Api.Tests.Http;

/// <summary>Who may use the HTTP facade. <c>CertificateTests</c> covers client certificates.</summary>
public class AccessTests : FacadeTest
{
    private static readonly (string Method, string Target, string[] Allowed)[] Requests =
    [
        ("GET", "/kv/k/1", ["reader", "both"]),
        ("GET", "/kv?prefix=k/", ["reader", "both"]),
        ("GET", "/watch?prefix=k/", ["reader", "both"]),
        ("PUT", "/kv/k/2", ["writer", "both"]),
        ("DELETE", "/kv/k/2", ["writer", "both"]),
        ("GET", "/kv/x", []),
        ("GET", "/kv/missing", []),
        ("GET", "/kv?prefix=k", []),
        ("GET", "/kv?prefix=&from=k/", []),
        ("GET", "/watch", []),
        ("PUT", "/kv/k/../x", ["writer", "both"]),
        ("DELETE", "/kv/x", []),
        ("POST", "/renew/k/1", ["both"]),
        ("POST", "/renew/x", []),
        ("PUT", "/kv/k/3?ttl=60", ["writer", "both"]),
        ("PUT", "/kv/x?ttl=60", []),
    ];

    [Theory]
    [InlineData("nothing")]
    [InlineData("reader")]
    [InlineData("writer")]
    [InlineData("both")]
    public async Task A_user_has_the_permissions_of_its_roles(string user)
    {
        await AuthTestUsers.CreateAsync(Api.Client);
        foreach (var (method, target, allowed) in Requests)
        {
            if (allowed.Contains(user))
            {
                using var reply = await SendAsync(method, target, method == "PUT" ? [1] : null, Basic(user));
                Assert.InRange(reply.Status, 200, 204);
            }
            else
            {
                var denial = await AssertRefusedAsync(403, method, target, Basic(user));
                Assert.Contains($"user \\\"{user}\\\" may not", denial.Text, StringComparison.Ordinal);
            }
        }

        Assert.Equal("v", (await GetAsync("/kv/x", Basic("root"))).Text);
    }

    [Fact]
    public async Task A_condition_needs_the_permission_to_read()
    {
        await AuthTestUsers.CreateAsync(Api.Client);

        await AssertRefusedAsync(403, "PUT", "/kv/k/new", Basic("writer"), ("If-None-Match", "*"));
    }

    [Theory]
    [InlineData("both", "k/1", "k/2", null)]
    [InlineData("both", "x", "k/2", "x")]
    [InlineData("both", "k/1", "y", "y")]
    [InlineData("writer", "k/1", "k/2", "k/1")]
    [InlineData("reader", "k/1", "k/2", "k/0")]
    public async Task A_transaction_needs_the_permissions_for_all_its_keys(
        string user,
        string read,
        string written,
        string? denied
    )
    {
        await AuthTestUsers.CreateAsync(Api.Client);
        var before = Api.Store.View.Revision;
        var txn = $$"""
            {'if':[{'key':'{{read}}','exists':true}],
             'then':[{'type':'delete','key':'k/0'},{'type':'put','key':'{{written}}','value':''}]}
            """;

        Assert.Equal(401, (await TxnAsync(txn)).Status);
        var reply = await TxnAsync(txn, Basic(user));

        Assert.Equal(denied is null ? (204, before + 1) : (403, before), (reply.Status, Api.Store.View.Revision));
        Assert.Contains(denied is null ? "" : $"may not txn \\\"{denied}\\\"", reply.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("Basic cm9vdDp3cm9uZw==")]
    [InlineData("Basic ???")]
    [InlineData("Bearer ABCDEFGHIJKLMNOP.1")]
    public async Task A_caller_without_valid_credentials_gets_nothing(string? authorization)
    {
        await AuthTestUsers.CreateAsync(Api.Client);
        foreach (var (method, target, _) in Requests)
        {
            (string, string)[] headers = authorization is null ? [] : [("Authorization", authorization)];
            var reply = await AssertRefusedAsync(401, method, target, headers);
            Assert.StartsWith("Basic ", reply.Header("WWW-Authenticate"), StringComparison.Ordinal);
            Assert.Null(reply.Header("PaxosStore-Revision"));
        }
    }

    [Fact]
    public async Task A_token_of_the_etcd_API_signs_in_and_names_the_author()
    {
        await AuthTestUsers.CreateAsync(Api.Client);
        var signIn = await Api.Client.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "both", Password = "both" }
        );
        var authors = new List<Author?>();
        Api.Store.BeforeCommand = command => authors.Add(command.Caller?.Sign(command.Origin!));

        Assert.Equal(204, (await PutAsync("/kv/k/1", "v", ("Authorization", $"Bearer {signIn.Token}"))).Status);

        Assert.Contains(new Author(ChangeSource.Http, "both", "127.0.0.1"), authors);
    }

    [Theory]
    [InlineData(403, "Origin", "http://other.example")]
    [InlineData(403, "Origin", "null")]
    [InlineData(421, "Host", "rebound.example")]
    public async Task A_page_of_another_site_is_refused(int status, string header, string value)
    {
        await PutAsync("/kv/k/2", "v");
        foreach (var (method, target, _) in Requests)
        {
            await AssertRefusedAsync(status, method, target, (header, value), ("Sec-Fetch-Site", "cross-site"));
        }
    }

    /// <summary>
    /// A client of the Consul API could otherwise read any key from the output of its own health check.
    /// </summary>
    [Fact]
    public async Task A_health_check_reads_no_key()
    {
        await PutAsync("/kv/k/1", "secret");
        foreach (var (method, target, _) in Requests)
        {
            await AssertRefusedAsync(403, method, target, (BrowserPolicy.ProbeHeader, "n1"));
        }
    }

    [Fact]
    public async Task A_value_is_never_served_as_a_page()
    {
        await PutAsync("/kv/page.html", "<script>alert(1)</script>", ("Content-Type", "text/html"));

        var reply = await GetAsync("/kv/page.html", ("Accept", "text/html"), ("Sec-Fetch-Site", "none"));

        Assert.Equal("application/octet-stream", reply.Header("Content-Type"));
        Assert.Equal("nosniff", reply.Header("X-Content-Type-Options"));
        Assert.Equal("default-src 'none'; sandbox", reply.Header("Content-Security-Policy"));
        Assert.Equal("same-origin", reply.Header("Cross-Origin-Resource-Policy"));
        Assert.Equal("no-store", reply.Header("Cache-Control"));
    }
}
