using System.Text.Json;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Client;
using PaxosStore.Embedded;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static System.StringComparison;

namespace PaxosStore.Cli.Tests;

/// <summary>Plants problems in embedded members, and checks that <c>doctor</c> and <c>status</c> report them.</summary>
[Trait("Suite", "Long")]
public sealed class EmbeddedDoctorTests : IDisposable
{
    private static readonly string[] Names = ["a", "b", "c"];

    private readonly TemporaryFolder _folder = new();
    private readonly Dictionary<string, (int Client, int Peer)> _ports = Names.ToDictionary(
        name => name,
        _ => (FreePorts.One(), FreePorts.One())
    );
    private readonly Dictionary<string, IHost> _hosts = [];
    private string _scheme = "http";
    private Action<EmbeddedOptions>? _configure;

    public void Dispose()
    {
        foreach (var host in _hosts.Values)
        {
            host.Dispose();
        }

        _folder.Dispose();
    }

    [Fact]
    public async Task Doctor_finds_the_problems_of_one_member_and_its_bundle_has_no_secret()
    {
        using var authority = new TestAuthority("PaxosStore CA old");
        authority.Issue("a").Write(_folder.Path, "a");
        await File.WriteAllTextAsync(At("ca.crt"), authority.Pem);
        _scheme = "https";
        await StartAsync(
            "a",
            ["a"],
            $"peer-cert-file={At("a.crt")}",
            $"peer-key-file={At("a.key")}",
            $"peer-trusted-ca-file={At("ca.crt")}",
            $"backup-dir={At("ca.crt/backups")}",
            "quota-backend-bytes=1048576"
        );
        (await CtlAsync("a", "put", "classified/key", "classified" + new string('x', 900_000))).AssertSuccess();
        (await CtlAsync("a", "user", "add", "classified", "--no-password")).AssertSuccess();

        await ExpectAsync(
            "a",
            "Settings:peer-cert-file of a expires",
            "a has no backup yet",
            "authentication is disabled"
        );
        (await CtlAsync("a", "snapshot", "take")).AssertFailure(Ctl.Failure, "a has failed: ");
        var run = await CtlAsync("a", "doctor", "--bundle", At("bundle.json"));

        Assert.Contains("The largest parts are classified/key", run.Output, Ordinal);
        Assert.Matches("ok +flush", run.Output);
        var bundle = await File.ReadAllTextAsync(At("bundle.json"));
        Assert.DoesNotContain("classified", bundle, Ordinal);
        Assert.All(["of a quota of 1 MiB", "etcd_disk_wal_fsync_duration", "quota-backend-bytes"], text =>
            Assert.Contains(text, bundle, Ordinal)
        );
        (await CtlAsync("a", "doctor", "--bundle", At("bundle.json"))).AssertFailure(Ctl.Failure, "exists");

        File.Move(At("a.key"), At("moved.key"));
        await ExpectAsync("a", "a can't load its TLS files");
        File.Move(At("moved.key"), At("a.key"));
        using var next = new TestAuthority("PaxosStore CA new");
        await File.AppendAllTextAsync(At("ca.crt"), $"\n{next.Pem}");
        await ExpectAsync("a", "the rotation of the CA is unfinished");
        Assert.DoesNotContain("can't load", (await CtlAsync("a", "doctor")).Output, Ordinal);
    }

    [Fact]
    public async Task Doctor_follows_a_cluster_from_its_bootstrap_to_the_loss_of_its_quorum()
    {
        await StartAsync("a", Names);
        await StartAsync("b", Names);
        var waiting = await ExpectAsync("a", $"no answer yet from http://127.0.0.1:{_ports["c"].Peer}");
        Assert.DoesNotContain("recover", waiting, Ordinal);

        await StartAsync("c", Names, "max-request-bytes=100000");
        await Task.WhenAll(_hosts.Values.Select(host => host.Services.GetRequiredService<EmbeddedMember>().Ready));
        Assert.Empty((await CtlAsync("a", "status", "--cluster")).AssertSuccess().Error);
        await ExpectAsync("a", "differ in Settings:max-request-bytes: the default on a, b; 100000 on c");

        await _hosts["c"].StopAsync();
        await _hosts["b"].StopAsync();
        await ExpectAsync("a", "member c does not answer", "It has stopped", "Only if the disks of b, c");
    }

    [Fact]
    public async Task Status_and_doctor_report_two_clusters()
    {
        await StartAsync("a", ["a"]);
        await StartAsync("b", ["b"]);
        await Task.WhenAll(_hosts.Values.Select(host => host.Services.GetRequiredService<EmbeddedMember>().Ready));

        foreach (var command in (string[])["status", "doctor"])
        {
            var run = await Run.Async(
                command,
                $"--endpoints=127.0.0.1:{_ports["a"].Client},127.0.0.1:{_ports["b"].Client}"
            );
            Assert.Equal(Ctl.Failure, run.Code);
            Assert.Contains("2 different clusters answer", run.Output, Ordinal);
        }
    }

