using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Tests the advice of <c>paxosctl</c> when it and a member disagree about client certificates.</summary>
[Trait("Suite", "Long")]
public class CertificateHintTests
{
    [SkippableTheory]
    [InlineData(true, "the member may require a client certificate")]
    [InlineData(false, "the member ignored the client certificate")]
    public async Task The_error_names_a_missing_or_ignored_certificate(bool isRequired, string hint)
    {
        using var certificates = new TestCertificates();
        string[] serverOnly =
        [
            "--cert-file",
            certificates.At("server.crt"),
            "--key-file",
            certificates.At("server.key"),
        ];
        var plan = new ClusterPlan("certificate-hint", 1, isRequired ? certificates.ClientFlags : serverOnly)
        {
            Target = Target.PaxosStore,
            ClientScheme = "https",
            Tls = certificates.Client,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        var auth = cluster.Clients[0].Auth;
        await auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await auth.AuthEnableAsync(new());

        string[] tls = isRequired ? ["--cacert", certificates.At("ca.crt")] : certificates.ClientArguments;
        var run = await Programs.RunAsync(
            Target.ControlProgram(),
            ["get", "key", "--endpoints", cluster.Members[0].ClientUrl, .. tls]
        );

        Assert.Contains(hint, run.ToString(), StringComparison.Ordinal);
    }
}
