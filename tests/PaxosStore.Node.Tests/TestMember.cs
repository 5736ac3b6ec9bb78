using Akka.Configuration;
using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;
using PaxosStore.Sql;

namespace PaxosStore.Node.Tests;

/// <summary>Creates the settings and context of a single-member cluster for actor tests.</summary>
internal static class TestMember
{
    public static MemberSettings Settings(string extraHocon = "") =>
        MemberSettings.FromConfig(
            ConfigurationFactory.ParseString(
                $$"""
                paxosstore {
                  name = "solo"
                  heartbeat-interval = 20ms
                  election-timeout = 100ms
                  {{extraHocon}}
                }
                """
            ),
            SqlStorage.Create
        );

    /// <summary>Creates a message from the member to one of its own roles.</summary>
    public static PeerMessage MessageToSelf(MemberContext member, Message message) =>
        new(member.ClusterId, member.Self, message);

    public static Value Value(params byte[][] commands) =>
        new(new Ballot(1, default), TimeSpan.FromSeconds(1), 1_000, [.. commands.Select(c => (ReadOnlyMemory<byte>)c)]);
}
