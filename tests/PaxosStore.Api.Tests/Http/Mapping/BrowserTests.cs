using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Tests.Http.Mapping;

/// <summary>Which web pages may call mapped routes.</summary>
public sealed class BrowserTests : MappingTest
{
    private const string Shop = "https://shop.example";

    [Theory]
    [InlineData("/default", Shop, false, "Add RequireCors")]
    [InlineData("/named", Shop, false, null)]
    [InlineData("/named", "https://other.example", false, "Add its origin")]
    [InlineData("/named", Shop, true, "AllowCredentials")]
    [InlineData("/cookies", Shop, true, null)]
    [InlineData("/reading", Shop, false, "the method POST")]
    public async Task Another_site_needs_a_CORS_policy_on_the_routes(
        string path,
        string origin,
        bool hasCookie,
        string? advice
    )
    {
        await using var web = new WebHost(Api, services => services.AddCors(cors =>
            {
                cors.AddDefaultPolicy(policy => policy.AllowAnyOrigin().AllowAnyMethod());
                cors.AddPolicy("shop", policy => policy.WithOrigins(Shop).AllowAnyMethod());
            }));
        web.App.UseCors();
        var all = web.App.MapGroup("").AllowAnonymous();
        Map("/default");
        Map("/named").RequireCors("shop");
        Map("/cookies").RequireCors(policy => policy.WithOrigins(Shop).AllowAnyMethod().AllowCredentials());
        Map("/reading").RequireCors(policy => policy.WithOrigins(Shop).WithMethods("GET"));
        await web.StartAsync();
        (string, string)[] page = [("Origin", origin), ("Sec-Fetch-Site", "cross-site")];
        var txn = Txn("{'then':[{'type':'put','key':'k/1','value':'v'}]}");

        var reply = await web.SendAsync("POST", $"{path}/txn", txn, hasCookie ? [.. page, ("Cookie", "a=b")] : page);

        Assert.Equal(advice is null ? "v" : null, await StoredAsync("k/1"));
        if (advice is not null)
        {
            AssertProblem(403, advice, reply);
            return;
        }

        Assert.Equal(Shop, reply.Header("Access-Control-Allow-Origin"));
        Assert.Contains("etag", reply.Header("Access-Control-Expose-Headers"), StringComparison.Ordinal);
        var preflight = await web.SendAsync(
            "OPTIONS",
            $"{path}/kv/k/1",
            body: null,
            [.. page, ("Access-Control-Request-Method", "PUT")]
        );
        Assert.Equal((204, "PUT"), (preflight.Status, preflight.Header("Access-Control-Allow-Methods")));

        IEndpointConventionBuilder Map(string at) => web.Map(at, keyPrefix: "k/", group: all);
    }

    [Theory]
    [InlineData(204, "www.shop.example", "http://www.shop.example", null)]
    [InlineData(421, "rebound.example", "http://rebound.example", null)]
    [InlineData(204, "backend", Shop, "same-origin")]
    [InlineData(403, "127.0.0.1", Shop, "same-site")]
    public async Task An_own_page_needs_an_allowed_host_or_the_word_of_its_browser(
        int status,
        string host,
        string origin,
        string? site
    )
    {
        await using var web = new WebHost(Api, services =>
            services.AddHostFiltering(filter => filter.AllowedHosts = ["*", "*.shop.example"])
        );
        web.Map("", keyPrefix: "k/").AllowAnonymous();
        await web.StartAsync();
        (string, string)[] page = [("Host", host), ("Origin", origin)];

        var reply = await web.SendAsync(
            "PUT",
            "/kv/k/1",
            "v",
            site is null ? page : [.. page, ("Sec-Fetch-Site", site)]
        );

        Assert.Equal(status, reply.Status);
    }
}
