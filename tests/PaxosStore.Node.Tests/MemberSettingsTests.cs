using Akka.Configuration;

namespace PaxosStore.Node.Tests;

/// <summary>The member validates its settings at startup, and each error identifies the invalid setting.</summary>
public sealed class MemberSettingsTests
{
    private const string Three = "a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3";

    [Fact]
    public void The_defaults_configure_a_single_member_cluster()
    {
        var settings = MemberSettings.FromConfig(Config.Empty);
        Assert.Equal("default", settings.Name);
        Assert.Equal(new Uri("http://127.0.0.1:2380"), Assert.Single(settings.InitialCluster).Value);
        Assert.Equal(settings.ListenClientUrls, settings.AdvertiseClientUrls);
        Assert.EndsWith("default.paxosstore", settings.DataDirectory, StringComparison.Ordinal);
    }

    [Fact]
    public void All_initial_members_derive_the_same_bootstrap_digest_and_member_ids()
    {
        var a = Read(Member("a", 1));
        var b = Read(Member("b", 2));
        Assert.Equal(a.BootstrapDigest, b.BootstrapDigest);
        Assert.NotEqual(a.InitialMemberId, b.InitialMemberId);
        Assert.Equal(b.InitialMemberId, a.MemberIdOf(b.AdvertisePeerUrl));
        Assert.NotEqual(a.BootstrapDigest, Read(Member("a", 1) + "\ninitial-cluster-token = other").BootstrapDigest);
        Assert.InRange(a.InitialMemberId, 1UL, (ulong)long.MaxValue);
    }

    [Theory]
    [InlineData("initial-cluster = \"x=http://127.0.0.1:2380\"", "not this member 'default'")]
    [InlineData("initial-cluster = \"default=http://127.0.0.1:9\"", "make them equal")]
    [InlineData("initial-cluster = \"default=http://127.0.0.1:2380,default=http://127.0.0.1:2\"", "appears twice")]
    [InlineData("initial-cluster = \"default=http://127.0.0.1:2380,b=http://127.0.0.1:2380\"", "appears twice")]
    [InlineData("election-timeout = 250ms", "at least 5 times heartbeat-interval")]
    [InlineData("listen-peer-urls = \"http://127.0.0.1:1,http://127.0.0.1:2\"", "exactly one URL is supported, not 2")]
    [InlineData("listen-client-urls = \"here\"", "listen-client-urls: 'here' lacks its scheme")]
    public void An_invalid_setting_gives_a_descriptive_error(string setting, string message) =>
        Assert.Contains(
            message,
            Assert.Throws<MemberStartupException>(() => Read(setting)).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Urls_can_be_a_list_or_a_comma_separated_string()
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

    private static MemberSettings Read(string section) =>
        MemberSettings.FromConfig(ConfigurationFactory.ParseString($"paxosstore {{\n{section}\n}}"));
}
