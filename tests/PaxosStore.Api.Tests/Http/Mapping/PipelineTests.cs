using System.IO.Compression;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.HttpLogging;
using Microsoft.AspNetCore.HttpOverrides;
using Microsoft.AspNetCore.Rewrite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Http.Mapping;

/// <summary>Behind any middleware, a caller gets the right result or an error that names the cause.</summary>
public sealed class PipelineTests : MappingTest
{
    private const string Consumed = "has consumed the body";

    private static readonly (string, string) Chunked = ("Transfer-Encoding", "chunked");
    private static readonly (string, string) Gzip = ("Content-Encoding", "gzip");

    /// <summary>The middleware of ASP.NET Core, and then what applications often write themselves.</summary>
    private static readonly Dictionary<string, Action<IApplicationBuilder>> Middleware = new()
    {
        ["antiforgery"] = app => app.UseAntiforgery(),
        ["authentication"] = app => app.UseAuthentication().UseAuthorization(),
        ["certificate-forwarding"] = app => app.UseCertificateForwarding(),
        ["compression"] = app => app.UseResponseCompression(),
        ["cookie-policy"] = app => app.UseCookiePolicy(),
        ["cors"] = app => app.UseCors(),
        ["decompression"] = app => app.UseRequestDecompression(),
        ["developer-page"] = app => app.UseDeveloperExceptionPage(),
        ["exception-handler"] = app => app.UseExceptionHandler("/error"),
        ["file-server"] = app => app.UseFileServer(),
        ["forwarded-headers"] = app => app.UseForwardedHeaders(new() { ForwardedHeaders = ForwardedHeaders.All }),
        ["host-filtering"] = app => app.UseHostFiltering(),
        ["https"] = app => app.UseHsts().UseHttpsRedirection(),
        ["localization"] = app => app.UseRequestLocalization(),
        ["logging"] = app => app.UseHttpLogging(),
        ["method-override"] = app => app.UseHttpMethodOverride(),
        ["method-in-form"] = app => app.UseHttpMethodOverride(new() { FormFieldName = "_method" }),
        ["output-cache"] = app => app.UseOutputCache(),
        ["path-base"] = app => app.UsePathBase("/shop"),
        ["rate-limiter"] = app => app.UseRateLimiter(),
        ["response-cache"] = app => app.UseResponseCaching(),
        ["rewriter"] = app => app.UseRewriter(Rewrites),
        ["session"] = app => app.UseSession(),
        ["status-pages"] = app => app.UseStatusCodePagesWithReExecute("/error"),
        ["timeouts"] = app => app.UseRequestTimeouts(),
        ["web-sockets"] = app => app.UseWebSockets(),
        ["routing"] = app => app.UseRouting(),
        ["form"] = Before(request => request.HasFormContentType ? request.ReadFormAsync() : Task.CompletedTask),
        ["buffer"] = Before(request =>
        {
            request.EnableBuffering();
            return request.Body.CopyToAsync(Stream.Null);
        }),
        ["peek"] = Before(async request =>
            request.BodyReader.AdvanceTo((await request.BodyReader.ReadAsync()).Buffer.Start)
        ),
    };

    private static readonly Dictionary<string, Action<IApplicationBuilder>> Harmful = new()
    {
        ["drain"] = Before(request => request.Body.CopyToAsync(Stream.Null)),
        ["first-byte"] = Before(request => request.Body.ReadAsync(new byte[1]).AsTask()),
        ["hold-reply"] = app =>
            app.Use(
                async (http, next) =>
                {
                    var real = http.Response.Body;
                    using var copy = new MemoryStream();
                    http.Response.Body = copy;
                    await next(http);
                    http.Response.Body = real;
                    copy.Position = 0;
                    await copy.CopyToAsync(real);
                }
            ),
    };

    public static TheoryData<string> Names { get; } = [.. Middleware.Keys];

    private static RewriteOptions Rewrites =>
        new RewriteOptions()
            .AddRewrite("^blue/kv/(.*)", "store/kv/blue/$1", skipRemainingRules: true)
            .AddRewrite("^by-query/(.*)", "store/kv?key=$1", skipRemainingRules: true)
            .AddRewrite("^api/v1/(.*)", "store/$1", skipRemainingRules: true);

