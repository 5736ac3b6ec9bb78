using PaxosStore.Diagnostics;

namespace PaxosStore.Testing;

/// <summary>Describes a member without a journal, whose peers send no status.</summary>
public sealed partial class InMemoryKvStore : IStatusSource
{
    private ApiDescriber _describeApis = (status, _) => status;
    private string[] _askedUsers = [];

    /// <summary>Gets or sets the certificates of the peer port.</summary>
    public IReadOnlyList<CertificateExpiry> Certificates { get; set; } = [];

    /// <inheritdoc/>
    public Observation Observe()
    {
        var status = Status;
        var own = new MemberStatus
        {
            ClusterId = status.ClusterId,
            Id = Self,
            Name = Members.FirstOrDefault(member => member.Id == Self)?.Name ?? "one",
            Version = MemberStatus.ProgramVersion,
            LacksVote = LacksVote,
            LeaderId = LeaderId,
            Term = status.Term,
            ChosenSlot = status.ChosenSlot,
            AppliedSlot = status.AppliedSlot,
            StuckSlot = StuckSlot,
            Links = [.. Members.Where(m => m.IsUnreachable).Select(m => new PeerLink(m.Id, LinkState.Down))],
            Certificates = Certificates,
            Storage = new StorageStatus { Bytes = status.StorageBytes, BytesInUse = StorageBytesInUse },
            State = HasState ? StateStatus.Of(View) : null,
        };
        return new Observation(_describeApis(own, _askedUsers), Members, Peers: []);
    }

    /// <inheritdoc/>
    public void AskAbout(IEnumerable<string> users) => _askedUsers = [.. users];

    /// <inheritdoc/>
    public void Attach(ApiDescriber describe) => _describeApis = describe;
}
