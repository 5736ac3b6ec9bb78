using System.Text.RegularExpressions;
using PaxosStore.Server.Hosting;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>Verifies that the server accepts each etcd flag and variable, or rejects it with instructions.</summary>
public sealed class EtcdFlagTests
{
    // etcd's help mentions these in the description of another flag, or they are not flags of the server.
    private static readonly string[] NoFlags = ["help", "version"];

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Every_etcd_flag_is_supported_or_explicitly_ignored()
    {
        var help = (await Needs.RunAsync(Target.Etcd.Executable, "--help")).Output;
        var flags = Regex
            .Matches(help, @"^\s+--([a-z0-9-]+)", RegexOptions.Multiline)
            .Select(match => match.Groups[1].Value)
            .Except(NoFlags)
            .ToArray();

        Assert.True(flags.Length > 70, $"only {flags.Length} flags were found in etcd's help");
        Assert.All(flags, flag =>
            Assert.True(OptionTable.Find(flag) is not null, $"--{flag} is a flag of etcd's that is not known here")
        );
    }

    [Theory]
    [InlineData(4, 80)]
    [InlineData(5, 100)]
    [InlineData(6, 120)]
    public void Every_etcd_flag_is_silently_accepted_with_its_default_value(int minor, int minFlagCount)
    {
        var flags = EtcdFlagList.Of(minor);
        Assert.True(flags.Length >= minFlagCount, $"the list has only {flags.Length} flags");

        Assert.All(flags, flag => Assert.Empty(TestOptions.From($"--{flag.Name}={flag.Default}").Notices));
        Assert.Empty(TestOptions.From([.. flags.Select(flag => $"--{flag.Name}={flag.Default}")]).Notices);
        Assert.Empty(
            TestOptions
                .With(
                    flags.ToDictionary(
                        flag => "ETCD_" + flag.Name.Replace('-', '_').ToUpperInvariant(),
                        flag => flag.Default
                    )
                )
                .Notices
        );
    }

    [Fact]
    public void An_ignored_flag_with_a_non_default_value_logs_one_line()
    {
        var options = TestOptions.From(
            "--enable-v2",
            "--max-wals",
            "3",
            "-logger=zap",
            "--experimental-initial-corrupt-check=true",
            "--proxy=off",
            "--force-new-cluster=false",
            "--log-outputs=x.log"
        );

        Assert.Equal(
            [
                "these settings have no effect: --enable-v2 (the v2 API is not served); "
                    + "--log-outputs (the log goes to standard error; redirect it from there); "
                    + "--max-wals (old log files and snapshots are deleted automatically)",
            ],
            options.Notices
        );
    }

    [Fact]
    public void Discovery_is_ignored_if_the_members_are_listed()
    {
        Assert.Contains(
            "list the members with --initial-cluster",
            TestOptions.GetError("--discovery-srv=example.org"),
            StringComparison.Ordinal
        );

        var options = TestOptions.From(
            "--discovery-srv=example.org",
            "--initial-cluster=default=http://127.0.0.1:2380"
        );

        Assert.Equal(["--discovery-srv has no effect: there is no discovery service"], options.Notices);
    }

