namespace PaxosStore.Consensus.Tests;

/// <summary>Counts the messages between members for one request, because each costs two system calls.</summary>
public class PeerMessageCountTests
{
    [Theory]
    [InlineData(3, "propose n1 x", 6)]
    [InlineData(3, "read n1 from n1", 2)]
    [InlineData(3, "read n2 from n1", 2)]
    [InlineData(3, "read n3 from n1", 2)]
    [InlineData(4, "read n2 from n1", 8)]
    [InlineData(5, "read n2 from n1", 10)]
    public void A_lone_request_takes_this_many_peer_messages(int voters, string request, int expected)
    {
        string[] election = [$"members {voters}", "tick n1", "time +1300", "tick n1", "deliver all"];

        var output = Script.Run([.. election, request, "deliver all"]).Split(request)[1];

        var lines = output.Split('\n').Select(line => line.Trim().Split(' ', '.'));
        Assert.Equal(expected, lines.Count(words => words is [var from, ">", var to, ..] && from != to));
        Assert.Matches("Facade ReadBarrier |n3 applies", output);
    }
}
