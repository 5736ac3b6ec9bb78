using System.Net;
using System.Security.Authentication;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

/// <summary>The settings of Consul's files that the agent honours, ignores or refuses.</summary>
public sealed class AgentSettingTests : AgentTestBase
{
    private const string Denies = """acl { enabled = true, default_policy = "deny" }""";

    private AgentOptions Wide =>
        new("app", IPAddress.Loopback, [new Uri("http://127.0.0.1:8500")])
        {
            ConfigDirectory = Files,
            HttpEndPoints = [new IPEndPoint(IPAddress.Parse("10.0.0.4"), 8500)],
            DnsEndPoints = [new IPEndPoint(IPAddress.Parse("10.0.0.4"), 8600)],
        };

    [Theory]
    [InlineData("""http_config { block_endpoints = ["/v1/kv"] }""", "http_config.block_endpoints")]
    [InlineData("""{"HTTP_Config":[{"allow_write_http_from":["10.0.0.0/8"]}]}""", "http_config.allow_write_http_from")]
    [InlineData("ports { https = 8501 } ports { http = -1 }", "ports.http")]
    [InlineData("ports { https = 8501 } verify_incoming = true", "ports.https")]
    [InlineData("""addresses { http = "10.0.0.4 unix:///run/consul.sock" }""", "addresses.http")]
    [InlineData("""addresses { http = "unix:///run/consul.sock" }""", "addresses.http")]
    [InlineData("""addresses { dns = "127.0.0.1" }""", "addresses.dns")]
    [InlineData("""http_config { response_headers { "X-Site" = "a" } }""", "http_config.response_headers")]
    [InlineData("""watches = [{ type = "key", key = "a", args = ["true"] }]""", "watches")]
    [InlineData("""dns_config { service_ttl { "*" = "5s", web = "1s" } }""", "dns_config.service_ttl")]
    [InlineData("dns_config { a_record_limit = 1 }", "dns_config.a_record_limit")]
    [InlineData("limits { kv_max_value_size = 1048576 }", "limits.kv_max_value_size")]
    [InlineData("verify_outgoing = true", "verify_outgoing")]
    [InlineData("auto_encrypt { tls = true }", "auto_encrypt.tls")]
    [InlineData("enable_agent_tls_for_checks = true", "enable_agent_tls_for_checks")]
    [InlineData("""acl { enabled = true, down_policy = "deny" }""", "acl.down_policy")]
    [InlineData("""acl_datacenter = "dc1" acl_enable_key_list_policy = true""", "acl_enable_key_list_policy")]
    [InlineData("discard_check_output = true", "discard_check_output")]
    [InlineData("""partition = "team" """, "partition")]
    [InlineData("audit { enabled = true }", "audit.enabled")]
    [InlineData("acl { of_a_newer_consul = true }", "acl.of_a_newer_consul")]
    public void A_setting_that_changes_answers_stops_the_start_until_the_advice_is_followed(string text, string name)
    {
        WriteFile("consul.hcl", text);

        var error = Assert.Throws<IOException>(() => Build(Wide));

        Assert.Contains($"{name} in {Path.Combine(Files, "consul.hcl")}", error.Message, StringComparison.Ordinal);
        var waived = Wide with { IgnoredSettings = error.Message.Split("--ignore-settings ")[1].Split(',') };
        Assert.NotEmpty(DefinitionFiles.Read(waived).Settings.ListIgnored(waived));
    }

    [Fact]
    public void The_files_of_an_ordinary_host_start_with_one_list_of_the_settings_without_effect()
    {
        WriteFile(
            "a.hcl",
            """
            node_name = "app"
            datacenter = "dc1"
            data_dir = "/opt/consul"
            encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
            retry_join = ["10.0.0.1", "10.0.0.2"]
            client_addr = "0.0.0.0"
            addresses { http = "127.0.0.1 10.0.0.4", dns = "0.0.0.0" }
            ports { http = 8500, https = -1, grpc = 8502 }
            http_config { block_endpoints = [] }
            acl { down_policy = "deny", tokens { agent = "secret" } }
            tls { internal_rpc { verify_incoming = true, verify_server_hostname = true } }
            telemetry { prometheus_retention_time = "1h" }
            verify_outgoing = true
            verify_incoming = true
            """
        );
        WriteFile("b.json", """{"dns_config": {"only_passing": true, "max_stale": "1h"}}""");
        var options = Wide with { Servers = [new Uri("https://127.0.0.1:8500")] };

        var ignored = DefinitionFiles.Read(options).Settings.ListIgnored(options);

        Assert.Equal(
            "data_dir encrypt retry_join ports.https ports.grpc acl.down_policy tls telemetry verify_outgoing "
                + "verify_incoming dns_config.max_stale",
            string.Join(' ', ignored)
        );
    }

    [Theory]
    [InlineData("""tls_min_version = "tls13" """, SslProtocols.Tls13)]
    [InlineData("""tls { defaults { tls_cipher_suites = "TLS_RSA_WITH_AES_128_GCM_SHA256" } }""", SslProtocols.Tls13)]
    [InlineData("""tls { https { tls_min_version = "TLSv1_3" } }""", SslProtocols.None)]
    public void A_demand_on_TLS_to_the_servers_is_met(string text, SslProtocols protocols)
    {
        WriteFile("consul.hcl", text);

        Assert.Equal(protocols, DefinitionFiles.Read(Wide).Settings.Complete(Wide).Tls.EnabledSslProtocols);
    }

