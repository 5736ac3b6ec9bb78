using PaxosStore.Cluster.Tests.ZooKeeper;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

// The procedures of docs/operate/migration.md for Consul and ZooKeeper, on machines of their own.
public partial class OperationsDocumentTests
{
    private const string AdminToken = "11111111-1111-1111-1111-111111111111";
    private const string DefaultToken = "22222222-1111-1111-1111-111111111111";
    private const string AskDns =
        "until dig +short @127.0.0.1 -p 8600 web.service.consul | grep 10.1.1.1; do sleep 1; done";

    private const string AwaitUnknownToken =
        "until (paxosctl doctor || true) | grep 'at n1, whose default token'; do :; done";

    private static async Task MigrateConsulAndZooKeeperAsync(DocumentRunner runner)
    {
        await runner.ShellAsync($"boot {N1} {N2} {N3} {N4}");
        await Task.WhenAll(InstallAsync(runner), InstallSourcesAsync(runner));
        await MigrateConsulAsync(runner);
        await MigrateZooKeeperAsync(runner);
    }

    /// <summary>Starts a Consul whose DNS depends on the agent's default token, and a ZooKeeper.</summary>
    private static Task<string> InstallSourcesAsync(DocumentRunner runner) =>
        runner.ShellAsync(
            $$"""
            mkdir -p /etc/consul.d
            cat >/etc/consul.d/all.hcl <<'EOF'
            session_ttl_min = "5s"
            acl {
              enabled = true
              default_policy = "deny"
              tokens { master = "{{AdminToken}}", agent = "{{AdminToken}}", default = "{{DefaultToken}}" }
            }
            service { name = "web", address = "10.1.1.1", token = "{{AdminToken}}" }
            EOF
            cat >/etc/systemd/system/consul.service <<EOF
            [Service]
            ExecStart=$(command -v consul) agent -dev -node web1 -client 0.0.0.0 -bind {{N4}} \
              -config-dir /etc/consul.d -hcl disable_update_check=true
            [Install]
            WantedBy=multi-user.target
            EOF
            systemctl enable --now consul
            systemd-run java -Xmx128m -Dzookeeper.admin.enableServer=false -cp /usr/share/java/zookeeper.jar \
              org.apache.zookeeper.server.ZooKeeperServerMain 2181 /var/lib/zookeeper 3000

            export CONSUL_HTTP_TOKEN={{AdminToken}}
            until consul kv put app/color blue; do sleep 1; done
            consul acl policy create -name readers \
              -rules 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }
                key_prefix "app/" { policy = "read" }'
            consul acl token create -policy-name readers -secret {{DefaultToken}}
            until /usr/share/zookeeper/bin/zkCli.sh create /kafka; do sleep 1; done
            """,
            N4
        );

