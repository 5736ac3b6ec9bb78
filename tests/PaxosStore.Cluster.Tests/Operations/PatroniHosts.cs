using System.Diagnostics;
using PaxosStore.Cluster.Tests.Patroni;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Debian's Patroni service, with Patroni 4, on two machines of a <see cref="DocumentRunner"/>.</summary>
internal sealed class PatroniHosts(DocumentRunner runner, string first, string second)
{
    private const string Patroni4 = "/opt/patroni-4";
    private const string DocumentedEndpoints = "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);

    private readonly Stopwatch _age = Stopwatch.StartNew();
    private bool _isSecondPrimary;

    /// <summary>Gets the addresses of the store's members.</summary>
    public string Endpoints { get; init; } = DocumentedEndpoints;

    public string Primary => _isSecondPrimary ? second : first;

    public string Replica => _isSecondPrimary ? first : second;

    public static void RequirePrograms()
    {
        PatroniCluster.RequirePrograms();
        Programs.Require($"{Patroni4}/patroni");
    }

    /// <summary>Starts both, with the password in the operator's file patroni.password.</summary>
    /// <param name="tls">The operator's directory with ca.crt, patroni.crt and patroni.key.</param>
    public async Task StartAsync(string tls)
    {
        await CopyCertificatesAsync(tls);
        var password = await runner.ShellAsync("cat patroni.password");
        await runner.ShellAsync(FormatInstallation(first, password), first);
        await Poll.UntilAsync("the first is the primary", () => HoldsLockAsync(first), Timeout);
        await runner.ShellAsync(FormatInstallation(second, password), second);
        await WaitForOnePrimaryAsync();
    }

    public async Task CopyCertificatesAsync(string tls)
    {
        foreach (var host in (string[])[first, second])
        {
            await runner.ShellAsync(
                $"""
                ssh root@{host} mkdir -p /etc/patroni
                scp {tls}/ca.crt {tls}/patroni.crt {tls}/patroni.key root@{host}:/etc/patroni
                ssh root@{host} chown -R postgres: /etc/patroni
                """
            );
        }
    }

    /// <summary>Waits until one holds the lock and the other streams from it. Fails if both take writes.</summary>
    public Task WaitForOnePrimaryAsync() =>
        Poll.UntilAsync(
            "one primary with its replica",
            async () =>
            {
                var states = await Task.WhenAll(
                    QueryAsync(first, "pg_is_in_recovery()"),
                    QueryAsync(second, "pg_is_in_recovery()")
                );
                Assert.False(states is ["f", "f"], "both machines are primaries");
                _isSecondPrimary = states[1] == "f";
                return await HoldsLockAsync(Primary)
                    && await QueryAsync(Primary, "count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "1";
            },
            Timeout
        );

    /// <summary>Stops the primary. The replica takes over only if its watch shows that the lock is gone.</summary>
    public async Task AssertFailsOverAsync()
    {
        await WaitForOnePrimaryAsync();
        var (former, successor) = (Primary, Replica);
        await runner.ShellAsync("systemctl stop patroni", former);
        await Poll.UntilAsync("the replica takes over", () => HoldsLockAsync(successor), Timeout);
        await runner.ShellAsync("systemctl start patroni", former);
        await WaitForOnePrimaryAsync();
        Assert.Equal(successor, Primary);
        await AssertNoFloodAsync(first);
        await AssertNoFloodAsync(second);
    }

    /// <summary>Returns when the primary's PostgreSQL has started. A demotion restarts it.</summary>
    public Task<string> ReadStartTimeAsync() => QueryAsync(Primary, "pg_postmaster_start_time()");

    public Task<string[]> ReadProcessIdsAsync() =>
        Task.WhenAll(
            new[] { first, second }.Select(host => runner.ShellAsync("systemctl show -P MainPID patroni", host))
        );

    /// <summary>Waits until the primary has renewed its lease twice, so that one whole cycle has succeeded.</summary>
    public Task WaitForRenewalsAsync() =>
        runner.ShellAsync(
            """
            count() { journalctl -u patroni | grep -c 'the leader with the lock'; }
            wanted=$(($(count) + 2))
            until [ "$(count)" -ge $wanted ]; do sleep 0.5; done
            """,
            Primary
        );

    /// <summary>The procedures disturb the store from the start, so no phase counts as calm.</summary>
    private async Task AssertNoFloodAsync(string host)
    {
        var log = await runner.ShellAsync("journalctl -u patroni -o cat | grep -E 'ERROR|CRITICAL' || true", host);
        string[] errors = [.. log.Split('\n').Where(line => ProgramJudge.PatroniErrors.IsMatch(line))];
        Assert.Null(ProgramJudge.JudgeErrors(errors, _age.Elapsed, isCalm: false));
    }

    private string ReadStoreSection() =>
        File.ReadAllText(Path.Combine(Repository.Root, "docs/operate/install.md"))
            .Split("```yaml\n")[1]
            .Split("\n```")[0]
            .Replace(DocumentedEndpoints, Endpoints, StringComparison.Ordinal);

    private string FormatInstallation(string host, string password) =>
        $$"""
            rm -r /usr/lib/python3/dist-packages/patroni*
            ln -s {{Patroni4}}/python/* /usr/lib/python3/dist-packages
            cp {{Patroni4}}/patroni* /usr/bin
            cat >/etc/patroni/config.yml <<'EOF'
            scope: demo
            name: pg{{host[^1]}}
            watchdog: { mode: "off" }
            restapi: { listen: "{{host}}:8008", connect_address: "{{host}}:8008" }
            {{ReadStoreSection().Replace("PASSWORD", password, StringComparison.Ordinal)}}
            bootstrap:
              # A stopped primary can't follow its successor without a rewind if the replica has missed its last record.
              dcs: { ttl: 30, loop_wait: 1, retry_timeout: 10, postgresql: { use_pg_rewind: true } }
              initdb: [no-sync, data-checksums]
              pg_hba: [local all all trust, host all all all trust, host replication all all trust]
            postgresql:
              listen: {{host}}:5432
              connect_address: {{host}}:5432
              data_dir: /var/lib/postgresql/demo
              bin_dir: {{PatroniMember.Programs}}
              authentication: { superuser: { username: postgres }, replication: { username: replicator, password: x } }
              parameters: { unix_socket_directories: /tmp, fsync: "off", shared_buffers: 16MB }
            EOF
            systemctl enable --now patroni
            """;

    private async Task<bool> HoldsLockAsync(string host) =>
        await runner.ShellAsync($"curl -s -m 5 -o /dev/null -w '%{{http_code}}' {host}:8008/primary || true", host)
        == "200";

    /// <summary>Returns the value, or nothing if PostgreSQL does not answer.</summary>
    private Task<string> QueryAsync(string host, string expression) =>
        runner.ShellAsync(
            $"{PatroniMember.Programs}/psql -h /tmp -U postgres -AtXc \"SELECT {expression}\" || true",
            host
        );
}
