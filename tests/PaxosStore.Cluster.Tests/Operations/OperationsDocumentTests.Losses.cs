using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

// The procedures for a lost key and a lost site, on machines of their own.
public partial class OperationsDocumentTests
{
    private const string BothSites = $"{N1}:2379,{N2}:2379,{N3}:2379,{N4}:2379";

    private async Task SurviveLossesAsync(DocumentRunner runner)
    {
        await runner.ShellAsync($"boot {N1} {N2} {N3} {N4}");
        await InstallAsync(runner);
        await runner.FollowAsync("patroni-user");
        await runner.FollowAsync("standby");
        await UseCertificatesAsync(runner);
        var patroni = new PatroniHosts(runner, N1, N4) { Endpoints = BothSites };
        await patroni.StartAsync("tls");
        var writers = new Writers(runner, BothSites, [N1, N4]);
        await writers.StartAsync(N1);

        await RevokeAsync(runner);
        var report = await ReportAsync(writers, "the revocations", N1);
        Assert.Equal((0, 0), (report.Store.Lost, report.Database.Lost));

        await RehearseAsync(runner);

        await runner.ShellAsync($"for host in {N1} {N2} {N3}; do power_off $host & done; wait");
        await runner.FollowAsync("take-over", N4);
        await ReportAsync(writers, "the takeover", N1, N4);

        await ReturnPowerBeforeLinkAsync(runner);
        await runner.FollowAsync("save-lost-writes", N1);

        // The operator skips a step, in a shell that goes on after an error.
        await runner.ShellAsync($"set +e\n{runner.TextOf("return-standby")}\ntrue");
        await runner.ShellAsync("[ -e /var/lib/paxosstore/data/identity ]", N4);

        await runner.FollowAsync("return-voters");
        await runner.FollowAsync("return-standby");
        await AssertVotersAsync(runner, "n1", "n2", "n3");
        await runner.FollowAsync("return-primary", N4);
        await patroni.WaitForOnePrimaryAsync();
        report = await ReportAsync(writers, "the way back", N4, N1);
        Assert.Equal((0, 0), (report.Store.Lost, report.Database.Lost));

        await SwitchSitesAsync(runner, patroni);
        report = await ReportAsync(writers, "the planned switch", N1, N4);
        Assert.Equal((0, 0), (report.Store.Lost, report.Database.Lost));
    }

    private static async Task RehearseAsync(DocumentRunner runner)
    {
        Assert.Contains("loop_wait", await runner.FollowAsync("rehearse", N4), StringComparison.Ordinal);
        await runner.FollowAsync("end-rehearsal", N4);

        // The operator runs the takeover by mistake.
        var refusal = await runner.ShellAsync($"set +e\n{{\n{runner.TextOf("take-over")}\n}} 2>&1; true", N4);
        Assert.Contains("has a leader, as", refusal, StringComparison.Ordinal);
        await runner.ShellAsync("systemctl start paxosstore; until paxosctl status; do sleep 0.2; done", N4);
    }

    /// <summary>Without the wait for the standby, the writers would find a second primary at the first site.</summary>
    private static async Task ReturnPowerBeforeLinkAsync(DocumentRunner runner)
    {
        await runner.ShellAsync($"for host in {N1} {N2} {N3}; do ip route add blackhole $host; done", N4);
        await runner.ShellAsync($"boot {N1} {N2} {N3}");
        await runner.ShellAsync(
            "until (paxosctl doctor || true) | grep 'paxosctl start-without-standby'; do :; done",
            N1
        );
        await runner.ShellAsync($"for host in {N1} {N2} {N3}; do ip route del blackhole $host; done", N4);
    }

    private static async Task SwitchSitesAsync(DocumentRunner runner, PatroniHosts patroni)
    {
        const string Etcdctl =
            $"etcdctl --endpoints {N4}:2379 --cacert tls/ca.crt --cert tls/root.crt --key tls/root.key";
        await runner.ShellAsync($"boot {N5} {N6}");
        var lease = await runner.ShellAsync($"{Etcdctl} lease grant 600 | cut -d ' ' -f 2");
        await runner.FollowAsync("switch-voters");
        await runner.FollowAsync("switch-primary", N4);
        await runner.FollowAsync("switch-leave");
        await AssertVotersAsync(runner, "r1", "r2", "r3");
        await patroni.WaitForOnePrimaryAsync();
        await runner.ShellAsync($"{Etcdctl} lease keep-alive --once {lease}");
        await runner.ShellAsync("paxosctl member list | grep 'n1 .* standby'");
    }

    private async Task<Writers.Report> ReportAsync(Writers writers, string period, params string[] primaries)
    {
        var report = await writers.ReportAsync(primaries[^1]);
        output.WriteLine($"{period}: store {report.Store}, {report.StoreFailures} failed; database {report.Database}");

        // The former primary may have taken no write since the last report.
        Assert.Equal(primaries.TakeLast(report.Primaries.Length), report.Primaries);
        return report;
    }

    private static async Task RevokeAsync(DocumentRunner runner)
    {
        // The thief has a certificate from before a renewal, and an open connection.
        await runner.ShellAsync(
            $"""
            cp -r tls stolen
            paxosctl tls renew app
            (printf 'GET /version HTTP/1.1\r\nHost: {N2}\r\n\r\n'; sleep 600) </dev/null 2>/dev/null |
              (openssl s_client -connect {N2}:2379 -cert stolen/app.crt -key stolen/app.key || true; echo ENDED) \
              &>connection.log &
            until grep etcdserver connection.log; do sleep 0.1; done
            [ -z "$(grep ENDED connection.log)" ]
            """
        );
        await runner.FollowAsync("revoke");
        await runner.ShellAsync("timeout 5 sh -c 'until grep ENDED connection.log; do sleep 0.1; done'");
        await AssertLockedOutAsync(runner, "stolen/app");

        await runner.FollowAsync("revoke-host");
        await AssertLockedOutAsync(runner, "stolen/root");
        await runner.ShellAsync("journalctl -u paxosstore | grep 'connections closed.*CN=n3'", N1);
        await runner.ShellAsync("until paxosctl status; do sleep 0.2; done", N1);

        // One host misses a revocation.
        await runner.ShellAsync("paxosctl tls issue guest");
        await runner.AssertFailsAsync("paxosctl tls revoke guest --no-copy", "n2: it has another revocation list");
        await runner.ShellAsync(
            $"""
            paxosctl deploy n1 n3 r1 --yes
            until (paxosctl doctor || true) | grep 'client port of n2 admits certificates'; do :; done
            paxosctl deploy --yes
            """
        );

        // An older copy of the directory takes no revocation back.
        await runner.AssertFailsAsync("paxosctl tls revoke patroni --dir stolen", "n1 has revoked certificates");
    }

    private static Task<string> AssertLockedOutAsync(DocumentRunner runner, string files) =>
        runner.ShellAsync(
            $"""
            for host in {N1} {N2} {N3} {N4}; do
              curl -s --cacert tls/ca.crt --cert tls/root.crt --key tls/root.key https://$host:2379/version
              if curl -s --cacert tls/ca.crt --cert {files}.crt --key {files}.key https://$host:2379/version; then
                exit 1
              fi
            done
            """
        );
}
