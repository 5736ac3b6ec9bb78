using PaxosStore.Formats;
using PaxosStore.Node.Meeting;

namespace PaxosStore.Node.Wire;

/// <summary>Converts the messages between two clusters to and from their wire format.</summary>
internal static class MeetingCodec
{
    public static WireAddressClaim ToWire(AddressClaim m) =>
        new()
        {
            Cluster = m.ClusterId,
            LineageRoot = m.Lineage.Root,
            LineageOrder = m.Lineage.Order,
            FoundedAtUnixMs = m.Lineage.FoundedAtUnixMs,
            Token = m.Token,
            SenderUrl = m.SenderUrl,
            Address = m.Address,
            MemberName = m.MemberName,
            IsFromVoter = m.IsFromVoter,
            HasLeader = m.HasLeader,
        };

    public static AddressClaim FromWire(WireAddressClaim m) =>
        new(m.Cluster, new Lineage(m.LineageRoot, m.LineageOrder, m.FoundedAtUnixMs), m.Token, m.SenderUrl, m.Address)
        {
            MemberName = m.MemberName,
            IsFromVoter = m.IsFromVoter,
            HasLeader = m.HasLeader,
        };

    public static WireSuperseded ToWire(Superseded m) =>
        new()
        {
            Cluster = m.ClusterId,
            Successor = m.SuccessorId,
            Address = m.Address,
        };

    public static Superseded FromWire(WireSuperseded m) => new(m.Cluster, m.Successor, m.Address);
}
