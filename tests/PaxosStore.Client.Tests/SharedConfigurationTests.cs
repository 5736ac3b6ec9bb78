using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Embedded;
using PaxosStore.Extensions;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static System.StringComparison;

namespace PaxosStore.Client.Tests;

/// <summary>Instances of one application, which are members or clients by the names of their hosts.</summary>
public sealed class SharedConfigurationTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("instances-").FullName;
    private readonly FakeLoggerProvider _log = FakeLogs.Warnings();

    public void Dispose()
    {
        _log.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("shop-1", "default", "shop-1")]
    [InlineData("SHOP-1", "default", "shop-1")]
    [InlineData("shop-1.shop.svc.cluster.local", "", "shop-1")]
    [InlineData("shop-1", "shop-0", "shop-0")]
    [InlineData("shop-10", "default", null)]
    [InlineData("shop", "default", null)]
    public void The_host_selects_the_member_unless_it_has_a_name(string host, string name, string? expected)
    {
        var options = Shared(host);
        options.Name = name;

        var member = new InstancePlan(options).IsClient ? null : EmbeddedSettings.From(options).Member;

        Assert.Equal(expected, member?.Name);
        Assert.Equal(
            expected is null ? null : $"http://{expected}.test:2379/",
            member?.AdvertiseClientUrls.Single().ToString()
        );
    }

    [Fact]
    public void A_member_named_default_keeps_its_name_on_every_host()
    {
        var options = Shared("shop-1");
        options.Members["default"] = "http://first.test:2380";

        Assert.Equal("default", EmbeddedSettings.From(options).Member.Name);
        Assert.Equal("default", EmbeddedSettings.From(new EmbeddedOptions { HostName = "shop-1" }).Member.Name);
    }

    [Fact]
    public void An_added_member_joins_with_the_members_of_the_others()
    {
        var options = Shared("shop-7");
        options.Name = "extra";
        options.Join = "http://shop-0.test:2380";
        var refusal = Assert.ThrowsAny<Exception>(() => EmbeddedSettings.From(options));
        options.Settings["initial-advertise-peer-urls"] = "http://shop-7.test:2380";

        Assert.Contains("Settings:initial-advertise-peer-urls", refusal.Message, Ordinal);
        Assert.Equal(["extra"], EmbeddedSettings.From(options).Member.InitialCluster.Keys);
    }

    [Theory]
    [InlineData("http://0.0.0.0:2379", "http://{0}.test:2379")]
    [InlineData("http://127.0.0.1:2379,http://0.0.0.0:2479", "http://{0}.test:2479")]
    [InlineData("http://0.0.0.0:2379,https://[::]:2479", "https://{0}.test:2479")]
    public void A_client_calls_the_client_port_on_each_members_host(string listen, string expected)
    {
        var options = Shared("shop-7");
        options.ListenClientUrl = listen;
        var client = new PaxosStoreClientOptions();

        new InstancePlan(options).Complete(client);

        Assert.Equal(
            options.Members.Keys.Select(name => expected.Replace("{0}", name, Ordinal)),
            client.Endpoints.Order()
        );
    }

    [Theory]
    [InlineData("Name=shop0", "Members has no entry for 'shop0'")]
    [InlineData("User=shop", "need a port that clients can reach")]
    [InlineData("ListenClientUrl=http://127.0.0.1:2379", "need a port that clients can reach")]
    [InlineData("Name=a Settings:trusted-ca-file=ca.crt ListenClientUrl=http://0.0.0.0:1", "would admit every caller")]
    [InlineData(
        "Name=a Settings:cert-file=x Settings:key-file=x ListenClientUrl=https://0.0.0.0:1",
        "Settings:cert-file"
    )]
    public async Task An_instance_that_cannot_work_does_not_start(string options, string hint)
    {
        using var host = Build("other", ["Members:a=http://192.0.2.1:2380", .. options.Split(' ')]);

        var error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());

        Assert.Contains(hint, error.Message, Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(_directory));
    }

    [Fact]
    public async Task A_member_whose_host_was_renamed_does_not_become_a_client()
    {
        string[] shared = [$"Members:a={FreeUrl()}", $"ListenClientUrl={FreeUrl()}", $"DataDirectory={At("a")}"];
        using (var member = await StartAsync("a", shared))
        {
            await Store(member).PutAsync("k", "v");
        }

        var error = await Assert.ThrowsAnyAsync<Exception>(() => StartAsync("renamed", shared));

        Assert.Matches(
            "its host 'renamed' is not among the Members .a.. But .* holds the data of a member",
            error.Message
        );
    }

    [Theory]
    [InlineData("a")]
    [InlineData("client")]
    public async Task Without_a_majority_an_instance_is_not_ready_and_its_stop_ends_the_wait(string name)
    {
        using var host = await StartAsync(
            name,
            $"Members:a={FreeUrl()}",
            $"Members:b={FreeUrl()}",
            $"ListenClientUrl={FreeUrl()}"
        );
        var ready = Member(host).Ready;

        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(host)).Status);
        Assert.Empty(
            (await ChecksOf(host).CheckHealthAsync(check => check.Tags.Overlaps(["live", "liveness"]))).Entries
        );
        Assert.False(ready.IsCompleted);
        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();

        await Assert.ThrowsAsync<TaskCanceledException>(() => ready.WaitAsync(Limit));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_client_works_through_the_members_and_reports_the_voter_that_is_missing()
    {
        // On one machine, each member needs a client port of its own.
        var ports = "abc".ToDictionary(name => $"{name}", _ => FreeUrl());
        string[] members = [.. ports.Keys.Select(name => $"Members:{name}={FreeUrl()}")];
        using var client = Build("d", [.. members, $"/PaxosStoreClient:Endpoints={string.Join(',', ports.Values)}"]);
        using var a = await StartMemberAsync("a");
        using var b = await StartMemberAsync("b");
        using var c = await StartMemberAsync("c");
        await Member(client).Ready.WaitAsync(Limit);
        await client.StartAsync();
        await Task.WhenAll(new[] { a, b, c, client }.Select(host => UntilHealthAsync(host, HealthStatus.Healthy)));

        await Store(client).PutAsync("k", "v");
        Assert.Equal("v", await Store(b).GetStringAsync("k"));
        Assert.Equal((true, false), (Member(client).IsClient, Member(a).IsClient));
        Assert.Equal(3, (await Store(client).Members.ListAsync()).Count);
        Assert.False(Directory.Exists(At("d")));

        await c.StopAsync();
        await UntilHealthAsync(client, HealthStatus.Degraded);
        Assert.StartsWith("The store lacks the vote of c.", (await CheckAsync(client)).Description, Ordinal);
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(c)).Status);

        Task<IHost> StartMemberAsync(string name) => StartAsync(name, [.. members, $"ListenClientUrl={ports[name]}"]);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_replica_is_ready_and_a_member_that_waits_for_its_vote_is_not()
    {
        var (first, second, third) = (FreeUrl(), FreeUrl(), FreeUrl());
        using var voter = await StartAsync("a", $"Members:a={first}");
        await Store(voter).Members.AddReplicaAsync(second);
        using var replica = await StartAsync("r", "Name=r", $"ListenPeerUrl={second}", $"Join={first}");
        await UntilHealthAsync(replica, HealthStatus.Healthy);

        var added = await Store(voter).Members.AddAsync(third, isVoting: false);
        using var learner = await StartAsync("l", "Name=l", $"ListenPeerUrl={third}", $"Join={first}");
        await Member(learner).Ready.WaitAsync(Limit);
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(learner)).Status);

        await UntilAsync(async () =>
            await Record.ExceptionAsync(() => Store(voter).Members.PromoteAsync(added.Id)) is null
        );
        await UntilHealthAsync(learner, HealthStatus.Healthy);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_signs_in_over_TLS(bool hasCertificate)
    {
        using var authority = new TestAuthority("CA");
        authority.Issue("member").Write(_directory, "member");
        authority.Issue("app").Write(_directory, "app");
        await File.WriteAllTextAsync(At("ca.crt"), authority.Pem);
        var url = $"https://127.0.0.1:{FreePorts.One()}";
        string[] credentials = hasCertificate
            ?
            [
                $"Settings:trusted-ca-file={At("ca.crt")}",
                "Settings:client-cert-auth=true",
                $"/PaxosStoreClient:CertificateFile={At("app.crt")}",
                $"/PaxosStoreClient:KeyFile={At("app.key")}",
            ]
            : ["/PaxosStoreClient:Password=secret"];
        string[] shared =
        [
            $"Members:a={FreeUrl()}",
            $"ListenClientUrl={url}",
            "User=app",
            $"Settings:cert-file={At("member.crt")}",
            $"Settings:key-file={At("member.key")}",
            $"/PaxosStoreClient:CaFile={At("ca.crt")}",
            .. credentials,
        ];
        using var member = await StartAsync("a", shared);
        await Store(member).EnableUsersAsync();
        using var client = await StartAsync("b", shared);
        using var stranger = new PaxosStoreClient($"Endpoints={url};CaFile={At("ca.crt")};FailFast=true");

        await Store(client).PutAsync("app/k", "v");

        Assert.Equal("v", await Store(member).GetStringAsync("app/k"));
        await UntilHealthAsync(client, HealthStatus.Healthy);
        await FailsAsync(StoreError.PermissionDenied, Store(client).PutAsync("other", "v"));
        var refusal = await Assert.ThrowsAsync<PaxosStoreException>(() => stranger.GetAsync("app/k"));
        Assert.Equal(hasCertificate ? StoreError.Unavailable : StoreError.Unauthenticated, refusal.Error);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_generates_the_certificate_of_its_client_port()
    {
        var url = $"https://127.0.0.1:{FreePorts.One()}";
        using var member = await StartAsync("a", $"ListenClientUrl={url}", "Settings:auto-tls=true");
        var certificate = Directory.GetFiles(At("a/fixtures/client"), "cert*").Single();
        using var client = new PaxosStoreClient($"Endpoints={url};CaFile={certificate}");

        await client.PutAsync("k", "v");

        Assert.Equal("v", await Store(member).GetStringAsync("k"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_mapped_routes_of_a_client_serve_nothing()
    {
        string[] shared = [$"Members:a={FreeUrl()}", $"ListenClientUrl={FreeUrl()}"];
        using var member = await StartAsync("a", shared);
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        var url = FreeUrl();
        builder.WebHost.UseKestrelCore().UseUrls(url);
        builder.Services.AddRouting();
        Configure(builder, "b", shared);
        await using var app = builder.Build();
        app.MapPaxosStore("/shop", keyPrefix: "prices/").AllowAnonymous();
        await app.StartAsync();
        using var http = new HttpClient();
        using var value = new StringContent("1");

        using var reply = await http.PutAsync(new Uri($"{url}/shop/kv/prices/tea"), value);

        Assert.Equal(HttpStatusCode.ServiceUnavailable, reply.StatusCode);
        Assert.Contains("This instance is a client", await reply.Content.ReadAsStringAsync(), Ordinal);
        Assert.Contains(_log.Lines(), line => line.Contains("can't serve MapPaxosStore(\"/shop\")", Ordinal));
        Assert.Null(await Store(app).GetAsync("prices/tea"));
    }

    private static EmbeddedOptions Shared(string host) =>
        new()
        {
            HostName = host,
            Members = { ["shop-0"] = "http://shop-0.test:2380", ["shop-1"] = "http://shop-1.test:2380" },
            ListenPeerUrl = "http://0.0.0.0:2380",
            ListenClientUrl = "http://0.0.0.0:2379",
        };

    private static PaxosStoreClient Store(IHost host) => host.Services.GetRequiredService<PaxosStoreClient>();

    private static EmbeddedMember Member(IHost host) => host.Services.GetRequiredService<EmbeddedMember>();

    private static HealthCheckService ChecksOf(IHost host) => host.Services.GetRequiredService<HealthCheckService>();

    /// <summary>Selects the check as the readiness probe of Akka.NET's template does.</summary>
    private static async Task<HealthReportEntry> CheckAsync(IHost host) =>
        (await ChecksOf(host).CheckHealthAsync(check => check.Tags.Contains("readiness"))).Entries.Single().Value;

    private static Task UntilHealthAsync(IHost host, HealthStatus status) =>
        UntilAsync(async () => (await CheckAsync(host)).Status == status);

    private string At(string name) => Path.Combine(_directory, name);

    private async Task<IHost> StartAsync(string hostName, params string[] options)
    {
        var host = Build(hostName, options);
        await host.StartAsync();
        return host;
    }

    private IHost Build(string hostName, string[] options)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        Configure(builder, hostName, options);
        return builder.Build();
    }

    /// <summary>An option that begins with a slash lies outside the section <c>PaxosStore</c>.</summary>
    private void Configure(IHostApplicationBuilder builder, string hostName, string[] options)
    {
        string[] all = [$"DataDirectory={At(hostName)}", .. options];
        builder.Configuration.AddCommandLine([
            .. all.Select(option => option[0] == '/' ? option[1..] : $"PaxosStore:{option}"),
        ]);
        builder.Logging.AddProvider(_log);
        builder.Services.AddPaxosStore(member => member.HostName = hostName);

        // An application may have this check too, under its default name.
        builder.Services.AddHealthChecks().AddPaxosStore();
    }
}
