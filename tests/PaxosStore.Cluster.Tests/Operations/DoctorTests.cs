using System.Diagnostics;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using PaxosStore.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Plants problems in real processes, and checks that <c>paxosctl doctor</c> reports exactly those.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class DoctorTests : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly string _folder = Directory.CreateTempSubdirectory("paxosctl-doctor-").FullName;
    private readonly Dictionary<string, string> _environment = [];

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [SkippableFact]
    public async Task Doctor_finds_each_planted_problem_and_none_in_a_healthy_cluster()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd lacks the metrics");
        using var network = new PeerNetwork(new FaultCounts());
        await using var cluster = await PrepareSecureClusterAsync(network);
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            await ExpectAsync(new Problem("access", "authentication is disabled", "paxosctl auth enable"));
            await CtlAsync("user", "add", "root", "--no-password");
            await CtlAsync("auth", "enable", "--allow-lockout");
            await ExpectAsync();

            List<Problem> planted = [];
            await CtlAsync("tls", "renew", "n2", "--days=5", "--dir", At("tls"));
            planted.Add(new("certificates", "--cert-file of n2 expires in 5 days", "paxosctl tls renew"));
            planted.Add(new("certificates", "--peer-cert-file of n2 expires in 5 days", "paxosctl tls renew"));
            await ExpectAsync([.. planted]);

            // A client's certificate counts until the client has shown a new one.
            await CtlAsync("tls", "issue", "app", "--days=3", "--dir", At("tls"));
            string[] asApplication = ["member", "list", "--cert", At("tls/app.crt"), "--key", At("tls/app.key")];
            await CtlAsync(asApplication);
            await ExpectAsync([.. planted, new("certificates", "(CN=app at 127.0.0.1) expires in 3 days", "--all")]);
            await CtlAsync("tls", "renew", "app", "--dir", At("tls"));
            await CtlAsync(asApplication);

            // The link now leads to a path at which no directory can exist.
            Assert.Equal(
                0,
                (await Programs.RunAsync("ln", ["-sfT", At("tls/ca.crt/backups"), At("backups0")])).ExitCode
            );
            planted.Add(new("backup", "the last backup of n1 is", "--backup-dir is writable"));
            await ExpectAsync([.. planted]);

            Assert.Equal(0, (await RunAsync(["put", "large"], new string('x', 900_000))).ExitCode);
            planted.Add(new("space", "of a quota of 1 MiB", "The largest parts are large ("));
            await ExpectAsync([.. planted]);

            var third = cluster.Members[2];
            third.Kill();
            await ExpectAsync([new("quorum", "n3 does not answer", "it replaces itself"), .. planted]);

            var firstFlag = Target.UnderTest.Command.Length + 1;
            third.Wrapper =
            [
                "bash",
                "-c",
                $"exec dotnet {CopyServerWithOtherVersion()} \"${{@:{firstFlag}}}\"",
                "bash",
            ];
            third.Start();
            await cluster.WaitServingAsync(third, Timeout);
            planted.Add(new("versions", "different versions", "Finish the upgrade"));
            await ExpectAsync([.. planted]);

            // The refused write raises the alarm, which the member that is cut off misses.
            using var cut = network.Impose(
                new LinkRule { Refused = true },
                member => member == third,
                member => member != third
            );
            var refused = await RunAsync(["put", "more", "--timeout=50"], new string('x', 900_000));
            Assert.Contains("space exceeded", refused.Error, StringComparison.Ordinal);
            planted.Add(new("quorum", "n3 does not answer on its peer port", "the network"));
            planted.Add(new("alarms", "NOSPACE", "raise --quota-backend-bytes"));
            await ExpectAsync([.. planted]);

            cluster.Members[1].Kill();
            await ExpectAmongAsync(new Problem("quorum", "the cluster has no quorum", "Check the network"));
            third.Kill();
            await ExpectAmongAsync(new Problem("quorum", "the cluster has no quorum", "paxosctl offline recover"));

            // Without a quorum, an empty directory cannot join.
            Directory.Delete(cluster.Members[1].DataDirectory, recursive: true);
            cluster.Members[1].Start();
            await ExpectAmongAsync(new Problem("quorum", "n2 has not started: it waits to join", "Stop no"));
        });
    }

    /// <summary><c>ToleranceTests</c> tries all patterns. This shows that members see their links.</summary>
    [SkippableFact]
    public async Task Five_members_whose_links_form_a_ring_tolerate_the_one_failure_that_doctor_states()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no health report");
        using var network = new PeerNetwork(new FaultCounts());
        await using var cluster = TestCluster.Prepare(new ClusterPlan("ring", 5) { Ports = network.NewPorts });
        network.Serve(() => cluster.Members);
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            var members = cluster.Members;
            _environment["PAXOSCTL_ENDPOINTS"] = string.Join(',', members.Select(member => member.ClientUrl));
            foreach (var (i, member) in members.Index())
            {
                network.Impose(
                    new LinkRule { Refused = true },
                    from => from == member,
                    to => to == members[(i + 2) % 5]
                );
            }

            await ExpectAmongAsync(new Problem("quorum", "members n1 and n3 cannot reach each other", "firewall"));
            foreach (var member in members)
            {
                await Poll.UntilAsync("doctor states one failure", async () => await ReadToleranceAsync() == 1);
                member.Kill();
                await Poll.UntilAsync($"a write without {member}", TryWriteAsync);
                member.Start();
            }

            async Task<bool> TryWriteAsync()
            {
                var put = new Etcdserverpb.PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k") };
                var deadline = MemberClient.Within(TimeSpan.FromSeconds(1));
                Task[] writes = [.. cluster.Clients.Select(c => c.Kv.PutAsync(put, deadline: deadline).ResponseAsync)];
                await Task.WhenAll(writes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return writes.Any(write => write.IsCompletedSuccessfully);
            }

            async Task<int?> ReadToleranceAsync()
            {
                var observations = new List<Observation>();
                foreach (var member in members)
                {
                    using var client = new EtcdClient(member.ClientUrl);
                    var report = await Poll.RetryAsync(
                        () => client.Report.HealthAsync(new()).ResponseAsync,
                        error => error is Grpc.Core.RpcException
                    );
                    observations.Add(Observation.TryDecode(report.Observation.Span)!);
                }

                var diagnosis = new Diagnosis(observations, ports: [], TimeProvider.System.GetUtcNow());
                return diagnosis.IsToleranceExact ? diagnosis.Tolerance : null;
            }
        });
    }

    [SkippableFact]
    public async Task Growing_from_a_sole_initial_member_warns_until_its_flags_name_its_peers()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no health report");
        await using var cluster = await TestCluster.StartAsync("growing", size: 1);
        await cluster.RunAsync(async () =>
        {
            var initialMember = cluster.Members[0];
            string[] options = ["--skip", "flush", "access", "backup"];
            _environment["PAXOSCTL_ENDPOINTS"] = initialMember.ClientUrl;
            await WaitForReportAsync([], allowsOthers: false, options);

            var second = await new Membership(cluster).AddAsync();
            Problem problem = new("bootstrap", "n1 could bootstrap a second cluster", $"--join={second.PeerUrl} ");
            await WaitForReportAsync([problem], allowsOthers: false, options);

            await initialMember.StopAsync(Timeout);
            initialMember.Introduce([second]);
            initialMember.Start();
            await WaitForReportAsync([], allowsOthers: false, options);
        });
    }

    [SkippableFact]
    public async Task The_first_member_add_warns_of_a_sole_initial_member()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no health report");
        await using var cluster = await TestCluster.StartAsync("adding", size: 1);
        var url = $"http://127.0.0.1:{cluster.NewPorts().Advertised}";

        var run = await RunAsync(["member", "add", url, "--endpoints", cluster.Members[0].ClientUrl]);

        Assert.Equal(0, run.ExitCode);
        Assert.Contains($"Restart it with --join={url} ", run.Error, StringComparison.Ordinal);
    }

    private async Task<TestCluster> PrepareSecureClusterAsync(PeerNetwork network)
    {
        await CtlAsync("init", "n1=127.0.0.1", "n2=127.0.0.2", "n3=127.0.0.3", "--dir", _folder);
        Directory.CreateSymbolicLink(At("backups0"), Directory.CreateDirectory(At("volume")).FullName);
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.ImportFromPemFile(At("tls/ca.crt"));
        var plan = new ClusterPlan("doctor", 3, "--quota-backend-bytes=1048576")
        {
            Ports = network.NewPorts,
            ClientScheme = "https",
            PeerScheme = "https",
            Tls = new SslClientAuthenticationOptions
            {
                CertificateChainPolicy = policy,
                ClientCertificates = [X509Certificate2.CreateFromPemFile(At("tls/root.crt"), At("tls/root.key"))],
            },
            FlagsOf = index =>
                [
                    $"--cert-file={At($"tls/n{index + 1}.crt")}",
                    $"--key-file={At($"tls/n{index + 1}.key")}",
                    $"--trusted-ca-file={At("tls/ca.crt")}",
                    "--client-cert-auth",
                    $"--peer-cert-file={At($"tls/n{index + 1}.crt")}",
                    $"--peer-key-file={At($"tls/n{index + 1}.key")}",
                    $"--peer-trusted-ca-file={At("tls/ca.crt")}",
                    "--peer-cert-allowed-hostname=member.paxosstore.internal",
                    $"--backup-dir={At($"backups{index}")}",
                    $"--backup-interval={(index == 0 ? "2s" : "1h")}",
                ],
        };
        var cluster = TestCluster.Prepare(plan);
        network.Serve(() => cluster.Members);

        // One endpoint must be enough to find all members.
        _environment["PAXOSCTL_ENDPOINTS"] = cluster.Members[0].ClientUrl;
        _environment["PAXOSCTL_CACERT"] = At("tls/ca.crt");
        _environment["PAXOSCTL_CERT"] = At("tls/root.crt");
        _environment["PAXOSCTL_KEY"] = At("tls/root.key");
        return cluster;
    }

    /// <summary>Copies the server, changes the first digit of its version, and returns the program's path.</summary>
    private string CopyServerWithOtherVersion()
    {
        var program = Target.Managed.Executable;
        var copy = Directory.CreateDirectory(At("server")).FullName;
        foreach (var file in Directory.GetFiles(Path.GetDirectoryName(program)!))
        {
            File.Copy(file, Path.Combine(copy, Path.GetFileName(file)));
        }

        var library = Path.Combine(copy, "PaxosStore.Diagnostics.dll");
        var version = FileVersionInfo.GetVersionInfo(library).ProductVersion!;
        var content = File.ReadAllBytes(library);
        content[content.AsSpan().IndexOf(Encoding.UTF8.GetBytes(version))] = (byte)'9';
        File.WriteAllBytes(library, content);
        return Path.Combine(copy, Path.GetFileName(program));
    }

    /// <summary>
    /// Waits until doctor reports these problems and no others. The flush check measures this machine's disk, so
    /// <see cref="FaultDiagnosisTests"/> covers it.
    /// </summary>
    private Task ExpectAsync(params Problem[] expected) =>
        WaitForReportAsync(expected, allowsOthers: false, ["--skip=flush"]);

    // Without a quorum, doctor waits for its timeout.
    private Task ExpectAmongAsync(params Problem[] expected) =>
        WaitForReportAsync(expected, allowsOthers: true, ["--timeout=3"]);

    private async Task WaitForReportAsync(Problem[] expected, bool allowsOthers, string[] options)
    {
        ProgramResult? run = null;
        await Poll.UntilAsync(
            $"doctor reports [{string.Join(", ", expected.AsEnumerable())}]",
            IsReportedAsync,
            Timeout,
            () => $"{run}"
        );

        async Task<bool> IsReportedAsync()
        {
            run = await RunAsync(["doctor", "-w", "json", .. options]);
            var found = ReadFindings(run).Where(finding => finding.Status == "problem").ToArray();
            var hasAll = expected.All(problem => found.Any(problem.Matches));
            return hasAll
                && (allowsOthers || found.Length == expected.Length)
                && run.ExitCode == Math.Min(expected.Length, 1);
        }
    }

    private static Problem[] ReadFindings(ProgramResult run)
    {
        Assert.True(run.Output.Length > 0, run.ToString());
        return JsonSerializer.Deserialize<Problem[]>(run.Output, JsonSerializerOptions.Web)!;
    }

    private async Task CtlAsync(params string[] arguments)
    {
        var run = await RunAsync(arguments);
        Assert.True(run.ExitCode == 0, run.ToString());
    }

    private Task<ProgramResult> RunAsync(string[] arguments, string? input = null) =>
        Programs.RunAsync(Target.ControlProgram(), arguments, input, _environment, Timeout);

    private string At(string name) => Path.Combine(_folder, name);

    /// <summary>A finding, or the parts of its texts that a test expects.</summary>
    private sealed record Problem(string Check, string Message, string Advice, string Status = "problem")
    {
        public bool Matches(Problem found) =>
            found.Check == Check
            && found.Message.Contains(Message, StringComparison.Ordinal)
            && found.Advice.Contains(Advice, StringComparison.Ordinal);
    }
}
