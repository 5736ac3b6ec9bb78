using PaxosStore.Formats;

namespace PaxosStore.Node.Wire;

/// <summary>Converts the messages between two clusters to and from their wire format.</summary>
internal static class MeetingCodec
{
    public static WireAddressClaim ToWire(AddressClaim m)
    {
        var wire = new WireAddressClaim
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
        if (m.InheritedFrom is { } order)
        {
            wire.InheritedFrom = order;
        }

        return wire;
    }

    public static AddressClaim FromWire(WireAddressClaim m) =>
        new(m.Cluster, new Lineage(m.LineageRoot, m.LineageOrder, m.FoundedAtUnixMs), m.Token, m.SenderUrl, m.Address)
        {
            MemberName = m.MemberName,
            IsFromVoter = m.IsFromVoter,
            HasLeader = m.HasLeader,
            InheritedFrom = m.HasInheritedFrom ? m.InheritedFrom : null,
        };

    public static WireSuperseded ToWire(Superseded m) =>
        new()
        {
            Cluster = m.ClusterId,
            Successor = m.SuccessorId,
            Address = m.Address,
            IsInherited = m.IsInherited,
        };

    public static Superseded FromWire(WireSuperseded m) => new(m.Cluster, m.Successor, m.Address, m.IsInherited);
}
