using PaxosStore.Testing;
using PaxosStore.Testing.ClientCheck;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Judges forged logs of the client check. Times are in seconds, and the fault lasts from 1 to 36.</summary>
public class ClientLogTests
{
    [Theory]
    [InlineData("2 a write,3 a failed,4 a write,5 a done 7,5 a saw 7", "3.0 s, 1 failed")]
    [InlineData("2 a exists 7,22 a saw 8", "20.0 s")]
    [InlineData("2 a read,3 b saw 7,4 a done 6,4 a saw 7", "2.0 s")]
    public void Waits_and_failed_calls_are_no_loss(string lines, string cell)
    {
        Assert.Equal(cell, Judge(lines).ToString());
        Assert.False(Judge(lines).IsWorseThan(default));
    }

    [Theory]
    [InlineData("2 b saw 7,37 a saw 7", "35.0 s, **1 silent**")]
    [InlineData("2 a saw 6,2 b saw 6,30 b saw 7", "16.0 s, **1 silent**")]
    [InlineData("2 a ended,3 b saw 7", "0.0 s, **1 ended**")]
    [InlineData("2 a lost,3 a lost", "0.0 s, **1 lost**")]
    [InlineData("2 a write,2 a failed,3 a read,3 a done 0,37 a write,37 a done 0", "35.0 s, 1 failed, **1 stuck**")]
    public void A_loss_is_a_fault_unless_the_original_has_it_too(string lines, string cell)
    {
        var seen = Judge(lines);

        Assert.Equal(cell, seen.ToString());
        Assert.True(seen.IsWorseThan(default));
        Assert.False(seen.IsWorseThan(seen));
    }

    [Fact]
    public void A_stale_read_is_always_a_fault()
    {
        var seen = Judge("2 b saw 7,3 a read,4 a done 6,4 a saw 7");

        Assert.Equal(1, seen.StaleReads);
        Assert.True(seen.IsWorseThan(seen));
    }

    [Fact]
    public void The_documentation_shows_the_published_results()
    {
        var table = new ResultTable().Load(ResultTable.Published);

        GeneratedSection.Verify("docs/failures.md", "results", table.ToMarkdown(Row.All));
    }

    private static Experience Judge(string lines)
    {
        var text = lines.Split(',').Select(line => line.Split(' ', 2)).Select(w => $"@ {w[0]}000 {w[1]}\n");
        return new ClientLog(string.Concat(text)).Judge(start: 1_000, healed: 36_000, end: 46_000);
    }
}
