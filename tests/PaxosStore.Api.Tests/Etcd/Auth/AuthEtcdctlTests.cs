using System.Text.RegularExpressions;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Etcd.Auth;

/// <summary>
/// etcdctl's user, role and auth commands give the same output and exit code against etcd and against this API.
/// </summary>
[Trait("Suite", "Long")]
public sealed class AuthEtcdctlTests
{
    private static readonly string[] Script =
    [
        "auth enable",
        "user add root:secret",
        "user add root:secret",
        "role add reader",
        "role add reader",
        "role add all",
        "role grant-permission reader read a",
        "role grant-permission reader readwrite b c",
        "role grant-permission reader write p/ --prefix",
        "role grant-permission reader read z --from-key",
        "role grant-permission nope read a",
        "role grant-permission reader fly a",
        "role grant-permission all readwrite --prefix ''",
        "role get reader",
        "role get reader -w json",
        "role get all",
        "role get nope",
        "role list",
        "role list -w json",
        "role revoke-permission reader b c",
        "role revoke-permission reader b c",
        "role get reader",
        "user add ann:pw",
        "user add cn --no-password",
        "user grant-role ann reader",
        "user grant-role ann reader",
        "user grant-role ann nope",
        "user grant-role nope reader",
        "user get ann",
        "user get ann --detail",
        "user get nope",
        "user get ann -w json",
        "user list",
        "user list -w json",
        "user revoke-role ann all",
        "auth enable",
        "auth enable",
        "put a 1",
        "--user root:secret put a 1",
        "--user root:secret put q 1",
        "--user ann:wrong get a",
        "--user ann:pw get a",
        "--user ann:pw put a 2",
        "--user ann:pw put p/1 2",
        "--user ann:pw get p/1",
        "--user ann:pw get a q",
        "--user ann:pw get zz",
        "--user ann:pw get zz --from-key",
        "--user ann:pw del p/ --prefix",
        "--user ann:pw user list",
        "--user ann:pw user get ann",
        "--user ann:pw role get reader",
        "--user ann:pw role get all",
        "--user ann:pw auth disable",
        "--user cn:pw get a",
        "--user ann:pw member list -w json",
        "--user root:secret user delete root",
        "--user root:secret role delete root",
        "--user root:secret user revoke-role root root",
        "--user root:secret user revoke-role ann reader",
        "--user ann:pw get a",
        "--user root:secret role delete reader",
        "--user root:secret user get ann",
        "--user root:secret user delete ann",
        "--user ann:pw get a",
        "--user root:secret auth disable",
        "put a 3",
        "--user root:secret get a",
        "user list",
    ];

    [SkippableFact]
    public async Task Etcdctl_output_matches_etcd()
    {
        RealEtcd.Require();
        Programs.Require(Target.Etcdctl);
        await using var etcd = await RealEtcd.StartAsync();
        await using var api = await ApiHost.StartAsync();
        foreach (var line in Script)
        {
            var expected = await RunAsync(etcd.Endpoint, line);
            var actual = await RunAsync(api.Endpoint, line);
            Assert.True(expected == actual, $"etcdctl {line}\n  etcd: {expected}\n  api: {actual}");
        }
    }

    private static async Task<(int Code, string Output)> RunAsync(string endpoint, string line)
    {
        var words = line.Split(' ').Select(word => word == "''" ? "" : word);
        var result = await Programs.RunAsync(Target.Etcdctl, ["--endpoints=" + endpoint["http://".Length..], .. words]);
        var lines = (result.Output + result.Error).Split('\n', StringSplitOptions.RemoveEmptyEntries);
        return (
            result.ExitCode,
            string.Join(
                '\n',
                lines.Where(l => !l.StartsWith("{\"level\":", StringComparison.Ordinal)).Select(Normalize)
            )
        );
    }

    // Ids, addresses, terms and names differ between the two clusters.
    private static string Normalize(string line)
    {
        line = Regex.Replace(line, "\"(cluster_id|member_id|raft_term|ID)\":[0-9]+", "\"$1\":0");
        line = Regex.Replace(line, "127\\.0\\.0\\.1:[0-9]+", "ADDRESS");
        return Regex.Replace(line, "\"name\":\"(real|one)\"", "\"name\":\"NAME\"");
    }
}
