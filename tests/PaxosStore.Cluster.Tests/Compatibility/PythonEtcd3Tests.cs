using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>Runs Debian's python3-etcd3 against a three-member cluster, using <c>python_etcd3.py</c>.</summary>
[Trait("Suite", "Long")]
public class PythonEtcd3Tests
{
    private const string Python = "/usr/bin/python3";
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    [SkippableFact]
    public async Task The_client_works_without_authentication()
    {
        await RequireAsync();
        await using var cluster = await TestCluster.StartAsync("python");
        await cluster.RunAsync(async () =>
        {
            foreach (var part in (string[])["keys", "txn", "watch", "lease", "lock", "members", "snapshot"])
            {
                await DriveAsync(cluster, part, []);
            }
        });
    }

    /// <summary>Uses TLS, because python3-etcd3 sends tokens only over TLS.</summary>
    [SkippableFact]
    public async Task Users_and_roles()
    {
        await RequireAsync();
        using var certificates = new TestCertificates();
        var plan = new ClusterPlan(
            "python-auth",
            3,
            "--cert-file",
            certificates.At("server.crt"),
            "--key-file",
            certificates.At("server.key")
        )
        {
            ClientScheme = "https",
            Tls = certificates.Client,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(() =>
            DriveAsync(cluster, "auth", new() { ["ETCD_TRUSTED_CA_FILE"] = certificates.At("ca.crt") })
        );
    }

    private static async Task DriveAsync(TestCluster cluster, string part, Dictionary<string, string> environment)
    {
        string[] arguments =
        [
            Path.Combine(AppContext.BaseDirectory, "Compatibility", "python_etcd3.py"),
            part,
            .. cluster.Members.Select(n => $"{n.Ports.Client}"),
        ];
        var result = await Programs.RunAsync(Python, arguments, environment: environment, timeout: Timeout);
        Assert.True(result.ExitCode == 0 && result.Output == $"{part}: ok\n", $"{part}: {result}");
    }

    // Use the system Python, because other installations do not find Debian's packages.
    private static async Task RequireAsync()
    {
        var found = File.Exists(Python) && (await Programs.RunAsync(Python, ["-c", "import etcd3"])).ExitCode == 0;
        Programs.Require(found, "python3-etcd3; scripts/install-test-tools.sh installs it");
    }
}