    [Fact]
    public async Task Members_on_three_hosts_that_serve_only_loopback_are_examined_from_one()
    {
        _configure = OnItsOwnHost;
        await Task.WhenAll(Names.Select(name => StartAsync(name, Names)));
        await Task.WhenAll(_hosts.Values.Select(host => host.Services.GetRequiredService<EmbeddedMember>().Ready));
        await Poll.UntilAsync("all vote", async () => (await CtlAsync("a", "status", "--cluster")).Code == Ctl.Success);

        var rows = JsonElement.Parse((await CtlAsync("a", "status", "--cluster", "-w", "json")).Output);
        Assert.Equal(Names, rows.EnumerateArray().Select(row => row.GetProperty("name").GetString()));
        Assert.Matches("ok +quorum", (await CtlAsync("a", "doctor")).Output);
        Assert.Contains("a, b, c all publish", (await CtlAsync("a", "top")).AssertSuccess().Error, Ordinal);

        // Only the application of c runs without a user, and a hears of that from c.
        (await CtlAsync("a", "user", "add", "root", "--no-password")).AssertSuccess();
        await _hosts["c"].Services.GetRequiredService<IPaxosStoreClient>().PutAsync("k", "v");
        await Poll.UntilAsync("a knows the client of c", () =>
            _hosts["a"]
                .Services.GetRequiredService<EmbeddedMember>()
                .Engine.Status.Observe()
                .Peers.Any(peer => peer.Status.Apis is { AnonymousClients.Count: > 0 })
        );
        var refused = await CtlAsync("a", "auth", "enable");
        refused.AssertFailure(Ctl.Failure, "would lock out a client without a user at member c (its application)");
        Assert.Contains("the option User", refused.Error, Ordinal);

        await _hosts["c"].StopAsync();
        await ExpectAsync("a", "member c does not answer");
        Assert.Equal(Ctl.Failure, (await CtlAsync("a", "status", "--cluster")).Code);
        (await CtlAsync("a", "auth", "enable")).AssertFailure(Ctl.Failure, "member c has not listed its clients");

        _configure += options => options.User = "root";
        _hosts["c"].Dispose();
        await StartAsync("c", Names);
        await _hosts["c"].Services.GetRequiredService<IPaxosStoreClient>().PutAsync("k", "v");
        await Poll.UntilAsync("it is enabled", async () => (await CtlAsync("a", "auth", "enable")).Code == Ctl.Success);
    }

    /// <summary>Gives each member a host name, and the client URL that leads to the member a on this machine.</summary>
    private void OnItsOwnHost(EmbeddedOptions options)
    {
        options.ListenPeerUrl = options.Members[options.Name];
        options.Settings["advertise-client-urls"] = $"http://127.0.0.1:{_ports["a"].Client}";
        foreach (var name in Names)
        {
            options.Members[name] = $"http://{name}.test:{_ports[name].Peer}";
        }

        options.Adjust = member =>
            member with
            {
                DialPeer = (_, port, cancellation) => member.DialPeer("127.0.0.1", port, cancellation),
            };
    }

    private async Task StartAsync(string name, string[] members, params string[] settings)
    {
        string[] options =
        [
            $"Name={name}",
            $"DataDirectory={At(name)}",
            $"ListenClientUrl=http://127.0.0.1:{_ports[name].Client}",
            .. members.Select(member => $"Members:{member}={_scheme}://127.0.0.1:{_ports[member].Peer}"),
            .. settings.Select(setting => $"Settings:{setting}"),
        ];
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddCommandLine([.. options.Select(option => "PaxosStore:" + option)]);
        builder.Services.AddPaxosStore(_configure);
        await (_hosts[name] = builder.Build()).StartAsync();
    }

    /// <summary>Waits until the problems contain all texts, and returns them.</summary>
    private async Task<string> ExpectAsync(string name, params string[] texts)
    {
        var problems = "";
        await Poll.UntilAsync("doctor reports the problems", AreReportedAsync, details: () => problems);
        return problems;

        async Task<bool> AreReportedAsync()
        {
            var rows = JsonElement.Parse((await CtlAsync(name, "doctor", "-w", "json")).Output).EnumerateArray();
            problems = string.Join(
                '\n',
                from row in rows
                where row.GetProperty("status").GetString() == "problem"
                select $"{row.GetProperty("message")} {row.GetProperty("advice")}"
            );
            return texts.All(text => problems.Contains(text, Ordinal));
        }
    }

    private Task<Run> CtlAsync(string name, params string[] arguments) =>
        Run.Async([$"--endpoints=127.0.0.1:{_ports[name].Client}", .. arguments]);

    private string At(string name) => _folder.At(name);
}
