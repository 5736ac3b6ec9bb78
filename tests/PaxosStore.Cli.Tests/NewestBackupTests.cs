using PaxosStore.Diagnostics;

namespace PaxosStore.Cli.Tests;

public sealed class NewestBackupTests
{
    [Theory]
    [InlineData(1, true)]
    [InlineData(120, false)]
    public void A_backup_that_only_a_peer_has_seen_counts_only_while_that_peer_reports(int silentSeconds, bool counts)
    {
        var bucket = new BucketStatus(TimeSpan.FromHours(1), Age: null);
        var own = new MemberStatus
        {
            Id = 1,
            Name = "n1",
            Version = "1",
            Links = [],
            Bucket = bucket,
        };
        var peer = own with { Id = 2, Name = "n2", Bucket = bucket with { Age = TimeSpan.Zero } };
        var seen = new Observation(own, [], [new AgedStatus(peer, TimeSpan.FromSeconds(silentSeconds))]);

        var newest = NewestBackup.FindUploaded(new Diagnosis([seen], ports: [], DateTimeOffset.UnixEpoch));

        Assert.Equal(counts, newest is not null);
    }
}