    [Theory]
    [MemberData(nameof(Names))]
    [InlineData("logging status-pages compression decompression buffer form response-cache output-cache timeouts")]
    [InlineData("path-base routing", "/shop/store")]
    [InlineData("rewriter routing", "/api/v1")]
    [InlineData("routing", "/tenants/kv/store")]
    [InlineData("routing", "/tenants/a%20b/store")]
    public async Task Put_get_transaction_and_watch_work_behind(string middleware, string path = "/store")
    {
        await using var web = await StartAsync(middleware);

        await AssertWorksAsync(web, path);
    }

    [Theory]
    [InlineData("form routing")]
    [InlineData("form buffer routing")]
    [InlineData("drain")]
    [InlineData("drain buffer")]
    [InlineData("first-byte")]
    public async Task A_body_that_a_middleware_has_consumed_is_refused(string middleware)
    {
        await using var web = await StartAsync(middleware);
        var txn = Txn("{'then':[{'type':'delete','key':'k'}]}");

        AssertProblem(400, Consumed, await web.SendAsync("PUT", "/store/kv/k", "blue"));
        AssertProblem(400, Consumed, await web.SendAsync("PUT", "/store/kv/k", "blue", Chunked));
        AssertProblem(400, Consumed, await web.SendAsync("POST", "/store/txn", txn));
        Assert.Equal(1, Api.Store.View.Revision);
        Assert.Equal(204, (await web.SendAsync("PUT", "/store/kv/k", "")).Status);
    }

