using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Cli.Setup;
using PaxosStore.Cli.Setup.Deploy;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;

namespace PaxosStore.Cli.Tests;

/// <summary>Each test begins with three hosts that match their description, and of which n1 leads.</summary>
public sealed class DeployPlannerTests
{
    private static readonly Release Installed = new("old.tar.gz", "1");
    private static readonly ulong[] Ids = [1, 2, 3];

    private readonly Dictionary<string, string> _files = new() { ["paxosstore.conf"] = "ui = 1", ["tls/a"] = "a" };
    private readonly Dictionary<ulong, HostState> _hosts;
    private Release _release = Installed;
    private ulong _lost;

    public DeployPlannerTests()
    {
        var state = new HostState
        {
            Data = DataState.Present,
            IsRunning = true,
            Release = Installed,
            Options = _files["paxosstore.conf"],
            Digests = Describe(1)
                .Files.ToImmutableDictionary(
                    file => file.Key,
                    file => Convert.ToHexStringLower(SHA256.HashData(file.Value))
                ),
        };
        _hosts = Ids.ToDictionary(id => id, _ => state);
    }

    private DeployPlanner Planner =>
        new([.. _hosts.Select(host => new HostDifference(Describe(host.Key), host.Value, _release))], Diagnose());

    [Theory]
    [InlineData("tls/a", "a", "")]
    [InlineData("tls/a", "renewed", "Copy n1 n2 n3, Certificates")]
    [InlineData("paxosstore.conf", "ui = 1\ninitial-cluster = more", "Copy n1 n2 n3")]
    [InlineData("paxosstore.conf", "ui = 0", "Restart n2, Restart n3, Restart n1")]
    [InlineData("paxosstore.env", "A=1", "Restart n2, Restart n3, Restart n1, Backup")]
    public void Only_what_a_member_reads_at_its_start_restarts_it_and_the_leader_is_last(
        string file,
        string text,
        string plan
    )
    {
        _files[file] = text;

        Assert.Equal(plan, Show(Planner));
    }

    [Fact]
    public void An_upgrade_begins_with_a_backup_and_with_the_lost_host()
    {
        _release = new Release("new.tar.gz", "2");
        _hosts[3] = new HostState();

        Assert.Equal("Backup, Join n3, Restart n2, Restart n1", Show(Planner));
    }

    [Fact]
    public void An_interrupted_run_is_completed()
    {
        _hosts[2] = _hosts[2] with { AwaitsRestart = true };
        _hosts[3] = _hosts[3] with { IsRunning = false };

        Assert.Equal(
            "Start n3, Restart n2, Secure, Backup, Doctor",
            Show(Planner with { Phase = BootstrapPhase.Marked })
        );
    }

    [Fact]
    public void Only_a_new_directory_with_empty_hosts_bootstraps()
    {
        _hosts[1] = _hosts[2] = new HostState();
        AssertRefused("Lost majority", Planner);
        AssertRefused("there is data on n3", Planner with { Phase = BootstrapPhase.New });
        AssertRefused("there is data on n3", Planner with { Restores = true });

        _hosts[3] = new HostState();
        AssertRefused("restore a backup", Planner);
        AssertRefused("restore a backup", Planner with { Phase = BootstrapPhase.Marked });
        AssertRefused("needs all its hosts", Planner with { Phase = BootstrapPhase.New, IsPartial = true });
        Assert.Equal("Bootstrap n1 n2 n3, Secure, Backup, Doctor", Show(Planner with { Phase = BootstrapPhase.New }));
        Assert.Equal("Restore n1 n2 n3, Backup", Show(Planner with { Phase = BootstrapPhase.New, Restores = true }));
    }

    [Fact]
    public void A_change_on_a_host_is_replaced_only_on_request()
    {
        var digests = _hosts[2].Digests.SetItem("paxosstore.conf", "other");
        _hosts[2] = _hosts[2] with { Digests = digests, Edited = ["paxosstore.conf"], Options = "ui = 0" };

        AssertRefused("n2: paxosstore.conf (ui)", Planner);
        Assert.Equal("Restart n2", Show(Planner with { Overwrites = true }));
    }

    [Fact]
    public void A_copy_that_has_missed_a_deploy_rolls_back_only_on_request()
    {
        _hosts[2] = _hosts[2] with { LastDeploy = "Tuesday" };
        Assert.Empty(Planner.Plan());

        _release = new Release("older.tar.gz", "0");
        AssertRefused("another copy was deployed at Tuesday", Planner with { History = ["Monday", "Friday"] });

        _release = Installed;
        _files["paxosstore.conf"] = "ui = 0";
        AssertRefused("n2 at host2: paxosstore.conf (ui)", Planner);
        Assert.Equal("Restart n2, Restart n3, Restart n1", Show(Planner with { Overwrites = true }));
        Assert.Equal("Restart n2, Restart n3, Restart n1", Show(Planner with { History = ["Tuesday", "Friday"] }));
    }

    [Fact]
    public void Members_restart_together_only_without_a_quorum_and_on_request()
    {
        _files["paxosstore.conf"] = "ui = 0";
        Assert.Equal("Restart n2, Restart n3, Restart n1", Show(Planner with { AllowsDowntime = true }));

        _hosts[2] = _hosts[3] = _hosts[3] with { IsRunning = false };
        Assert.Equal("Start n2 n3, Restart n1", Show(Planner));
        Assert.Equal("Repair n1 n2 n3", Show(Planner with { AllowsDowntime = true }));
    }

