using Akka.Configuration;

namespace PaxosStore.Node.Tests;

/// <summary>The node validates its settings at startup, and each error identifies the invalid setting.</summary>
public sealed class NodeSettingsTests
{
    private const string Three = "a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3";

    [Fact]
    public void The_defaults_make_a_node_of_its_own()
    {
        var settings = NodeSettings.FromConfig(Config.Empty);
        Assert.Equal("default", settings.Name);
        Assert.Equal(new Uri("http://127.0.0.1:2380"), Assert.Single(settings.InitialCluster).Value);
        Assert.Equal(settings.ListenClientUrls, settings.AdvertiseClientUrls);
        Assert.EndsWith("default.paxosstore", settings.DataDirectory, StringComparison.Ordinal);
    }

    [Fact]
    public void All_members_agree_on_who_they_are()
    {
        var a = Read(Member("a", 1));
        var b = Read(Member("b", 2));
        Assert.Equal(a.ClusterId, b.ClusterId);
        Assert.NotEqual(a.MemberId, b.MemberId);
        Assert.Equal(b.MemberId, a.MemberIdOf(b.AdvertisePeerUrl));
        Assert.NotEqual(a.ClusterId, Read(Member("a", 1) + "\ninitial-cluster-token = other").ClusterId);
        Assert.InRange(a.MemberId, 1UL, (ulong)long.MaxValue);
    }

    [Theory]
    [InlineData("initial-cluster = \"x=http://127.0.0.1:2380\"", "not this node 'default'")]
    [InlineData("initial-cluster = \"default=http://127.0.0.1:9\"", "make them equal")]
    [InlineData("initial-cluster = \"default=http://127.0.0.1:2380,default=http://127.0.0.1:2\"", "appears twice")]
    [InlineData("initial-cluster = \"default=http://127.0.0.1:2380,b=http://127.0.0.1:2380\"", "appears twice")]
    [InlineData("election-timeout = 250ms", "at least 5 times heartbeat-interval")]
    [InlineData("listen-peer-urls = \"http://127.0.0.1:1,http://127.0.0.1:2\"", "exactly one URL is supported, not 2")]
    [InlineData("listen-client-urls = \"here\"", "listen-client-urls: 'here' lacks its scheme")]
    public void What_is_wrong_is_named(string setting, string message) =>
        Assert.Contains(
            message,
            Assert.Throws<NodeStartupException>(() => Read(setting)).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Urls_come_as_a_list_or_with_commas()
    {
        var list = Read("listen-client-urls = [\"http://127.0.0.1:1\", \"http://127.0.0.1:2\"]").ListenClientUrls;
        Assert.Equal(list, Read("listen-client-urls = \"http://127.0.0.1:1, http://127.0.0.1:2\"").ListenClientUrls);
    }

    private static string Member(string name, int port) =>
        $$"""
            name = {{name}}
            initial-advertise-peer-urls = "http://127.0.0.1:{{port}}"
            initial-cluster = "{{Three}}"
            """;

    private static NodeSettings Read(string section) =>
        NodeSettings.FromConfig(ConfigurationFactory.ParseString($"paxosstore {{\n{section}\n}}"));
}
