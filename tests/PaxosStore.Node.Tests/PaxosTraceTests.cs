using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Tests.Actors;

namespace PaxosStore.Node.Tests;

public sealed class PaxosTraceTests
{
    private readonly FakeLogger _trace = new();

    [Fact]
    public async Task The_trace_tells_a_change_of_the_leader_and_a_write_by_names_and_without_the_data()
    {
        string[] names = ["a", "b", "c"];
        await using var cluster = await new InProcessCluster { Trace = _trace }.BootstrapAsync(names);
        var former = await cluster.LeaderAsync();
        var others = names.Except([former]).ToArray();

        await cluster.StopAsync(former);
        await cluster.PutAsync(others[0], "secret-key", "secret-value");

        var text = string.Join('\n', _trace.Collector.GetSnapshot().Select(line => line.Message));
        var member = $"[{others[0]}{others[1]}]";
        Assert.Matches(
            new Regex(
                $@"(?<l>{member})/proposer -> (?!\k<l>)(?<p>[abc])/acceptor Prepare (?<b>ballot \d+\.\k<l>) .*"
                    + @"\k<p>/acceptor -> \k<l>/proposer Promise \k<b> .*"
                    + @"\k<l>/proposer -> (?!\k<l>)(?<v>[abc])/acceptor Accept \k<b> (?<s>slots? [\d-]+)\n.*"
                    + @"\k<v>/acceptor -> \k<l>/proposer Accepted \k<b> \k<s>",
                RegexOptions.Singleline
            ),
            text
        );
        Assert.Contains("/learner LocallyAccepted ballot", text, StringComparison.Ordinal);
        Assert.DoesNotMatch(@"secret|Confirm |Confirmed|Ping|Pong|Seen|Journal|Checksum|[0-9a-f]{12}", text);
    }

    [Fact]
    public void A_line_has_fields_for_a_structured_log()
    {
        using var bench = new ActorBench();
        var (self, name) = (bench.Member.Self, bench.Member.Settings.Name);
        var accepted = new Accepted(new Ballot(2, self), new Slot(5), Count: 3);

        CreateRoutes(bench).Send([new Outgoing(new MemberId(0xbeef), Role.Proposer, accepted)], Role.Acceptor);

        var line = Assert.Single(_trace.Collector.GetSnapshot());
        Assert.Equal($"{name}/acceptor -> beef/proposer Accepted ballot 2.{name} slots 5-7", line.Message);
        Assert.Equal(
            $"Sender={name} SenderRole=acceptor Receiver=beef ReceiverRole=proposer Type=Accepted Ballot=2.{name} Slot=5",
            string.Join(' ', line.StructuredState!.Select(field => $"{field.Key}={field.Value}"))
        );
    }

    [Fact]
    public void A_watermark_that_the_heartbeats_repeat_has_one_line()
    {
        using var bench = new ActorBench();
        var routes = CreateRoutes(bench);

        foreach (var slot in (long[])[5, 5, 6, 6])
        {
            var watermark = new ChosenUpTo(new Ballot(2, bench.Member.Self), new Slot(slot));
            routes.Send(new Outgoing(new MemberId(0xbeef), Role.Learner, watermark), Role.Proposer);
        }

        Assert.Equal(["5", "6"], _trace.Collector.GetSnapshot().Select(line => line.GetStructuredStateValue("Slot")));
    }

    [Fact]
    public void A_trace_that_is_off_allocates_nothing()
    {
        using var bench = new ActorBench();
        var routes = CreateRoutes(bench);
        _trace.ControlLevel(LogLevel.Trace, enabled: false);
        var peer = new MemberId(0xbeef);

        // A heartbeat is never traced, so it shows what sending alone allocates.
        var heartbeat = Measure(new Confirm(new Ballot(2, peer), 1, Slot.Zero));
        var vote = Measure(new Accepted(new Ballot(2, peer), new Slot(5), Count: 1));

        Assert.Equal(heartbeat, vote);

        long Measure(Message message)
        {
            Outgoing[] messages = [new(peer, Role.Proposer, message)];
            routes.Send(messages, Role.Acceptor);
            var before = GC.GetAllocatedBytesForCurrentThread();
            routes.Send(messages, Role.Acceptor);
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    private Routes CreateRoutes(ActorBench bench) =>
        new(bench.Member.Facts, ownUrl: "", new PaxosTrace(_trace, bench.Member.Settings, bench.Member.Facts));
}