    [Theory]
    [InlineData("decompression")]
    [InlineData("decompression buffer")]
    [InlineData("decompression form")]
    public async Task A_compressed_body_is_stored_as_its_content(string middleware)
    {
        await using var web = await StartAsync(middleware);
        using var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionMode.Compress, leaveOpen: true))
        {
            gzip.Write("blue"u8);
        }

        await web.SendBytesAsync("PUT", "/store/kv/a", packed.ToArray(), Gzip);
        await web.SendBytesAsync("PUT", "/store/kv/b", packed.ToArray(), Gzip, Chunked);

        Assert.Equal(("blue", "blue"), (await StoredAsync("a"), await StoredAsync("b")));
    }

    [Theory]
    [InlineData("gzip")]
    [InlineData("br")]
    public async Task A_damaged_compressed_body_is_refused(string coding)
    {
        await using var web = await StartAsync("decompression");

        var reply = await web.SendBytesAsync(
            "PUT",
            "/store/kv/a",
            [.. Enumerable.Repeat((byte)0xFF, 20)],
            ("Content-Encoding", coding)
        );

        AssertProblem(400, "failed to read the body", reply);
    }

    [Fact]
    public async Task Compression_holds_back_no_event()
    {
        await using var web = await StartAsync("compression");
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            AutomaticDecompression = System.Net.DecompressionMethods.GZip,
        };
        using var client = new HttpClient(handler);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var root = new Uri($"http://127.0.0.1:{web.Port}/store/");
        using var events = new StreamReader(await client.GetStreamAsync(new Uri(root, "watch?key=k"), limit.Token));

        await Api.Client.PutAsync("k", "blue");

        while (!(await events.ReadLineAsync(limit.Token))!.Contains("blue", StringComparison.Ordinal)) { }

        Assert.Equal("blue", await client.GetStringAsync(new Uri(root, "kv/k"), limit.Token));
        Assert.Equal(
            "gzip",
            (await web.GetAsync("/store/kv/k", ("Accept-Encoding", "gzip"))).Header("Content-Encoding")
        );
    }

    [Theory]
    [InlineData("/blue/kv/a%20b", "blue/a b")]
    [InlineData("/blue/kv/blue/x", "blue/blue/x")]
    [InlineData("/by-query/a", "a")]
    [InlineData("/blue/kv/a/../b", null)]
    [InlineData("/blue/kv/%252F", null)]
    public async Task A_rewritten_URL_names_the_key_that_the_application_has_chosen(string target, string? key)
    {
        await using var web = await StartAsync("rewriter routing");

        var reply = await web.SendAsync("PUT", target, "v");

        if (key is null)
        {
            AssertProblem(400, "has rewritten this path", reply);
        }
        else
        {
            Assert.Equal("v", await StoredAsync(key));
        }
    }

    [Fact]
    public async Task A_cache_that_runs_before_routing_is_named()
    {
        await using var web = await StartAsync("output-cache routing");

        AssertProblem(500, "UseOutputCache after UseRouting", await web.GetAsync("/store/kv/k"));
        AssertProblem(500, "UseOutputCache after UseRouting", await web.GetAsync("/store/watch"));
    }

    [Fact]
    public async Task A_middleware_that_holds_back_replies_serves_keys_and_is_named_by_a_watch()
    {
        await using var web = await StartAsync("hold-reply");

        Assert.Equal(204, (await web.SendAsync("PUT", "/store/kv/k", "v")).Status);
        Assert.Equal("v", (await web.GetAsync("/store/kv/k")).Text);
        AssertProblem(500, "holds back each reply", await web.GetAsync("/store/watch"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_timeout_says_whether_the_request_may_have_had_an_effect_and_spares_a_watch()
    {
        await using var web = await StartAsync("timeouts", TimeSpan.FromSeconds(2));

        // The first request compiles the code, which may take that long.
        (await web.GetAsync("/store/watch")).Dispose();
        using var watch = await web.GetAsync("/store/watch");
        Api.Store.Stall = new TaskCompletionSource();
        var replies = await Task.WhenAll(web.SendAsync("PUT", "/store/kv/k", "v"), web.GetAsync("/store/kv/k"));
        Api.Store.Stall.SetResult();
        await Api.Client.PutAsync("k");

        AssertProblem(504, "request timeout", replies[0]);
        Assert.Equal("unknown", replies[0].Json.GetProperty("outcome").GetString());
        AssertProblem(503, "request timeout", replies[1]);
        Assert.Equal("message", (await NextEventAsync(watch)).EventType);
    }

    [Fact]
    public async Task A_stopping_application_sends_its_watchers_away()
    {
        await using var web = await StartAsync("routing");
        using var watch = await web.GetAsync("/store/watch");

        await web.App.StopAsync();

        Assert.Equal("Stopped", (await NextEventAsync(watch)).Data.GetProperty("code").GetString());
    }

    [Fact]
    public async Task A_stopped_member_is_unavailable()
    {
        await using var web = await StartAsync("routing");

        await Api.StopAsync();

        AssertProblem(503, "has stopped", await web.SendAsync("PUT", "/store/kv/k", "v"));
    }

    private static Action<IApplicationBuilder> Before(Func<HttpRequest, Task> step) =>
        app =>
            app.Use(
                async (http, next) =>
                {
                    await step(http.Request);
                    await next(http);
                }
            );

    /// <summary>Starts an application with the named middleware. Routing comes first, unless it is named.</summary>
    private async Task<WebHost> StartAsync(string middleware, TimeSpan? timeout = null)
    {
        var web = new WebHost(Api, services =>
        {
            WebHost.AddSignIn(services);
            services
                .AddAntiforgery()
                .AddCertificateForwarding(_ => { })
                .AddCors(cors => cors.AddDefaultPolicy(policy => policy.AllowAnyOrigin()))
                .AddDistributedMemoryCache()
                .AddHostFiltering(filter => filter.AllowedHosts = ["127.0.0.1"])
                .AddHttpLogging(logging => logging.LoggingFields = HttpLoggingFields.All)
                .AddLogging(logging => logging.AddFilter("Microsoft.AspNetCore.HttpLogging", LogLevel.Information))
                .AddOutputCache(cache => cache.AddBasePolicy(policy => policy.Expire(TimeSpan.FromHours(1))))
                .AddRateLimiter(_ => { })
                .AddRequestDecompression()
                .AddRequestTimeouts(limits =>
                    limits.DefaultPolicy = new() { Timeout = timeout ?? TimeSpan.FromMinutes(1) }
                )
                .AddResponseCaching()
                .AddResponseCompression(compression => compression.MimeTypes = ["*/*"])
                .AddSession();
        });
        foreach (var name in middleware.Split(' '))
        {
            (Middleware.GetValueOrDefault(name) ?? Harmful[name])(web.App);
        }

        web.Map("/store", keyPrefix: "").AllowAnonymous();
        web.Map("/store", keyPrefix: "k/", group: web.App.MapGroup("/tenants/{tenant}")).AllowAnonymous();
        await web.StartAsync();
        return web;
    }
}
