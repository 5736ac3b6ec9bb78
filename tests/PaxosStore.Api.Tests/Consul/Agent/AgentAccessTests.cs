using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

public sealed class AgentAccessTests : AgentTestBase
{
    private ConsulClient Root => Server.WithToken(RealConsul.ManagementToken);

    [Fact]
    public async Task Naming_a_node_needs_its_token_and_gives_the_client_no_rights()
    {
        await EnableAclsAsync();
        var web = await CreateTokenAsync("service", "web");
        var agent = await StartAgentAsync(RealConsul.ManagementToken);
        var forger = Server
            .WithToken(web)
            .WithHeader(AgentProtocol.NodeHeader, "app")
            .WithHeader(AgentProtocol.AddressHeader, "127.0.1.1");

        foreach (var token in new[] { "", "wrong", web, await CreateTokenAsync("node", "other") })
        {
            await forger
                .WithHeader(AgentProtocol.TokenHeader, token)
                .FailsAsync(Register + """{"Name":"web"}""", 403, "--token-file");
        }

        await agent.WithToken(web).OkAsync(Register + """{"Name":"web"}""");
        string[] denied =
        [
            Register + """{"Name":"db"}""",
            "PUT kv/a 1",
            "PUT session/create",
            "PUT agent/reload",
            "PUT agent/leave",
            "PUT agent/maintenance?enable=true",
            "PUT internal/agent/sync {}",
            """PUT internal/agent/register {"Service":{"Service":"db"},"Checks":[],"ReplacesChecks":false}""",
        ];
        foreach (var request in denied)
        {
            await agent.FailsAsync(request, 403, "Permission denied");
            await agent.WithToken(web).FailsAsync(request, 403, "Permission denied");
        }

        await agent
            .WithToken(web)
            .FailsAsync(
                Register + """{"Name":"web","Check":{"CheckID":"SERFHEALTH","TTL":"1h"}}""",
                400,
                "belongs to the agent"
            );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Without_servers_a_token_has_its_last_known_rights_and_any_other_is_refused()
    {
        await EnableAclsAsync();
        var (web, db, stranger) = (
            await CreateTokenAsync("service", "web"),
            await CreateTokenAsync("service", "db"),
            await CreateTokenAsync("service", "w")
        );
        using var link = new FaultyLink(Host.Address);
        var agent = await StartAgentAsync(RealConsul.ManagementToken, [link.Url]);
        await agent.WithToken(web).OkAsync(Register + """{"Name":"web","Check":{"TTL":"1h"}}""");
        await agent.WithToken(db).OkAsync(Register + """{"Name":"db"}""");

        // The holder of the revoked token does not call again before the outage.
        await DeleteTokenAsync(db);
        await SyncAsync();
        link.IsCut = true;
        await StopAgentAsync();
        agent = await StartAgentAsync(RealConsul.ManagementToken, [link.Url], waits: false);

        await Task.WhenAll(
            agent.WithToken(db).FailsAsync("GET agent/services", 403, "does not know"),
            agent.WithToken(stranger).FailsAsync("GET agent/services", 403, "does not know"),
            agent.WithHeader("Authorization", "Basic YTpi").FailsAsync("GET agent/services", 403, "does not know")
        );
        Assert.Equal("{}", (await agent.OkAsync("GET agent/services")).Body);
        Assert.Equal("{}", (await agent.OkAsync("GET agent/checks")).Body);
        await agent.FailsAsync("PUT agent/check/pass/service:web", 403, "service:write");
        var known = agent.WithToken(web);
        await known.OkAsync("PUT agent/check/pass/service:web");
        await known.OkAsync("GET agent/health/service/name/web");
        Assert.Equal("web", Assert.Single((await known.OkAsync("GET agent/services")).Json.AsObject()).Key);
        await known.FailsAsync("GET agent/service/db", 403, "service:read");
        await known.FailsAsync("PUT agent/service/deregister/db", 403, "service:write");
        await known.FailsAsync(Register + """{"Name":"web","ID":"db"}""", 403, "service:write");
        await known.FailsAsync(Register + """{"Name":"web2"}""", 403, "service:write");
        await known.FailsAsync("PUT agent/maintenance?enable=true", 403, "node:write");

        await DeleteTokenAsync(web);
        link.IsCut = false;
        await SyncAsync();
        await known.FailsAsync("GET agent/services", 403, "");
        await StopAgentAsync();
        Assert.DoesNotContain(
            web,
            await File.ReadAllTextAsync(Path.Combine(Data, "rights.json")),
            StringComparison.Ordinal
        );
        foreach (var file in Directory.GetFiles(Data))
        {
            Assert.True(
                OperatingSystem.IsWindows()
                    || File.GetUnixFileMode(file) == (UnixFileMode.UserRead | UnixFileMode.UserWrite),
                file
            );
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_repair_has_the_rights_of_the_registering_token_and_never_those_of_the_agent()
    {
        await EnableAclsAsync();
        var (web, db) = (await CreateTokenAsync("service", "web"), await CreateTokenAsync("service", "db"));
        await Root.OkAsync(
            """PUT catalog/register {"Node":"app","Address":"127.0.1.1","Service":{"Service":"adopted"}}"""
        );
        var agent = await StartAgentAsync(RealConsul.ManagementToken);
        await agent.WithToken(db).OkAsync(Register + """{"Name":"db"}""");
        await agent.WithToken(web).OkAsync(Register + """{"Name":"web"}""");
        await StopAgentAsync();
        await DeleteTokenAsync(db);
        await Root.OkAsync("PUT agent/force-leave/app");

        agent = await StartAgentAsync(RealConsul.ManagementToken);

        Assert.Equal("web", Assert.Single(new CatalogView(Host.Store.View).ServicesOf("app")).Record.Id);
        var kept = await agent.WithToken(RealConsul.ManagementToken).OkAsync("GET agent/services");
        Assert.Equal(["adopted", "db", "web"], kept.Json.AsObject().Select(service => service.Key));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Suite", "Long")]
    public async Task An_agent_whose_syncs_are_refused_grants_no_old_rights_in_an_outage(bool wasOpen)
    {
        var token = "";
        if (!wasOpen)
        {
            await EnableAclsAsync();
            token = await CreateTokenAsync("node", "app");
        }

        using var link = new FaultyLink(Host.Address);
        var caller = (await StartAgentAsync(token, [link.Url])).WithToken(token);
        await caller.OkAsync("GET agent/services");

        await (wasOpen ? EnableAclsAsync() : DeleteTokenAsync(token));
        await Poll.UntilAsync("a sync is refused", async () =>
            await Get<SyncLoop>().RequestAsync() is { } failure
            && failure.Contains("--token-file", StringComparison.Ordinal)
        );
        link.IsCut = true;

        await caller.FailsAsync("PUT agent/maintenance?enable=true", 403, "does not know");
    }

    [Fact]
    public async Task Spaces_around_a_token_take_no_place_among_the_known_rights()
    {
        await EnableAclsAsync();
        var agent = await StartAgentAsync(RealConsul.ManagementToken);

        foreach (var token in new[] { "", "%20", "%20%20", "anonymous", "%20anonymous%20" })
        {
            await agent.OkAsync("GET agent/services?token=" + token);
        }

        Assert.Equal(["", AclToken.DigestOf("")], Get<KnownRights>().GetVersions().Keys.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_sync_brings_only_the_rights_that_have_changed_and_a_bounded_part_of_those()
    {
        await EnableAclsAsync();
        var id = (await Root.OkAsync("PUT acl/policy " + Policy("write"))).Json["ID"];
        var agent = await StartAgentAsync(RealConsul.ManagementToken);
        var tokens = new List<string>();
        while (tokens.Count < 20)
        {
            tokens.Add($"{(await Root.OkAsync("""PUT acl/token {"Policies":[{"Name":"wide"}]}""")).Json["SecretID"]}");
            await agent.WithToken(tokens[^1]).OkAsync("GET agent/services");
        }

        var known = Get<KnownRights>().GetVersions();
        await CreateTokenAsync("service", "unrelated");
        Assert.Null(await Get<SyncLoop>().RequestAsync());
        Assert.Equal(known, Get<KnownRights>().GetVersions());

        await Root.OkAsync($"PUT acl/policy/{id} " + Policy("read"));
        Assert.Null(await Get<SyncLoop>().RequestAsync());
        var kept = Get<KnownRights>().GetVersions().IntersectBy(tokens.Select(AclToken.DigestOf), token => token.Key);
        Assert.InRange(kept.Count(), 1, 5);
        Assert.Empty(kept.Intersect(known));

        static string Policy(string access)
        {
            var rules = Enumerable.Range(0, 1_000).Select(i => $$"""service "s{{i}}" { policy = "{{access}}" }""");
            return JsonSerializer.Serialize(new { Name = "wide", Rules = string.Join('\n', rules) });
        }
    }

    [Fact]
    public async Task An_outdated_instance_leaves_the_catalog_if_its_repair_is_denied()
    {
        await EnableAclsAsync();
        var web = await CreateTokenAsync("service", "web");
        var agent = await StartAgentAsync(await CreateTokenAsync("node", "app"));
        await agent.WithToken(web).OkAsync(Register + """{"Name":"web","Port":81}""");
        await DeleteTokenAsync(web);

        await Root.OkAsync(
            """PUT catalog/register {"Node":"app","SkipNodeUpdate":true,"Service":{"Service":"web","Port":80}}"""
        );

        await Poll.UntilAsync("the instance is gone", () => !new CatalogView(Host.Store.View).ServicesOf("app").Any());
    }

    [Theory]
    [InlineData("node", "app", "maintenance", "_node_maintenance")]
    [InlineData("service", "web", "service/maintenance/web", "_service_maintenance:web")]
    public async Task A_maintenance_outlasts_its_token(string resource, string name, string path, string check)
    {
        await EnableAclsAsync();
        var admin = await CreateTokenAsync(resource, name);
        var agent = await StartAgentAsync(RealConsul.ManagementToken);
        await agent.WithToken(RealConsul.ManagementToken).OkAsync(Register + """{"Name":"web"}""");
        await agent.WithToken(admin).OkAsync($"PUT agent/{path}?enable=true");
        await DeleteTokenAsync(admin);

        await Root.OkAsync($$"""PUT catalog/deregister {"Node":"app","CheckID":"{{check}}"}""");
        await UntilAsync(Root, "health/service/web", check);
        await Root.OkAsync("""PUT catalog/deregister {"Node":"app","ServiceID":"web"}""");
        await UntilAsync(Root, "health/service/web", check);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task An_agent_with_only_its_nodes_token_checks_a_service_on_loopback()
    {
        using var service = new TcpListener(IPAddress.Loopback, FreePorts.One());
        service.Start();
        await EnableAclsAsync();
        WriteFile(
            "web.hcl",
            $$"""
            service { name = "denied" }
            service {
              name = "web"
              token = "{{await CreateTokenAsync("service", "web")}}"
              check { tcp = "{{service.LocalEndpoint}}", interval = "1s" }
            }
            """
        );
        var agent = await StartAgentAsync(await CreateTokenAsync("node", "app"));

        await UntilAsync(Root, "health/checks/web", "passing");
        service.Stop();
        await UntilAsync(Root, "health/checks/web", "critical");

        Assert.Empty(new CatalogView(Host.Store.View).Runners);
        await agent.WithToken(RealConsul.ManagementToken).FailsAsync("PUT agent/reload", 500, "service \"denied\" in ");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_default_token_of_an_agent_serves_its_files_its_dns_and_requests_without_credentials()
    {
        await EnableAclsAsync();
        WriteFile("web.hcl", """service { name = "web" }""");
        var nodeToken = await CreateTokenAsync("node", "app");
        var token = await Root.OkAsync("""PUT acl/token {"ServiceIdentities":[{"ServiceName":"web"}]}""");
        var agent = await StartAgentAsync(nodeToken, defaultToken: (string)token.Json["SecretID"]!);

        await UntilAsync(agent, "catalog/services", "web");
        Assert.Equal("{}", (await agent.WithToken("anonymous").OkAsync("GET catalog/services")).Body);
        Assert.Equal("{}", (await Server.OkAsync("GET catalog/services")).Body);
        await agent.WithHeader("Authorization", "Basic YTpi").FailsAsync("GET catalog/services", 403, "");
        Assert.Equal(ReturnCode.NoError, await ResolveAsync(Options.DnsEndPoints[0], "web.service.consul"));
        Assert.Equal(ReturnCode.NxDomain, await ResolveAsync(Host.DnsEndPoint, "web.service.consul"));

        await Root.OkAsync($"DELETE acl/token/{token.Json["AccessorID"]}");
        await agent.FailsAsync("GET catalog/services", 403, "ACL not found");
        Assert.Equal(ReturnCode.ServerFailure, await ResolveAsync(Options.DnsEndPoints[0], "web.service.consul"));
        Assert.Contains(Host.Warnings, line => line.Contains("--default-token-file", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_default_token_of_a_member_serves_its_dns_and_requests_without_credentials()
    {
        await ConfigureAsync(options => options with { DefaultToken = RealConsul.ManagementToken });
        await EnableAclsAsync();

        await Server.OkAsync(DnsProbe.Instance("web", "a", "127.0.1.9"));
        await Server.WithToken("anonymous").FailsAsync("PUT kv/a 1", 403, "Permission denied");
        Assert.Equal(ReturnCode.NoError, await ResolveAsync(Host.DnsEndPoint, "web.service.consul"));
    }

    [Fact]
    public async Task Clients_of_a_default_token_take_turns_by_their_addresses()
    {
        await ConfigureAsync(options => options with { DefaultToken = RealConsul.ManagementToken });
        await EnableAclsAsync();
        var callers = new List<(bool, string)>();
        Host.Store.BeforeCommand = command => callers.Add((command.IsAnonymous(), command.GetCallerName()));

        await Server.OkAsync("PUT kv/a 1");

        Assert.Contains((true, "127.0.0.1"), callers);
    }

    [Fact]
    public async Task Unfinished_bodies_do_not_fill_the_agent_and_delay_no_small_request()
    {
        var agent = await StartAgentAsync();
        var head = "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 29000000\r\n\r\n"u8.ToArray();
        using var first = new TcpClient();
        using var second = new TcpClient();
        var replies = new List<Task<string?>>();
        foreach (var client in (TcpClient[])[first, second])
        {
            await client.ConnectAsync(Options.HttpEndPoints[0]);
            await client.GetStream().WriteAsync(head);
            await client.GetStream().WriteAsync(new byte[26_000_000]);
            replies.Add(new StreamReader(client.GetStream()).ReadLineAsync());
        }

        var reply = await Task.WhenAny(replies).Unwrap().WaitAsync(TimeSpan.FromSeconds(30));

        Assert.Equal("HTTP/1.1 429 Too Many Requests", reply);
        await agent.OkAsync("PUT kv/small 1");
    }

    [Fact]
    public Task Checks_do_not_reach_cloud_metadata() =>
        Assert.ThrowsAsync<IOException>(() =>
            new LocalTargetResolver().ResolveAsync(new("169.254.169.254", 80), "", default)
        );

    private static async Task<ReturnCode> ResolveAsync(IPEndPoint server, string name) =>
        (await DnsProbe.AskAsync(server, name, RecordType.A, DnsProbe.ClassicUdp)).ReturnCode;

    private async Task<string> CreateTokenAsync(string resource, string name)
    {
        var rules = $$"""{{resource}} "{{name}}" { policy = "write" }""";
        await Root.OkAsync("PUT acl/policy " + JsonSerializer.Serialize(new { name, rules }));
        var token = await Root.OkAsync($$"""PUT acl/token {"Policies":[{"Name":"{{name}}"}]}""");
        return (string)token.Json["SecretID"]!;
    }

    private async Task DeleteTokenAsync(string secret) =>
        await Root.OkAsync($"DELETE acl/token/{new CatalogView(Host.Store.View).TokenOf(secret)!.Record.Accessor}");

    private async Task EnableAclsAsync()
    {
        var token = new AclToken(
            Guid.Empty.ToString(),
            RealConsul.ManagementToken,
            "",
            [AclPolicy.Management.Id],
            false,
            0,
            0
        );
        KvCommand[] commands =
        [
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(true),
            new ApiSwitchCommand(ClientApi.Consul, Close: true),
            new AclTokenCommand(AclTokenMode.Create, [], token),
        ];
        foreach (var command in commands)
        {
            await Host.Store.ExecuteAsync(command with { Caller = Caller.Member }, default);
        }
    }
}
