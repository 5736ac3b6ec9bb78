using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using static PaxosStore.Testing.Checkers.TransactionChecker;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies that each rule rejects a forged log, and accepts the nearest legal one.</summary>
public class TransactionCheckerTests
{
    private static readonly KeyChange Taken = new(2, LockKey, "a");
    private static readonly KeyChange Written = new(9, FencedKey, "2");

    [Fact]
    public void A_write_needs_the_token_of_the_present_holder()
    {
        Assert.Equal("", Rules(new([Taken, Written], 2, 9)));
        Assert.Equal("fenced", Rules(new([Taken, new(3, LockKey, null), Written], 2, 9)));
        Assert.Equal("fenced", Rules(new([Taken, new(3, LockKey, "b"), Written], 2, 9)));

        var restore = new Restore(0, 0, 5, new Backup(2, [], new Dictionary<string, string>()));
        Assert.Equal("fenced", Rules(new([Taken, Written], 2, 9) { Restore = restore }));
    }

    [Theory]
    [InlineData(2, "")]
    [InlineData(3, "atomic")]
    public void The_puts_of_a_transaction_have_one_revision(long revision, string rules) =>
        Assert.Equal(rules, Rules(new([new(2, "register", "v"), new(revision, CopyKey, "v")], 2, 3)));

    private static string Rules(LogDump log) =>
        string.Join(' ', TransactionChecker.Check(log).Violations.Select(violation => violation.Split(':')[0]));
}