    [Theory]
    [InlineData(true, "", "a d n f")]
    [InlineData(true, "flag", "flag flag n f")]
    [InlineData(false, "", "   ")]
    public void The_tokens_of_the_files_count_if_ACLs_are_on_and_no_flag_gives_one(
        bool isOn,
        string flag,
        string tokens
    )
    {
        WriteFile("a.hcl", """service { name = "web" }""");
        WriteFile("b.json", $$$"""{"acl": {"enabled": {{{(isOn ? "true" : "false")}}} }}""");
        WriteFile(
            "c.hcl",
            """acl { tokens { agent = "a", default = "d", dns = "n", config_file_service_registration = "f" } }"""
        );

        var files = DefinitionFiles.Read(Wide);
        var agent = files.Settings.Complete(Wide with { Token = flag, DefaultToken = flag });

        Assert.Equal(tokens, $"{agent.Token} {agent.DefaultToken} {agent.DnsToken} {files.Services[0].By.Token}");
    }

    [Theory]
    [InlineData("encrypt = s3cret")]
    [InlineData("""acl { tokens { agent = "s3cret } }""")]
    [InlineData("""{"encrypt": "a" "s3cret"}""")]
    [InlineData("""acl { enabled = true, tokens { agent = "s3cret s3cret" } }""")]
    public void An_error_shows_no_value(string text)
    {
        WriteFile("consul.hcl", text);

        var error = Assert.Throws<IOException>(() => Build(Wide));

        Assert.DoesNotContain("s3cret", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_reload_refuses_a_change_that_only_a_start_applies()
    {
        var agent = await StartAgentAsync();
        WriteFile("consul.hcl", "dns_config { only_passing = true }");

        await agent.FailsAsync("PUT agent/reload", 500, "dns_config.only_passing has changed, which needs a restart");
    }

    [Fact]
    public async Task Another_datacenter_stops_the_start_until_the_members_have_it()
    {
        WriteFile("consul.hcl", """datacenter = "EU1" """);

        var error = await Assert.ThrowsAsync<IOException>(() => StartAgentAsync());
        await StopAgentAsync();

        Assert.Contains("--consul-datacenter EU1", error.Message, StringComparison.Ordinal);
        await Server.FailsAsync("GET catalog/nodes?dc=eu1", 500, "No path to datacenter");
        await ConfigureAsync(options => options with { Datacenter = "eu1" });
        await (await StartAgentAsync()).OkAsync("GET catalog/nodes?dc=eu1");
    }

    [Fact]
    public async Task An_agent_that_has_started_during_an_outage_stops_when_it_learns_of_a_difference()
    {
        WriteFile("consul.hcl", """datacenter = "eu1" """);
        await using var agent = Build(
            Wide with
            {
                Servers = [Host.Address],
                HttpEndPoints = [new(IPAddress.Loopback, FreePorts.One())],
                DnsEndPoints = [],
            }
        );

        // Without the check before the start, the agent is where it would be if no member had answered.
        await agent
            .StartAsync()
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await Poll.UntilAsync("the agent stops", () => agent.Lifetime.ApplicationStopping.IsCancellationRequested);

        Assert.StartsWith("datacenter in ", ConsulAgent.FindFailure(agent.Services)?.Message, StringComparison.Ordinal);
        await agent.StopAsync();
    }

    [Fact]
    public async Task A_reload_refuses_a_restriction()
    {
        var agent = await StartAgentAsync();
        WriteFile("consul.hcl", """http_config { block_endpoints = ["/v1/kv"] }""");

        await agent.FailsAsync("PUT agent/reload", 500, "http_config.block_endpoints");
    }

    [Fact]
    public async Task Files_that_deny_by_ACLs_need_members_that_enforce_them()
    {
        WriteFile("consul.hcl", Denies);

        var error = await Assert.ThrowsAsync<IOException>(() => StartAgentAsync());
        await StopAgentAsync();

        Assert.Contains("acl.default_policy", error.Message, StringComparison.Ordinal);
        await using var closed = await ConsulAclTests.StartAsync();
        var agent = await StartAgentAsync(RealConsul.ManagementToken, [closed.Address]);
        Assert.Equal(403, (await agent.SendAsync("PUT kv/a 1")).Status);
        await StopAgentAsync();
    }

    [Fact]
    public async Task Such_an_agent_starts_during_an_outage()
    {
        WriteFile("consul.hcl", Denies);

        await StartAgentAsync(servers: [new Uri($"http://127.0.0.1:{FreePorts.One()}")], waits: false);

        Assert.False(IsStopping);
    }

    [Fact]
    public async Task A_definition_may_use_all_of_HCL()
    {
        WriteFile("web.hcl", """service { name = "w\x65b", port = 1, port = 0x50, meta = [{ a = "${f("x")}" }] }""");
        WriteFile("db.hcl", """service { name = "db", port = 5432.0, tags = ["a"], tags = ["b"] }""");

        var services = (await (await StartAgentAsync()).OkAsync("GET agent/services")).Json;

        Assert.Equal("80 ${f(\"x\")}", $"{services["web"]!["Port"]} {services["web"]!["Meta"]!["a"]}");
        Assert.Equal("5432 b", $"{services["db"]!["Port"]} {services["db"]!["Tags"]![1]}");
    }
}
