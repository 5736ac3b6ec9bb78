namespace PaxosStore.Server.Tests;

/// <summary>etcd's own configuration file, in the form that packages and kubeadm write.</summary>
public sealed class EtcdConfigFileTests
{
    private const string Sample = """
        # This is the configuration file for the etcd server.
        name: 'n1'
        data-dir: /tmp/paxosstore-n1
        wal-dir:
        snapshot-count: 5000
        heartbeat-interval: 100
        election-timeout: 1000
        quota-backend-bytes: 0
        listen-peer-urls: https://127.0.0.1:2380
        listen-client-urls: https://127.0.0.1:2379,http://127.0.0.1:12379
        initial-advertise-peer-urls: https://127.0.0.1:2380
        initial-cluster: n1=https://127.0.0.1:2380
        cors:
        enable-pprof: true
        watch-progress-notify-interval: 5000000000
        client-transport-security:
          cert-file: c.crt
          key-file: c.key
          client-cert-auth: true
          trusted-ca-file: ca.crt
          auto-tls: false
        peer-transport-security:
          cert-file: p.crt
          key-file: p.key
          trusted-ca-file: peers.crt
          allowed-cn: peer
        cipher-suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]
        """;

    [Theory]
    [InlineData(".yml")]
    [InlineData(".yaml")]
    [InlineData(".conf")]
    [InlineData("")]
    public void An_etcd_file_is_recognised_by_name_or_content(string extension)
    {
        using var file = new TemporaryFile(Sample, extension);

        var options = TestOptions.From("--config-file", file.Path);

        Assert.Equal(
            ("n1", "/tmp/paxosstore-n1", 5000),
            (options.Member.Name, options.Member.DataDirectory, options.Member.SnapshotCount)
        );
        Assert.Equal(
            (TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1)),
            (options.Member.HeartbeatInterval, options.Member.ElectionTimeout)
        );
        Assert.Equal(TimeSpan.FromSeconds(5), options.Get<TimeSpan>("watch-progress-notify-interval"));
        Assert.Equal(
            ("c.crt", "c.key", "ca.crt", true),
            (
                options.ClientTls.Settings.CertFile,
                options.ClientTls.Settings.KeyFile,
                options.ClientTls.Settings.TrustedCaFile,
                options.ClientTls.Settings.ClientCertAuth
            )
        );
        Assert.Equal(
            ("p.crt", "p.key", "peers.crt"),
            (options.Member.PeerTls.CertFile, options.Member.PeerTls.KeyFile, options.Member.PeerTls.TrustedCaFile)
        );
        Assert.Equal(["peer"], options.Member.PeerTls.AllowedNames);
        Assert.EndsWith(
            "line 14: enable-pprof has no effect: pprof is specific to Go; use dotnet-counters and dotnet-trace",
            options.Notices[0],
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void An_etcd_file_overrides_all_other_sources_with_a_warning()
    {
        using var file = new TemporaryFile("name: file\n", ".yml");
        var environment = new Dictionary<string, string>
        {
            ["ETCD_CONFIG_FILE"] = file.Path,
            ["ETCD_SNAPSHOT_COUNT"] = "7",
        };

        var options = TestOptions.With(environment, "--name", "flag", "--enable-v2");

        Assert.Equal("file", options.Member.Name);
        Assert.Equal(TestOptions.From().Member.SnapshotCount, options.Member.SnapshotCount);
        Assert.StartsWith(
            "--enable-v2, --name, environment variable ETCD_SNAPSHOT_COUNT ignored: ",
            Assert.Single(options.Notices),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("? [a, b]\n: c\n", ", line 1: not valid YAML: a key must be a name")]
    [InlineData("name: &a [*a]\n", ": not valid YAML: ")]
    [InlineData(
        "name: x\nsnapshot-count: many\n",
        ", line 2: snapshot-count: 'many' is invalid; expected a whole number"
    )]
    [InlineData("name: [x\n", ": not valid YAML: ")]
    [InlineData("name: x\nlog-level: info\n\tcors: a\n", ", line 3: not valid YAML: ")]
    [InlineData("name: 'x'\nsocket-options:\n\treuse-port: true\n", ", line 3: not valid YAML: ")]
    [InlineData("- name\n", ", line 1: expected keys with values, as in 'name: n1'")]
    [InlineData("name: {a: b}\n", ", line 1: name must be one value or a list")]
    [InlineData("proxy: 'on'\n", ", line 1: proxy: the v2 proxy is not supported")]
    public void An_error_in_an_etcd_file_names_the_file_and_the_line(string text, string message)
    {
        using var file = new TemporaryFile(text, ".yml");

        var error = TestOptions.GetError("--config-file", file.Path);

        Assert.StartsWith(file.Path, error, StringComparison.Ordinal);
        Assert.Contains(message, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "snapshot-cuont: 7\n",
        "snapshot-cuont has no effect: the key is unknown; did you mean snapshot-count?"
    )]
    [InlineData("socket-options: {reuse-address: true, reuse-port: true}", "socket-options.reuse-port has no effect")]
    [InlineData("discovery-config: {request-timeout: 0, dial-timeout: 0}", "discovery-config has no effect")]
    [InlineData("client-transport-security: {request-timeout: 0}", "client-transport-security.request-timeout has no")]
    public void A_key_without_effect_is_a_warning(string text, string warning)
    {
        using var file = new TemporaryFile(text, ".yml");

        var notice = Assert.Single(TestOptions.From("--config-file", file.Path).Notices);

        Assert.Contains(warning, notice, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("8.589934592e+09", 8_589_934_592)]
    [InlineData("8_589_934_592", 8_589_934_592)]
    [InlineData("0x200000000", 8_589_934_592)]
    [InlineData("0100", 64)]
    [InlineData("0108", 108)]
    public void A_number_has_the_forms_of_YAML(string text, long number)
    {
        using var file = new TemporaryFile($"quota-backend-bytes: {text}", ".yml");

        Assert.Equal(number, TestOptions.From("--config-file", file.Path).Get<long>("quota-backend-bytes"));
    }

    [Fact]
    public void Aliases_and_nesting_are_bounded()
    {
        var lines = Enumerable.Range(1, 40).Select(i => $"a{i}: &a{i} [*a{i - 1}, *a{i - 1}]\n");
        using var aliases = new TemporaryFile("a0: &a0 x\n" + string.Concat(lines), ".yml");
        using var nested = new TemporaryFile("a: " + new string('[', 100_000), ".yml");

        Assert.Contains("100000 nodes", TestOptions.GetError("--config-file", aliases.Path), StringComparison.Ordinal);
        Assert.Contains("64 levels", TestOptions.GetError("--config-file", nested.Path), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("{\"name\":\"x\"}")]
    [InlineData("{\n  \"name\": \"x\"\n}")]
    [InlineData("name: x\npre-vote: yes\npeer-transport-security: null")]
    [InlineData("pre-vote: true\n<<: [{name: x}, {name: y}]")]
    [InlineData("name: y\n<<: {name: x}")]
    [InlineData("name: y\nname: x\nName: z")]
    [InlineData("# a comment\rname: x\rlog-level: INFO\rsnapshot-count: 0\rdata-dir: NULL")]
    [InlineData("name: x\nlog-outputs: [stderr,\ndefault,\nstderr\n]")]
    [InlineData("name: x\n---\nname: [")]
    [InlineData("name: x\nfeature-gates: InitialCorruptCheck=true,LeaseCheckpoint=true")]
    public void Other_forms_that_etcd_reads_cause_no_warning(string text)
    {
        using var file = new TemporaryFile(text);

        var options = TestOptions.From("--config-file", file.Path);

        Assert.Equal("x", options.Member.Name);
        Assert.Empty(options.Notices);
    }
}
