using PaxosStore.Server.Agent;

namespace PaxosStore.Server.Tests;

/// <summary>A restriction that the member would not honour stops the start, and the message names it.</summary>
public sealed class RestrictionTests : IDisposable
{
    private const string OpenPeers = "--listen-peer-urls=http://10.0.0.1:2380";

    private readonly string _folder = Directory.CreateTempSubdirectory("consul.d-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>
    /// A new option or flag with such a name fails here until somebody has decided whether it restricts.
    /// </summary>
    [Fact]
    public void Every_setting_about_security_restricts_or_is_known_to_be_harmless()
    {
        string[] words = ["allow", "auth", "ca-file", "cert", "cipher", "crl", "key-file", "sasl", "tls", "whitelist"];
        string[] harmless =
        [
            // These choose among credentials that are all checked, or tune them.
            "auth-token",
            "auth-token-ttl",
            "self-signed-cert-validity",
            "tls-max-version",
            "backup-signing-key-file",
            // These concern connections that etcd makes, and the member does not.
            "client-cert-file",
            "client-key-file",
            "peer-client-cert-file",
            "peer-client-key-file",
            "discovery-cacert",
            "discovery-cert",
            "discovery-insecure-skip-tls-verify",
        ];

        var undecided = OptionTable
            .All.Concat(EtcdFlags.All.Where(flag => flag.ErrorMessage.Length == 0))
            .Select(option => option.Name)
            .Where(name => words.Any(name.Contains))
            .Except(Restrictions.All);

        Assert.Equal(harmless.Order(), undecided.Order());
        Assert.All(Restrictions.All, name => Assert.Contains(name, OptionFile.Reference.Keys));
    }

    [Theory]
    [InlineData("ETCD_ROOT_PASSWORD", "s3cret", "paxosctl auth enable")]
    [InlineData("ETCD_ROOT_PASSWORD_FILE", "/run/s3cret", "paxosctl auth enable")]
    [InlineData("ALLOW_NONE_AUTHENTICATION", "no", "paxosctl auth enable")]
    [InlineData("ETCD_CLIENT_CERT_AUTH_FILE", "/run/s3cret", "set ETCD_CLIENT_CERT_AUTH")]
    [InlineData("ETCD_TRUSTED_CA_FILE_FILE", "/run/s3cret", "set ETCD_TRUSTED_CA_FILE")]
    [InlineData("ETCD_CFG_CLIENT_TRANSPORT_SECURITY_CLIENT_CERT_AUTH", "true", "etcd's own variable")]
    [InlineData("ETCD_CONF_FILE", "/etc/etcd.yml", "ETCD_CONFIG_FILE")]
    [InlineData("ETCD_CA_FILE", "ca.crt", "--trusted-ca-file")]
    [InlineData("ETCD_PEER_CA_FILE", "ca.crt", "--peer-trusted-ca-file")]
    [InlineData("ETCD_ENABLE_GRPC_GATEWAY", "false", "can't be turned off")]
    [InlineData("PAXOSSTORE_CLIENT_CERT_AUHT", "true", "PAXOSSTORE_CLIENT_CERT_AUTH")]
    public void A_variable_that_restricts_stops_the_start(string variable, string value, string step)
    {
        var error = Assert.Throws<MemberStartupException>(() => TestOptions.With(new() { [variable] = value })).Message;

        Assert.Contains(variable, error, StringComparison.Ordinal);
        Assert.Contains(step, error, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ALLOW_NONE_AUTHENTICATION", "yes")]
    [InlineData("ALLOW_NONE_AUTHENTICATION", "\"True\"")]
    [InlineData("ETCD_ROOT_PASSWORD", "")]
    [InlineData("ETCD_DISASTER_RECOVERY", "no")]
    [InlineData("ETCD_PASSWORD", "of a client in the same environment")]
    [InlineData("PAXOSSTORE_SNAPSHOT_CUONT", "7")]
    public void Another_variable_does_not(string variable, string value) =>
        Assert.Equal("default", TestOptions.With(new() { [variable] = value }).Member.Name);

    [Theory]
    [InlineData("client-transport-security: {allowed-cn: [app]}", "client-transport-security.allowed-cn")]
    [InlineData("client-transport-security: {cert-fil: x}", "did you mean cert-file?")]
    [InlineData("client-transport-securty: {client-cert-auth: true}", "client-transport-securty")]
    [InlineData("ClientTLSInfo: {CRLFile: revoked.crl}", "clienttlsinfo")]
    [InlineData("client-transport-security: {cipher-suites: [a]}", "it belongs at the top level")]
    [InlineData("peer-transport-security: {peer-cert-file: a.crt, cert-file: b.crt}", "did you mean cert-file?")]
    [InlineData("enable-grpc-gateway: false", "enable-grpc-gateway")]
    public void A_key_that_may_restrict_stops_the_start(string text, string name)
    {
        using var file = new TemporaryFile(text, ".yml");

        Assert.Contains(name, TestOptions.GetError("--config-file", file.Path), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("peer-client-cert-auth: true, trusted-ca-file: ca.crt", "other keys say the same")]
    [InlineData("peer-client-cert-auth: true, client-cert-auth: true", "other keys say the same")]
    [InlineData("peer-cert-file: a.crt, cert-file: a.crt", "other keys say the same")]
    [InlineData("peer-client-cert-auth: false", "did you mean client-cert-auth?")]
    [InlineData("self-signed-cert-validity: 1", "it belongs at the top level")]
    public void A_misplaced_key_that_changes_nothing_starts(string keys, string notice)
    {
        using var file = new TemporaryFile($"peer-transport-security: {{{keys}}}", ".yml");

        Assert.EndsWith(notice, TestOptions.From("--config-file", file.Path).Notices[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("peer-client-cert-auth", "true")]
    [InlineData("peer-cert-file", "a.crt")]
    [InlineData("peer-key-file", "a.key")]
    [InlineData("peer-trusted-ca-file", "ca.crt")]
    [InlineData("peer-auto-tls", "true")]
    public void The_advice_for_a_misspelled_restriction_turns_it_on(string key, string value)
    {
        using var wrong = new TemporaryFile($"peer-transport-security: {{{key}: {value}}}", ".yml");
        var advised = TestOptions.GetError("--config-file", wrong.Path).Split("did you mean ")[1].TrimEnd('?');
        using var right = new TemporaryFile($"peer-transport-security: {{{advised}: {value}}}", ".yml");

        Assert.Equal(value, $"{TestOptions.From("--config-file", right.Path).Get<object>(key)}", ignoreCase: true);
    }

    [Theory]
    [InlineData("http://10.0.0.1:2380", "http://localhost:2380/")]
    [InlineData("https://db1.test:2480", "https://localhost:2480/")]
    public void Under_the_name_etcd_an_advertised_address_opens_no_port(string advertised, string listens)
    {
        Dictionary<string, string> etcd = new() { [EtcdLauncher.Variable] = "etcd" };
        string[] flags = [$"--initial-advertise-peer-urls={advertised}", "--peer-auto-tls"];

        var options = TestOptions.With(etcd, flags);

        Assert.Equal((listens, false), ($"{options.Member.ListenPeerUrl}", options.Member.ListenPeerUrlIsDefault));
        Assert.Contains(options.Notices, line => line.EndsWith("set --listen-peer-urls", StringComparison.Ordinal));
        Assert.Equal("10.0.0.1", TestOptions.With(etcd, OpenPeers).Member.ListenPeerUrl.Host);
    }

    [Theory]
    [InlineData("--zookeeper-super-digest", "super:5ec2e7")]
    [InlineData("--zookeeper-super-digest:super:5ec2e7")]
    [InlineData("--zookeeper-super-digest super:5ec2e7")]
    [InlineData("--storage-connection", "Host=db", "Password=5ec2e7")]
    [InlineData("--advertise-client-urls", "http://root:5ec2e7,x@10.0.0.1:2379")]
    [InlineData("--auth-token", "jwt,sign-method=HS256,secret=5ec2e7")]
    [InlineData("--consul", "--consul-default-token-file", "5ec2e700-0000-4000-8000-000000000000")]
    public void An_error_shows_no_secret(params string[] arguments) =>
        Assert.DoesNotContain("5ec2e7", TestOptions.GetError(arguments), StringComparison.Ordinal);

    [Fact]
    public void Keys_ignore_case_and_an_empty_one_restricts_nothing()
    {
        using var file = new TemporaryFile(
            "Client-Transport-Security: {Client-Cert-Auth: true, allowed-cn: []}",
            ".yml"
        );

        Assert.True(TestOptions.From("--config-file", file.Path).ClientTls.Settings.ClientCertAuth);
    }

    [Fact]
    public void A_restricting_flag_beside_etcds_file_must_be_in_that_file_too()
    {
        using var lacking = new TemporaryFile("name: a", ".yml");
        using var having = new TemporaryFile("client-transport-security: {client-cert-auth: true}", ".yml");

        var error = TestOptions.GetError("--config-file", lacking.Path, "--client-cert-auth");

        Assert.StartsWith("--client-cert-auth would have no effect", error, StringComparison.Ordinal);
        Assert.Single(TestOptions.From("--config-file", having.Path, "--client-cert-auth").Notices);
        Assert.Single(TestOptions.From("--config-file", lacking.Path, "--client-cert-auth=false").Notices);
    }

    [Theory]
    [InlineData("QuorumServer { M required user_p=\"x\"; }; Server { M required user_a=\"x\"; };", "QuorumServer")]
    [InlineData("Server { a.Krb5LoginModule required useKeyTab=true; M optional user_a=\"x\"; };", "Krb5LoginModule")]
    public void A_jaas_file_that_restricts_more_stops_the_start(string text, string name)
    {
        using var file = new TemporaryFile(text);

        var error = TestOptions.GetError("--zookeeper", "--zookeeper-jaas-file", file.Path, OpenPeers);

        Assert.Contains(name, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""node_name = "db1" advertise_addr = "10.2.0.4" bind_addr = "10.1.0.4" """, "", "db1 10.2.0.4")]
    [InlineData("""node_name = "db1" bind_addr = "10.1.0.4" """, "--node=db2", "db2 10.1.0.4")]
    [InlineData("""node_name = "db1" bind_addr = "{{ GetPrivateIP }}" """, "--advertise=10.3.0.4", "db1 10.3.0.4")]
    [InlineData("""node_name = "db1" bind_addr = "{{ GetPrivateIP }}" """, "", null)]
    public void The_agent_takes_its_name_and_address_from_its_flags_or_else_its_files(
        string text,
        string flag,
        string? node
    )
    {
        File.WriteAllText(Path.Combine(_folder, "consul.hcl"), text);
        string[] flags = ["--servers=http://127.0.0.1:8500", $"--config-dir={_folder}", flag];
        var values = AgentFlags.Parse([.. flags.Where(given => given.Length > 0)]).Values;

        if (node is null)
        {
            Assert.Contains(
                "bind_addr in",
                Assert.Throws<IOException>(() => AgentFlags.ToOptions(values)).Message,
                StringComparison.Ordinal
            );
            return;
        }

        var options = AgentFlags.ToOptions(values);
        Assert.Equal(node, $"{options.NodeName} {options.Address}");
    }
}
