using System.Text.Json;
using Akka.Configuration;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Embedded;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Server.Agent;

namespace PaxosStore.Server.Tests;

/// <summary><c>reference.conf</c> is the only definition of the options.</summary>
public sealed class ReferenceConfTests
{
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    [Fact]
    public void The_server_and_the_embedded_member_have_the_same_defaults()
    {
        var server = TestOptions.From();
        var embedded = Embedded.EmbeddedSettings.From(new EmbeddedOptions(), databases: null);

        // The only intended differences: an embedded member opens no port unless it is asked to, and has no flags.
        var withoutPort = server.Member with
        {
            ListenClientUrls = [],
            AdvertiseClientUrls = [],
            ListensForPeers = false,
            Names = OptionNames.Embedded,
            PeerTls = server.Member.PeerTls with { Names = OptionNames.Embedded },
        };
        Assert.Equal(
            Describe(withoutPort, server.Apis.Etcd, server.Apis.Common),
            Describe(embedded.Member, embedded.Etcd, embedded.Common)
        );
    }

    [Fact]
    public void Every_option_has_a_use()
    {
        var code = string.Concat(
            Directory
                .EnumerateFiles(Path.Combine(Repository.Root, "src"), "*.cs", SearchOption.AllDirectories)
                .Select(File.ReadAllText)
        );

        Assert.DoesNotContain(OptionFile.Reference.Keys.Concat(AgentFlags.All.Keys), name =>
            !code.Contains($"\"{name}\"", StringComparison.Ordinal)
        );
    }

    [Fact]
    public void Akka_reads_the_same_defaults()
    {
        var hocon = ConfigurationFactory.ParseString(Repository.Read("src/PaxosStore.Platform/reference.conf"));
        var entries = hocon.GetValue(OptionFile.Root).GetObject().Items;

        Assert.Equal(
            entries.Select(entry => (entry.Key, entry.Value.GetString())),
            OptionTable.All.Select(option => (option.Name, option.Default))
        );
    }

    [Theory]
    [InlineData("max-feature-level", FeatureLevel.Latest)]
    [InlineData("max-request-bytes", CommandCodec.MaxRequestBytes)]
    public void A_range_ends_at_the_limit_of_the_code(string name, int limit) =>
        Assert.EndsWith($" to {limit}", OptionFile.Reference[name].Type.Expected, StringComparison.Ordinal);

    [Fact]
    public void The_default_retention_is_that_of_the_state_machine() =>
        Assert.Equal(
            Retention.Default.Age,
            AutoCompaction.Parse("periodic", OptionFile.Reference["auto-compaction-retention"].Default).Age
        );

    private static string Describe(MemberSettings member, EtcdApiOptions etcd, CommonOptions common) =>
        JsonSerializer.Serialize(
            new
            {
                Member = member with
                {
                    AkkaOverrides = null!,
                    DialPeer = null!,
                },
                etcd,
                common,
            },
            Indented
        );
}
