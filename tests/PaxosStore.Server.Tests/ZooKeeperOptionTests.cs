using PaxosStore.Api.ZooKeeper;

namespace PaxosStore.Server.Tests;

public sealed class ZooKeeperOptionTests
{
    [Fact]
    public void A_zoo_cfg_sets_what_the_flags_leave_open()
    {
        using var file = new TemporaryFile(
            """
            # clientPort=1
            clientPort = 2182
            tickTime: 3000
            dataDir=/var/lib/zookeeper
            minSessionTimeout=-1
            maxSessionTimeout=120\
              000
            maxClientCnxns=60
            jute.maxbuffer=0xa00000
            """
        );

        var options = TestOptions.From("--zookeeper-config", file.Path, "--zookeeper-max-client-connections=7");

        var api = GetApi(options);
        Assert.Equal([new Uri("http://0.0.0.0:2182")], options.ZooKeeperUrls);
        Assert.Equal(TimeSpan.FromSeconds(6), api.MinSessionTimeout);
        Assert.Equal(TimeSpan.FromSeconds(120), api.MaxSessionTimeout);
        Assert.Equal(7, api.MaxClientConnections);
        Assert.Equal(10_485_760, options.MaxRequestBytes);
        Assert.Contains($"{file.Path}: these settings have no effect: dataDir", options.Notices);
    }

    [Theory]
    [InlineData(4096, null)]
    [InlineData(1_100_000, 1_572_864)]
    public void Jute_maxbuffer_never_lowers_the_limit_of_another_api(int maxBuffer, int? limit)
    {
        using var file = new TemporaryFile($"clientPort=2182\njute.maxbuffer={maxBuffer}");

        var options = TestOptions.From("--zookeeper-config", file.Path);

        Assert.Equal(limit, options.MaxRequestBytes);
        Assert.Contains(options.Notices, notice => notice.Contains("jute.maxbuffer", StringComparison.Ordinal));
    }

    [Fact]
    public void Only_the_server_section_of_a_jaas_file_defines_users()
    {
        using var file = new TemporaryFile(
            """
            QuorumServer { a.Module required user_peer="x"; };
            Server {
              a.Module required // user_old="x"
              /* user_older="x" */ user_kafka = "a//b;\"}" user_bob=plain;
            };
            """
        );

        var users = GetApi(TestOptions.From("--zookeeper-jaas-file", file.Path)).SaslUsers;

        Assert.Equal(["kafka a//b;\"}", "bob plain"], users.Select(user => $"{user.Key} {user.Value}"));
    }

    [Theory]
    [InlineData("config", "tickTime=2000", "has no clientPort")]
    [InlineData("config", "clientPort=1\nminSessionTimeout=50000", "exceeds --zookeeper-max-session-timeout")]
    [InlineData("config", "clientPort=1\nserver.1=a:1:2\nserver.2=b:1:2", "--initial-cluster")]
    [InlineData("config", "clientPort=1\nsessionRequireClientSASLAuth=true", "--zookeeper-jaas-file")]
    [InlineData("config", "enforce.auth.enabled=true\nenforce.auth.schemes=digest", "must be sasl")]
    [InlineData("config", "jute.maxbuffer=50000000", "to 33554432")]
    [InlineData("jaas-file", "Server { Krb5LoginModule required useKeyTab=true; };", "Kerberos is not supported")]
    [InlineData("jaas-file", "Server { M required user_a=\"${secret}\"; };", "not substituted")]
    public void A_setting_that_cannot_take_effect_stops_the_start(string flag, string text, string message)
    {
        using var file = new TemporaryFile(text);

        Assert.Contains(message, TestOptions.GetError($"--zookeeper-{flag}", file.Path), StringComparison.Ordinal);
    }

    private static ZooKeeperOptions GetApi(ServerOptions options)
    {
        var api = new ZooKeeperOptions();
        options.ConfigureZooKeeper(api);
        return api;
    }
}