    [Fact]
    public void The_request_limit_can_be_raised_to_32_MiB()
    {
        Assert.Null(TestOptions.From().Get<int?>("max-request-bytes"));
        Assert.Equal(32 << 20, TestOptions.From("--max-request-bytes=33554432").Apis.Etcd.MaxRequestBytes);
        Assert.Empty(TestOptions.From("--max-request-bytes=33554432").Notices);
        Assert.Contains("to 33554432", TestOptions.GetError("--max-request-bytes=0"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("33554433")]
    [InlineData("104857600")]
    [InlineData("10737418240")]
    public void A_higher_request_limit_gives_a_warning_and_the_maximum(string bytes)
    {
        var options = TestOptions.From($"--max-request-bytes={bytes}");

        Assert.Equal(32 << 20, options.Apis.Etcd.MaxRequestBytes);
        Assert.Equal([$"--max-request-bytes: {bytes} exceeds the maximum; using 33554432"], options.Notices);
    }

    [Fact]
    public void The_error_names_the_command_that_recovers_from_a_lost_majority()
    {
        var error = TestOptions.GetError("--force-new-cluster", "--data-dir", "/var/lib/n1");

        Assert.Contains("paxosctl offline recover --data-dir /var/lib/n1;", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--experimental-watch-progress-notify-interval=5s")]
    [InlineData("--watch-progress-notify-interval=5s")]
    public void An_experimental_flag_maps_to_its_stable_flag(string flag) =>
        Assert.Equal(TimeSpan.FromSeconds(5), TestOptions.From(flag).Get<TimeSpan>("watch-progress-notify-interval"));

    [Fact]
    public void Limits_and_access_are_read()
    {
        var options = TestOptions.From(
            "--max-txn-ops=7",
            "--max-request-bytes=1000",
            "--max-concurrent-streams=4294967295",
            "--grpc-keepalive-interval=0s",
            "--grpc-keepalive-timeout=1s",
            "--cors=https://a.example,https://b.example",
            "--host-whitelist=",
            "--listen-metrics-urls=http://127.0.0.1:5555"
        );

        Assert.Equal(
            (7, 1000, uint.MaxValue),
            (
                options.Get<int>("max-txn-ops"),
                options.Get<int>("max-request-bytes"),
                options.Get<uint>("max-concurrent-streams")
            )
        );
        Assert.Equal(
            (TimeSpan.FromMinutes(10), TimeSpan.Zero, TimeSpan.FromSeconds(1)),
            (
                options.Get<TimeSpan>("watch-progress-notify-interval"),
                options.Get<TimeSpan>("grpc-keepalive-interval"),
                options.Get<TimeSpan>("grpc-keepalive-timeout")
            )
        );
        Assert.Equal(["https://a.example", "https://b.example"], options.Get<string[]>("cors"));
        Assert.Equal(["*"], options.Get<string[]>("host-whitelist"));
        Assert.Equal(5555, Assert.Single(options.Get(OptionKeys.ListenMetricsUrls)).Port);
    }

    [Fact]
    public void Authentication_options_are_read()
    {
        Assert.Equal(("simple", 300, 10), Read());
        Assert.Equal(("simple", 5, 4), Read("--auth-token=simple", "--auth-token-ttl=5", "--bcrypt-cost=4"));

        static (string, int, int) Read(params string[] flags)
        {
            var options = TestOptions.From(flags);
            return (
                options.Get<string>("auth-token"),
                options.Get<int>("auth-token-ttl"),
                options.Get<int>("bcrypt-cost")
            );
        }
    }

    [Fact]
    public void A_flag_overrides_a_conflicting_variable_with_one_warning()
    {
        var environment = new Dictionary<string, string>
        {
            ["ETCD_NAME"] = "y",
            ["ETCD_DATA_DIR"] = "/y",
            ["ETCD_ENABLE_V2"] = "true",
            ["PAXOSSTORE_SNAPSHOT_COUNT"] = "7",
        };

        var options = TestOptions.With(
            environment,
            "--name=x",
            "--data-dir=/x",
            "--enable-v2=false",
            "--snapshot-count=8"
        );

        Assert.Equal(("x", "/x", 8), (options.Member.Name, options.Member.DataDirectory, options.Member.SnapshotCount));
        Assert.Equal(
            [
                "environment variables ETCD_DATA_DIR, ETCD_ENABLE_V2, ETCD_NAME have no effect: a flag with "
                    + "a different value takes precedence; remove one of the two",
            ],
            options.Notices
        );
    }

    [Theory]
    [InlineData("ETCD_NAME", "x", "--name=x")]
    [InlineData("ETCD_DATA_DIR", "\"/x\"", "--data-dir=/x")]
    [InlineData("ETCD_ADVERTISE_CLIENT_URLS", "http://10.0.0.1:2379/", "--advertise-client-urls=http://10.0.0.1:2379")]
    [InlineData("ETCD_ELECTION_TIMEOUT", "1000", "--election-timeout=1s")]
    [InlineData("ETCD_STRICT_RECONFIG_CHECK", "True", "--strict-reconfig-check")]
    [InlineData("ETCD_ENABLE_V2", "f", "--enable-v2=false")]
    public void A_variable_and_a_flag_with_the_same_value_do_not_conflict(string variable, string text, string flag) =>
        Assert.Empty(TestOptions.With(new() { [variable] = text }, flag).Notices);

    [Fact]
    public void Empty_variables_and_variables_of_other_etcd_tools_are_ignored()
    {
        var environment = new Dictionary<string, string>
        {
            ["ETCD_INITIAL_CLUSTER"] = "",
            ["ETCD_LISTEN_PEER_URLS"] = "\"\"",
            ["ETCD_UNSUPPORTED_ARCH"] = "arm64",
            ["ETCD_VERSION"] = "3.5.0",
            ["ETCD_ROOT"] = "/etcd",
        };

        Assert.Equal(
            [
                "these settings have no effect: environment variable ETCD_ROOT, environment variable ETCD_VERSION "
                    + "(PaxosStore has no such option)",
            ],
            TestOptions.With(environment).Notices
        );
    }

    [Fact]
    public void An_ignored_variable_is_reported_like_its_flag()
    {
        var environment = new Dictionary<string, string>
        {
            ["ETCD_ENABLE_V2"] = "true",
            ["ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL"] = "7s",
        };

        var options = TestOptions.With(environment);

        Assert.Equal(["environment variable ETCD_ENABLE_V2 has no effect: the v2 API is not served"], options.Notices);
        Assert.Equal(TimeSpan.FromSeconds(7), options.Get<TimeSpan>("watch-progress-notify-interval"));
    }

    [Fact]
    public void Running_as_etcd_uses_the_etcd_defaults()
    {
        var environment = new Dictionary<string, string> { ["PAXOSSTORE_LAUNCHED_AS"] = "etcd" };

        var member = TestOptions.With(environment, "--name", "n1").Member;

        Assert.Equal(
            ("n1.etcd", "etcd-cluster", TimeSpan.FromSeconds(1)),
            (Path.GetFileName(member.DataDirectory), member.ClusterToken, member.ElectionTimeout)
        );
        Assert.Equal("/x", TestOptions.With(environment, "--data-dir", "/x").Member.DataDirectory);
        Assert.StartsWith("etcd Version: ", Lifecycle.GetVersionText(asEtcd: true), StringComparison.Ordinal);
    }
}