    [Fact]
    public void Data_and_certificates_that_may_be_newer_or_foreign_are_left_alone()
    {
        _files["tls/a"] = "outdated";
        AssertRefused("no member answers", Planner with { Cluster = null });

        _files["paxosstore.conf"] = "data-dir = elsewhere";
        AssertRefused("would lose its data", Planner with { Overwrites = true });

        _hosts[4] = _hosts[1];
        AssertRefused("the data on n4", Planner);

        var mistyped = new HostDifference(Describe(4) with { Name = "n2" }, _hosts[4], _release);
        AssertRefused("knows n2 at another address", Planner with { Hosts = [mistyped] });
    }

    [Fact]
    public void The_data_directory_may_change_once_the_data_is_there()
    {
        _files["paxosstore.conf"] = "data-dir = elsewhere";
        var moved = new HostDifference(
            Describe(1),
            _hosts[1] with
            {
                HasMovedData = true,
                IsRunning = false,
            },
            _release
        );

        Assert.Equal("Start n1", Show(Planner with { Hosts = [moved], IsPartial = true }));
    }

    [Fact]
    public void An_empty_host_at_a_new_address_replaces_a_member_only_if_that_is_lost()
    {
        var successor = new HostDifference(Describe(4) with { Name = "n3" }, new HostState(), _release);
        AssertRefused(
            "stop the member on the old host first",
            Planner with
            {
                Hosts = [successor],
                SkipsBackup = true,
            }
        );

        _hosts[3] = _hosts[3] with { IsRunning = false };
        _lost = 3;

        Assert.Equal("Move n3, Join n3", Show(Planner with { Hosts = [successor], SkipsBackup = true }));
    }

    [Fact]
    public void A_directory_with_another_CA_or_without_a_secret_changes_no_host()
    {
        _files["paxosstore.env"] = "";
        _hosts[1] = _hosts[1] with { Digests = _hosts[1].Digests.Add("paxosstore.env", "1"), Authorities = "old" };
        AssertRefused("no content for paxosstore.env on n1", Planner);

        _files["tls/ca.crt"] = "new";
        AssertRefused("no CA in common", Planner with { Cluster = null, Overwrites = true });
    }

    [Fact]
    public void A_copy_from_before_the_first_deploy_loses_its_permission_to_bootstrap()
    {
        var directory = new ClusterDirectory(Directory.CreateTempSubdirectory().FullName)
        {
            Phase = BootstrapPhase.New,
        };
        var file = directory.PathOf(ClusterDirectory.BootstrapName);
        var today = directory.Phase;

        File.WriteAllText(file, File.ReadAllText(file).Replace("until 2", "until 1", StringComparison.Ordinal));
        var later = directory.Phase;

        Directory.Delete(directory.Path, recursive: true);
        Assert.Equal((BootstrapPhase.New, BootstrapPhase.Marked), (today, later));
    }

    [Fact]
    public void A_member_that_has_just_stopped_does_not_count_although_its_peers_still_report_it()
    {
        Assert.All(Ids, id => Assert.True(DeployPlanner.CanSpare(Diagnose(), Describe(id))));

        _hosts[3] = _hosts[3] with { IsRunning = false };

        Assert.Equal([false, false, true], Ids.Select(id => DeployPlanner.CanSpare(Diagnose(), Describe(id))));
    }

    private static string Show(DeployPlanner planner) =>
        string.Join(
            ", ",
            planner
                .Plan()
                .Select(step => string.Join(' ', step.Hosts.Select(host => host.Name).Prepend($"{step.Kind}")))
        );

    private static void AssertRefused(string reason, DeployPlanner planner) =>
        Assert.Contains(reason, Assert.Throws<CtlException>(planner.Plan).Message, StringComparison.Ordinal);

    private HostSpec Describe(ulong id)
    {
        var options = new Dictionary<string, string>
        {
            ["initial-advertise-peer-urls"] = $"https://host{id}:2380",
            ["backup-dir"] = "b",
        };
        return new HostSpec($"n{id}", $"host{id}", HostRole.Voter, options)
        {
            Files = _files.ToDictionary(file => file.Key, file => Encoding.UTF8.GetBytes(file.Value)),
        };
    }

    private Diagnosis? Diagnose()
    {
        var running = Array.FindAll(Ids, id => _hosts[id].IsRunning);
        var members = Array.ConvertAll(Ids, id => new MemberInfo(
            id,
            $"n{id}",
            [$"https://host{id}:2380"],
            [],
            IsNonVoting: false
        ));
        var peers = Ids.Except([_lost]).Select(id => new AgedStatus(GetStatus(id), TimeSpan.FromSeconds(1))).ToList();
        var answers = Array.ConvertAll(running, id => new Observation(GetStatus(id), members, peers));
        return answers.Length > 0 ? new Diagnosis(answers, ports: [], DateTimeOffset.UnixEpoch) : null;

        MemberStatus GetStatus(ulong id) =>
            new()
            {
                Id = id,
                Name = $"n{id}",
                Version = "1",
                LeaderId = running.Length > 1 ? 1UL : 0,
                Links =
                [
                    .. Ids.Except([id])
                        .Select(peer => new PeerLink(peer, peer == _lost ? LinkState.Down : LinkState.Up)),
                ],
                State = new StateStatus { Alarms = [], OpenApis = [] },
            };
    }
}
