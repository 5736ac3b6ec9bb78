namespace PaxosStore.Simulator.Tests;

public class NetworkTests
{
    [Fact]
    public void A_one_way_cut_loses_only_the_messages_from_the_node_to_its_peer()
    {
        var network = new Network(new Plan(), new Counters());
        int[] nodes = [0, 1, 2];

        network.Cut(network.Links(new Fault(FaultKind.CutOneWay) { Peer = 2 }, node: 1), by: 1);

        var links = nodes.SelectMany(from => nodes.Select(to => (From: from, To: to)));
        Assert.Equal([(1, 2)], links.Where(link => network.Route(link.From, link.To, new long[2]) == 0));
    }
}
