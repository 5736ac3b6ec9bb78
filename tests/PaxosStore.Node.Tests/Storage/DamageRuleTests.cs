using PaxosStore.Consensus;
using PaxosStore.Node.Values;

namespace PaxosStore.Node.Tests.Storage;

/// <summary>A member with a damaged value gives up only if that costs no quorum.</summary>
public sealed class DamageRuleTests
{
    /// <summary>
    /// Each letter is a voter: <c>s</c> is the member itself, and a peer is well, damaged, absent, or
    /// cut off from the other peers.
    /// </summary>
    [Theory]
    [InlineData("sww", true)]
    [InlineData("sdw", true)]
    [InlineData("dsw", false)]
    [InlineData("sdd", false)]
    [InlineData("swa", false)]
    [InlineData("scc", false)]
    [InlineData("swwwc", true)]
    [InlineData("sw", false)]
    [InlineData("s", false)]
    [InlineData("swwwa", true)]
    [InlineData("swwaa", false)]
    public void One_member_at_a_time_gives_up_while_the_others_are_a_quorum(string voters, bool mayGiveUp)
    {
        var ids = voters.Select((_, index) => new MemberId((ulong)index + 1)).ToArray();
        var others = Enumerable
            .Range(0, voters.Length)
            .Where(index => voters[index] is 'w' or 'd' or 'c')
            .Select(index => new WorkingVoter(
                ids[index],
                voters[index] == 'd',
                voters[index] == 'c' ? [.. ids.Where(id => id != ids[index])] : []
            ));
        var self = ids[voters.IndexOf('s', StringComparison.Ordinal)];

        Assert.Equal(mayGiveUp, DamageRule.MayGiveUp(new Configuration([.. ids]), self, [.. others]));
    }
}
