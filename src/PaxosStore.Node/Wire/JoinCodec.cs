using PaxosStore.Consensus;
using PaxosStore.Node.Joining;

namespace PaxosStore.Node.Wire;

/// <summary>Converts the messages of a node with an empty directory to and from their wire format.</summary>
internal static class JoinCodec
{
    public static WireJoinRequest ToWire(JoinRequest m)
    {
        var wire = new WireJoinRequest
        {
            Token = m.Token,
            Name = m.Name,
            PeerUrl = m.PeerUrl,
            Run = m.Run,
            SentAtTicks = m.SentAt.Ticks,
            AllowsChange = m.AllowsChange,
            WantsToBeAdded = m.WantsToBeAdded,
        };
        if (m.Founds is { } cluster)
        {
            wire.Founds = cluster;
        }

        if (m.AgreedVersion is { } version)
        {
            wire.AgreedVersion = version;
        }

        return wire;
    }

    public static JoinRequest FromWire(WireJoinRequest m) =>
        new(m.Token, m.Name, m.PeerUrl, m.Run)
        {
            SentAt = new TimeSpan(m.SentAtTicks),
            Founds = m.HasFounds ? m.Founds : null,
            AllowsChange = m.AllowsChange,
            WantsToBeAdded = m.WantsToBeAdded,
            AgreedVersion = m.HasAgreedVersion ? m.AgreedVersion : null,
        };

    public static WireJoinAnswer ToWire(JoinAnswer m) =>
        new()
        {
            Run = m.Run,
            SentAtTicks = m.SentAt.Ticks,
            PeerUrl = m.PeerUrl,
            Verdict = (int)m.Verdict,
            Reason = m.Reason,
            Vouches = m.Vouches,
            Cluster = m.Cluster?.Id ?? 0,
            Sender = m.Cluster?.Sender.Value ?? 0,
            Start = m.Cluster is null ? null : WireCodec.ToWire(m.Cluster.Start),
        };

    public static JoinAnswer FromWire(WireJoinAnswer m) =>
        new(m.Run, new TimeSpan(m.SentAtTicks), m.PeerUrl, (JoinVerdict)m.Verdict, m.Reason)
        {
            Vouches = m.Vouches,
            Cluster = m.Start is null
                ? null
                : new ClusterOutline(m.Cluster, new NodeId(m.Sender), WireCodec.FromWire(m.Start)),
        };
}
