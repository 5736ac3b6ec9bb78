using PaxosStore.Consensus;
using PaxosStore.Node.Integrity;

namespace PaxosStore.Node.Tests.Integrity;

/// <summary>
/// A member's state is corrupt if a majority disagrees with its checksum. If no checksum has a majority, all
/// conflicting states count as corrupt.
/// </summary>
public sealed class ChecksumLedgerTests
{
    private static readonly Slot At = new(256);
    private static readonly Configuration Three = Voters(1, 2, 3);

    private readonly ChecksumLedger _ledger = new();

    [Fact]
    public void Matching_or_missing_checksums_do_not_indicate_corruption()
    {
        _ledger.AddLocal(At, 7);
        Assert.Null(FindCorruptSlot(1, Three));
        AddPeer(2, 7);
        Assert.Null(FindCorruptSlot(1, Three));
        AddPeer(3, 7);
        Assert.Null(FindCorruptSlot(1, Three));
    }

    [Fact]
    public void Corruption_requires_a_mismatch_with_both_other_voters()
    {
        _ledger.AddLocal(At, 7);
        AddPeer(2, 8);
        Assert.Null(FindCorruptSlot(1, Three));
        AddPeer(3, 8);
        Assert.Equal(At, FindCorruptSlot(1, Three));
    }

    [Fact]
    public void A_member_that_matches_the_majority_is_not_corrupt()
    {
        _ledger.AddLocal(At, 7);
        AddPeer(2, 8);
        AddPeer(3, 7);
        Assert.Null(FindCorruptSlot(1, Three));
    }

    [Fact]
    public void A_member_counts_as_corrupt_when_all_checksums_differ()
    {
        _ledger.AddLocal(At, 7);
        AddPeer(2, 8);
        AddPeer(3, 9);
        Assert.Equal(At, FindCorruptSlot(1, Three));
    }

    [Fact]
    public void A_mismatch_in_a_two_member_cluster_counts_as_corruption()
    {
        _ledger.AddLocal(At, 7);
        AddPeer(2, 8);
        Assert.Equal(At, FindCorruptSlot(1, Voters(1, 2)));
    }

    [Fact]
    public void A_non_voting_member_is_checked_but_does_not_count_toward_the_majority()
    {
        var withNonVoting = new Configuration([new NodeId(1), new NodeId(2), new NodeId(3)], [new NodeId(4)]);
        _ledger.AddLocal(At, 7);
        AddPeer(4, 8);
        AddPeer(2, 7);
        Assert.Null(FindCorruptSlot(1, withNonVoting));

        var nonVoting = new ChecksumLedger();
        nonVoting.AddLocal(At, 8);
        nonVoting.AddPeer(new NodeId(1), At, 7);
        Assert.Null(nonVoting.FindCorruptSlot(new NodeId(4), withNonVoting));
        nonVoting.AddPeer(new NodeId(2), At, 7);
        Assert.Equal(At, nonVoting.FindCorruptSlot(new NodeId(4), withNonVoting));
    }

    [Fact]
    public void Early_peer_checksums_are_compared_when_the_local_checksum_arrives()
    {
        AddPeer(2, 8);
        AddPeer(3, 8);
        Assert.Null(FindCorruptSlot(1, Three));
        _ledger.AddLocal(At, 7);
        Assert.Equal(At, FindCorruptSlot(1, Three));
    }

    [Fact]
    public void Checksums_for_old_or_unscheduled_slots_are_discarded()
    {
        _ledger.AddPeer(new NodeId(2), At.Next, 8);
        for (var i = 1; i <= 1000; i++)
        {
            Assert.True(ChecksumLedger.IsDue(new Slot(i * 256)));
            _ledger.AddPeer(new NodeId(2), new Slot(i * 256), 8);
            _ledger.AddPeer(new NodeId(3), new Slot(i * 256), 8);
        }

        _ledger.AddLocal(At, 7);
        Assert.Null(FindCorruptSlot(1, Three));
        _ledger.AddLocal(new Slot(1000 * 256), 7);
        Assert.Equal(new Slot(1000 * 256), FindCorruptSlot(1, Three));
    }

    private static Configuration Voters(params ulong[] ids) => new(ids.Select(id => new NodeId(id)));

    private void AddPeer(ulong node, UInt128 checksum) => _ledger.AddPeer(new NodeId(node), At, checksum);

    private Slot? FindCorruptSlot(ulong self, Configuration configuration) =>
        _ledger.FindCorruptSlot(new NodeId(self), configuration);
}
