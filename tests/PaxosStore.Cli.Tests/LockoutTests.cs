using PaxosStore.Cli.Setup;
using PaxosStore.Cli.Setup.Deploy;
using PaxosStore.Diagnostics;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Cli.Tests;

/// <summary>A deploy refuses the options after which clients could not sign in.</summary>
public sealed class LockoutTests
{
    private static readonly ActiveClient Patroni = new("patroni", "10.0.0.7", ClientApi.Etcd) { IsRunning = true };

    [Fact]
    public void Certificates_stop_signing_in_only_when_root_and_all_users_have_passwords()
    {
        var check = Change("client-cert-auth = \"true\"", wanted: [], Patroni with { UsesCertificate = true });
        Assert.Contains("signs in the user patroni at 10.0.0.7", check.FindRefusal(), StringComparison.Ordinal);

        check = check with { Clients = [Patroni] };
        Assert.Contains("root needs a password", check.FindRefusal(), StringComparison.Ordinal);

        Assert.Null((check with { HasRootPassword = true }).FindRefusal());
    }

    [Fact]
    public void A_new_demand_for_certificates_names_the_running_clients()
    {
        var check = Change("ui = \"true\"", new() { ["trusted-ca-file"] = "ca.crt" }, Patroni);

        Assert.Contains("whether the user patroni at 10.0.0.7 has one", check.FindRefusal(), StringComparison.Ordinal);
        Assert.Null((check with { Clients = [Patroni with { IsRunning = false }] }).FindRefusal());
    }

    [Fact]
    public void An_API_stays_on_while_a_client_uses_it()
    {
        var check = Change("consul = \"true\"", new() { ["consul"] = "false" }, Patroni);
        Assert.Null(check.FindRefusal());

        check = check with { Clients = [Patroni with { Api = ClientApi.Consul }] };
        Assert.Contains("the consul API would be turned off", check.FindRefusal(), StringComparison.Ordinal);
    }

    private static LockoutCheck Change(string present, Dictionary<string, string> wanted, ActiveClient client)
    {
        var host = new HostDifference(
            new HostSpec("n1", "10.0.0.1", HostRole.Voter, wanted),
            new HostState { Options = $"paxosstore {{\n  {present}\n}}\n" },
            new Release("release.tar.gz", "1")
        );
        return new LockoutCheck(
            [host],
            [client],
            new StateStatus { Alarms = [], OpenApis = [] },
            HasRootPassword: false
        );
    }
}