    private static async Task MigrateConsulAsync(DocumentRunner runner)
    {
        await runner.ShellAsync(AskDns, N4);
        await runner.FollowAsync("enable-consul");

        // The default token of a member must not take the place of root's certificate. Only the migration creates
        // that token. Deploy restarts the member with it, and stops at the problem.
        await runner.ShellAsync(
            $"""
            echo {DefaultToken} >default.token
            echo 'members.n1.consul-default-token-file = /etc/paxosstore/default.token' >>cluster.conf
            """
        );
        await runner.AssertFailsAsync("paxosctl deploy --yes", "at n1, whose default token");
        await runner.ShellAsync($"export {{PAXOSCTL_SOURCE,AGENT}}_TOKEN={AdminToken} DEFAULT_TOKEN={DefaultToken}");
        await runner.FollowAsync("plan-consul");
        var plan = await runner.ShellAsync($"{runner.TextOf("plan-consul")} 2>&1");
        Assert.Contains("session_ttl_min: 5s", plan, StringComparison.Ordinal);
        Assert.Contains(
            "without a token would lose the service consul, the service web",
            plan,
            StringComparison.Ordinal
        );

        await runner.FollowAsync("migrate-consul");
        await AssertBackedUpAsync(runner, "app/color");

        // The operator has forgotten the token, and Consul's files, which the agent reads, have none either.
        await runner.ShellAsync("sed -i 's/agent = [^,]*, //' /etc/consul.d/all.hcl", N4);
        await runner.AssertFailsAsync(
            $"(unset AGENT_TOKEN\n{runner.TextOf("install-agent")})",
            "the agent needs a token"
        );
        await runner.ShellAsync("systemctl is-active consul", N4);
        await runner.ShellAsync("sed -i /^agents/d cluster.conf; rm tls/agent-web1.*");
        await runner.FollowAsync("install-agent");
        await runner.ShellAsync(
            $"""
            systemctl is-active paxosstore-agent
            [ -z "$(pgrep -x consul)" ]
            [ "$(systemctl is-enabled consul)" = disabled ]
            {AskDns}
            [ "$(consul kv get app/color)" = blue ]
            (consul kv put app/color red 2>&1 || true) | grep 403
            """,
            N4
        );

        // A new agent that would refuse the files does not take the place of the running one.
        const string AgentProcess = "systemctl show --value --property MainPID paxosstore-agent";
        var running = await runner.ShellAsync(AgentProcess, N4);
        await runner.ShellAsync("echo '{' >/etc/consul.d/cut.json; touch /etc/paxosstore-agent/.deployed/restart", N4);
        await runner.AssertFailsAsync("paxosctl deploy --yes", "nothing was stopped");
        Assert.Equal(running, await runner.ShellAsync(AgentProcess, N4));
        await runner.ShellAsync("rm /etc/consul.d/cut.json /etc/paxosstore-agent/.deployed/restart", N4);

        // A certificate signs in only on request, and never for the clients of a proxy or an agent.
        const string Put = $"""
            curl -s -o /dev/null -w '%{"{http_code}"}' --cacert tls/ca.crt --cert tls/root.crt --key tls/root.key \
              -X PUT https://{N1}:8500/v1/kv/other
            """;
        const string SignIn = "-H 'Authorization: Certificate'";
        Assert.Equal("403", await runner.ShellAsync(Put));
        Assert.Equal("403", await runner.ShellAsync($"{Put} {SignIn} -H 'Via: 1.1 proxy'"));
        Assert.Equal("200", await runner.ShellAsync($"{Put} {SignIn}"));
        await runner.ShellAsync("paxosctl user add agent-web1 --role root --no-password");
        await runner.ShellAsync($"curl -s {SignIn} -X PUT 127.0.0.1:8500/v1/kv/other | grep denied", N4);

        await runner.ShellAsync(
            $"""
            export CONSUL_HTTP_TOKEN={AdminToken}
            id=$(consul acl token read -self -token {DefaultToken} | sed -n 's/^AccessorID: *//p')
            consul acl token delete -id "$id"
            """,
            N4
        );
        await runner.ShellAsync(AwaitUnknownToken);
    }

    private static async Task MigrateZooKeeperAsync(DocumentRunner runner)
    {
        await runner.FollowAsync("enable-zookeeper");
        await runner.FollowAsync("migrate-zookeeper");
        await AssertBackedUpAsync(runner, "kafka");
        var children = ZkCliOutput.RemoveEvents(await runner.FollowAsync("zookeeper-cli"));
        Assert.Contains("[kafka, zookeeper]", children, StringComparison.Ordinal);

        var again = await runner.ShellAsync($"{runner.TextOf("migrate-zookeeper")} 2>&1");
        Assert.Contains("maxSessionTimeout is 1m0s in ZooKeeper and 40s here", again, StringComparison.Ordinal);
    }

    private static Task<string[]> AssertBackedUpAsync(DocumentRunner runner, string text) =>
        Task.WhenAll(
            Hosts.Select(host =>
                runner.ShellAsync($"until grep -l {text} /var/backups/paxosstore/*.snapshot; do sleep 0.2; done", host)
            )
        );
}
