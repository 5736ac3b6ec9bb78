using System.Text.Json;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// Follows docs/operate/install.md to Patroni and a backup in a bucket, on hosts with a real sshd. Then
/// <c>paxosctl deploy</c> changes that cluster, and is killed again and again.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class DeployTests
{
    private const string N1 = "10.0.0.1";
    private const string N2 = "10.0.0.2";
    private const string N3 = "10.0.0.3";
    private const string Spare = "10.0.0.4";
    private const string S3 = "10.0.0.9";
    private const string Bucket = $"'s3://backups/production?endpoint=http://{S3}:8333'";
    private const string Events = "/var/lib/paxosstore/events";

    // Kills only paxosctl, and not its ssh, after a random time that grows until a run ends by itself.
    private const string Killer = """
        paxosctl() {
          local code=137 ms=$((50 + RANDOM % 300))
          while [ $code = 137 ]; do
            echo "this run has $ms ms"
            timeout --foreground --preserve-status --signal KILL ${ms}e-3 paxosctl "$@" 2>&1 && code=0 || code=$?
            ms=$((ms * 3 / 2 + RANDOM % 500))
            ${AFTER_EACH_RUN:-true}
          done
          return $code
        }
        """;

    private static readonly string[] Hosts = [N1, N2, N3];

    /// <summary>Gets the procedures that <see cref="OperationsDocumentTests"/> leaves to this class.</summary>
    internal static string[] Procedures =>
        [
            "install",
            "patroni-check",
            "change-option",
            "upgrade",
            "drill",
            "lost-directory",
            "rotate-begin",
            "restart-patroni",
            "rotate-end",
            "bucket-use",
            "bucket-restore",
        ];

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task Deploy_installs_changes_and_restores_a_cluster_under_Patroni()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the pages install PaxosStore");
        PatroniHosts.RequirePrograms();
        foreach (var program in (string[])[SeaweedFs.Program, "curl", "etcdctl"])
        {
            Programs.Require(program);
        }

        var unused = await DocumentRunner.RunAsync(OperationsDocumentTests.Pages, async runner =>
        {
            var patroni = await InstallAsync(runner);
            var started = await patroni.ReadStartTimeAsync();
            await runner.ShellAsync($"boot {Spare}");
            Assert.Contains("/service/demo/config", await runner.FollowAsync("drill"), StringComparison.Ordinal);
            await runner.ShellAsync($"destroy {Spare}");
            await runner.FollowAsync("auth");
            var writers = new Writers(runner, patroni.Endpoints, [N1]);
            await writers.StartAsync(N1);

            await RotateAsync(runner, patroni, writers);
            var report = await writers.ReportAsync(N1);
            Assert.Equal((0, 0, 0), (report.StoreFailures, report.Store.Lost, report.Database.Lost));

            await UpgradeAsync(runner);
            await LoseOneHostAsync(runner);
            report = await writers.ReportAsync(N1);
            Assert.Equal((0, 0), (report.Store.Lost, report.Database.Lost));
            Assert.NotEmpty(started);
            Assert.Equal(started, await patroni.ReadStartTimeAsync());

            await LoseAllHostsAsync(runner);
            await LoseQuorumAsync(runner);
            await HideDataAsync(runner);
        });

        Assert.Empty(unused.Intersect(Procedures));
    }

    private static async Task<PatroniHosts> InstallAsync(DocumentRunner runner)
    {
        await runner.ShellAsync($"boot {N1} {N2} {N3} {S3}");
        await runner.ShellAsync(
            $"""
            mkdir /srv/s3 && cd /srv/s3
            echo '{SeaweedFs.Users}' >s3.json
            setsid {SeaweedFs.Program} {SeaweedFs.Flags} -ip={S3} </dev/null >log 2>&1 &
            until curl {SeaweedFs.Signature} -X PUT {S3}:8333/backups; do sleep 0.5; done
            until curl {SeaweedFs.Signature} -T s3.json {S3}:8333/backups/probe; do sleep 0.5; done
            """,
            S3
        );
        await runner.ShellAsync($"export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY={SeaweedFs.Secret}");
        await runner.FollowAsync("unpack");
        Assert.Equal(2, runner.TextOf("install").Split("paxosctl ").Length - 1);
        Assert.Matches("ok +bucket .* revision 1 of 1, in s3://", await runner.FollowAsync("install"));
        await runner.ShellAsync("paxosctl doctor --skip flush");
        var backup = await runner.ShellAsync($"paxosctl snapshot status {Bucket} --identity backup.key -w json");
        Assert.Equal(1, JsonElement.Parse(backup).GetProperty("users").GetInt32());
        await runner.ShellAsync(
            """
            [ "$(ps -o user:20= -p "$(systemctl show --property MainPID --value paxosstore)")" = paxosstore ]
            systemctl is-enabled paxosstore
            cd /etc/paxosstore
            [ "$(runuser -u paxosstore -- find * -name '*.key' -readable | xargs)" = "backup.signing.key tls/n1.key" ]
            [ -z "$(runuser -u nobody -- find *.key tls/*.key paxosstore.* cluster.conf -readable)" ]
            """,
            N1
        );

        await runner.FollowAsync("patroni-user");
        var patroni = new PatroniHosts(runner, N1, N3);
        await patroni.StartAsync("tls");
        Assert.Contains("/service/demo/leader", await runner.FollowAsync("patroni-check"), StringComparison.Ordinal);
        return patroni;
    }

    private static async Task RotateAsync(DocumentRunner runner, PatroniHosts patroni, Writers writers)
    {
        await runner.ShellAsync("mv tls old; rm cluster.conf deploy.history paxosctl.conf *.env backup.signing.key");
        Assert.Equal("nothing differs", await runner.FollowAsync("lost-directory"));

        // The rotation replaces the certificates that the directory has, so this user needs no 'tls issue'.
        await runner.ShellAsync("cp old/writer.* tls");
        await runner.FollowAsync("rotate-begin");
        await runner.ShellAsync("paxosctl tls issue patroni; cp -r tls halfway");
        await writers.CopyCertificatesAsync();
        await patroni.CopyCertificatesAsync("tls");
        await runner.FollowAsync("restart-patroni", N1);

        // The operator has forgotten one host.
        await runner.AssertFailsAsync(runner.TextOf("rotate-end"), $"CN=patroni at {N3} has a certificate of the old");
        await runner.FollowAsync("restart-patroni", N3);
        await runner.FollowAsync("rotate-end", prelude: Killer);

        await runner.AssertFailsAsync("paxosctl tls rotate-ca --dir halfway", "n1 is in a later phase");
        await AssertLockedOutAsync(runner, "old/root");
        await runner.ShellAsync("[ $(grep -c BEGIN tls/ca.crt) = 1 ]; [ ! -e tls/rotation/phase ]");
        await runner.ShellAsync("until paxosctl status; do sleep 0.2; done", N2);
    }

    private static async Task UpgradeAsync(DocumentRunner runner)
    {
        await RecordRestartsAsync(runner);
        await OnAllAsync(runner, "ln /opt/paxosstore/paxosstore /opt/paxosstore/kept");
        await runner.ShellAsync("mkdir spare; cp -r cluster.conf deploy.history *.env *.key tls *.tar.gz spare");
        await runner.ShellAsync("mv paxosstore-{test,next}.tar.gz; gzip </dev/null >>paxosstore-next.tar.gz");

        var output = await runner.FollowAsync("upgrade", prelude: Killer);

        Assert.Contains("is in s3://backups/production/", output, StringComparison.Ordinal);
        await OnAllAsync(
            runner,
            "[ -e /opt/paxosstore/kept ] && ! [ /opt/paxosstore/kept -ef /opt/paxosstore/paxosstore ]"
        );
        Assert.Equal("down up down up down up", await TakeRestartsAsync(runner, Hosts));
        await runner.AssertFailsAsync("paxosctl deploy --yes --dir spare", "this directory is outdated");
    }

    private static async Task LoseOneHostAsync(DocumentRunner runner)
    {
        await runner.ShellAsync("echo A=1 >>/etc/paxosstore/paxosstore.env", N2);
        await runner.AssertFailsAsync("paxosctl deploy --yes", "changed on their hosts:\n  n2: paxosstore.env");

        await runner.ShellAsync($"destroy {N2}; echo 'paxosstore.backup-keep = 48' >>cluster.conf");
        await AssertFailsAfterKillsAsync(runner, "paxosctl deploy n1 n3 --yes --timeout 1", "the cluster can't spare");

        // The new certificate of n3 can't reach it, and the quorum needs n3.
        await runner.ShellAsync("systemctl stop ssh", N3);
        await runner.ShellAsync("cp -r tls before-revocation");
        await runner.AssertFailsAsync("paxosctl tls revoke n3", "n3: its old certificate is not revoked yet");
        await runner.ShellAsync($"paxosctl put kept 1; boot {N2}");
        await AssertFailsAfterKillsAsync(runner, "paxosctl deploy --yes", "run 'paxosctl deploy n1 n2'");
        Assert.Empty(await TakeRestartsAsync(runner, N1, N3));

        // n2 returns first. A run would start it again while it has no data, so each run waits until a started n2 has
        // joined.
        await RecordRestartsAsync(runner);
        await runner.ShellAsync(
            $$"""
            {{Killer}}
            await_join() {
              ssh root@{{N2}} 'flock /run/paxosstore-deploy.lock true
                while systemctl is-active --quiet paxosstore && [ ! -e /var/lib/paxosstore/data/identity ]; do
                  sleep 0.1
                done' </dev/null
            }
            AFTER_EACH_RUN=await_join paxosctl deploy n1 n2 --yes
            """
        );
        Assert.Equal("up down up", await TakeRestartsAsync(runner, Hosts));

        await runner.ShellAsync("systemctl start ssh", N3);
        await runner.FollowAsync("change-option", prelude: Killer);

        Assert.Equal("down up", await TakeRestartsAsync(runner, Hosts));
        await OnAllAsync(runner, "grep 'backup-keep = \"48\"' /etc/paxosstore/paxosstore.conf");
        await AssertLockedOutAsync(runner, "before-revocation/n3");
        await runner.ShellAsync("until paxosctl deploy --dry-run | grep -x 'nothing differs'; do :; done");
    }

    private static async Task LoseAllHostsAsync(DocumentRunner runner)
    {
        await runner.ShellAsync("paxosctl snapshot take");
        await runner.FollowAsync("bucket-use");
        await runner.ShellAsync($"for host in {N1} {N2} {N3}; do destroy $host; done; boot {N1} {N2} {N3}");
        await runner.AssertFailsAsync("paxosctl deploy --yes", "a cluster is bootstrapped only once");

        // Only the key and the release outlive the site.
        await runner.ShellAsync("rm -r tls cluster.conf deploy.history paxosctl.conf *.env backup.signing.key");
        await runner.ShellAsync(runner.TextOf("install").Split("paxosctl deploy")[0]);
        await runner.FollowAsync("bucket-restore");

        Assert.Equal("1", await runner.ShellAsync("paxosctl get kept"));
    }

    /// <summary>All members listen on a wrong port, so the repair of a single one brings no quorum.</summary>
    private static async Task LoseQuorumAsync(DocumentRunner runner)
    {
        await OnAllAsync(
            runner,
            """
            sed -i '/listen-peer-urls/s/:2380/:2390/' /etc/paxosstore/paxosstore.conf
            systemctl restart paxosstore
            """
        );
        await runner.AssertFailsAsync("paxosctl deploy --yes --overwrite --timeout 1", "No quorum answers");

        await runner.ShellAsync("paxosctl deploy --yes --overwrite --allow-downtime");

        Assert.Equal("1", await runner.ShellAsync("paxosctl get kept"));
    }

    private static async Task HideDataAsync(DocumentRunner runner)
    {
        await runner.ShellAsync("systemctl stop paxosstore; mount -t tmpfs tmpfs /var/lib/paxosstore/data", N3);

        await runner.AssertFailsAsync("paxosctl deploy --yes", "correct the mounts");
    }

    /// <summary>Such a run mostly waits for its timeouts, so <see cref="Killer"/> would repeat it for long.</summary>
    private static async Task AssertFailsAfterKillsAsync(DocumentRunner runner, string command, string message)
    {
        await runner.ShellAsync(
            $"""
            for ms in $((20 + RANDOM % 300)) $((300 + RANDOM % 3000)); do
              if timeout --foreground --signal KILL "$ms"e-3 {command}; then false; fi
            done
            """
        );
        await runner.AssertFailsAsync(command, message);
    }

    /// <summary>Lets systemd note when a member begins to stop, and when it is ready again.</summary>
    private static Task<string[]> RecordRestartsAsync(DocumentRunner runner) =>
        OnAllAsync(
            runner,
            $"""
            mkdir -p /etc/systemd/system/paxosstore.service.d
            cat >/etc/systemd/system/paxosstore.service.d/events.conf <<'END'
            [Service]
            ExecStop=/bin/sh -c 'date "+%%s%%N down" >>{Events}'
            ExecStartPost=/bin/sh -c 'date "+%%s%%N up" >>{Events}'
            END
            systemctl daemon-reload
            """
        );

    /// <summary>Returns the events since the last call. Two members that are down together give "down down".</summary>
    private static async Task<string> TakeRestartsAsync(DocumentRunner runner, params string[] hosts)
    {
        var logs = await Task.WhenAll(hosts.Select(host => runner.ShellAsync($"cat {Events}; : >{Events}", host)));
        var lines = logs.SelectMany(log => log.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        return string.Join(' ', lines.Order(StringComparer.Ordinal).Select(line => line.Split(' ')[1]));
    }

    private static Task<string[]> OnAllAsync(DocumentRunner runner, string commands) =>
        Task.WhenAll(Hosts.Select(host => runner.ShellAsync(commands, host)));

    /// <summary>The last run may have been killed after its copy, and members read their files every second.</summary>
    private static Task<string> AssertLockedOutAsync(DocumentRunner runner, string files) =>
        runner.ShellAsync(
            $$"""
            call() { curl -s --cacert tls/ca.crt --cert $1.crt --key $1.key https://$host:2379/version; }
            for host in {{N1}} {{N2}} {{N3}}; do
              while call {{files}}; do sleep 0.2; done
              call tls/root
            done
            """
        );
}
