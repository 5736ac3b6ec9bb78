using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Runs the commands in docs/tls.md and verifies their results.</summary>
[Collection(ProcessCollection.Name)]
[Trait("Suite", "Long")]
public class TlsDocumentTests
{
    [SkippableFact]
    public async Task The_documented_commands_create_working_certificates()
    {
        foreach (var program in (string[])["openssl", "curl", "etcdctl"])
        {
            Programs.Require(program);
        }

        Skip.IfNot(
            Programs.Found(File.Exists(Target.ControlProgram()), Target.ControlProgram()),
            "paxosctl is not built"
        );
        await using var runner = DocumentRunner.Open("tls.md");
        await runner.RunAsync(async () =>
        {
            Assert.Equal(["certificates", "environment", "renew", "use"], runner.Procedures.Order());
            runner.Configure();
            await runner.RunAsync("certificates");
            await runner.ShellAsync(
                "for n in n1 n2 n3; do systemctl start paxosstore@$n; done\nuntil etcdctl endpoint health; "
                    + "do sleep 1; done"
            );
            await runner.RunAsync("use");
            await runner.ShellAsync("openssl x509 -noout -serial -in /etc/paxosstore/tls/n1.crt >$WORLD/before");
            await runner.RunAsync("renew");
            await runner.ShellAsync(
                """
                shown() { openssl s_client -connect 10.0.0.1:2379 -cert $ETCDCTL_CERT -key $ETCDCTL_KEY \
                    </dev/null 2>/dev/null | openssl x509 -noout -serial; }
                until [ "$(shown)" = "$(openssl x509 -noout -serial -in /etc/paxosstore/tls/n1.crt)" ]; do sleep 1; done
                [ "$(shown)" != "$(cat $WORLD/before)" ]
                """
            );
            await runner.RunAsync("use");
        });
    }
}
