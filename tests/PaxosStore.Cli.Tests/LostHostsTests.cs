using PaxosStore.Cli.Connections;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;

namespace PaxosStore.Cli.Tests;

/// <summary>Lost members that return must be able to reach their cluster's successor.</summary>
public sealed class LostHostsTests
{
    [Theory]
    [InlineData(0, "n1 n2 n3", "n1 n2", "n3 n4", false)] // one member is down, and one was removed
    [InlineData(0, "n1 n2 n3", "n3", "n1", true)] // before a recovery
    [InlineData(0, "n1 n2 n3", "n3", "n3", false)]
    [InlineData(2, "n3", "n3", "n1", true)] // after any number of recoveries
    [InlineData(1, "n1 n2 n3", "n1 n2 n3", "n1 n2 n3", false)] // all have returned
    public void The_certificate_of_a_lost_member_stays_valid(
        long order,
        string members,
        string running,
        string holders,
        bool refuses
    )
    {
        Observation[] answers = [.. running.Split().Select(name => Observe(name, members, new(Root: 1, order)))];
        var cluster = new Diagnosis(answers, ports: [], DateTimeOffset.UnixEpoch);

        AssertRefusal(refuses, () => LostHosts.RequireAdmitted(cluster, holders.Split()));
    }

    [Theory]
    [InlineData("n3 n4 n5", "n3 n4 n5", "n3", true)]
    [InlineData("n3 n4 n5", "n3 n4 n5", "n4", false)]
    [InlineData("n1 n3 n4", "n1 n3 n4", "n3", false)]
    [InlineData("n1 n3 n4", "n3 n4", "n3", true)]
    public void A_vacant_former_address_needs_a_way_in(string members, string running, string leaving, bool refuses)
    {
        var lineage = new LineageStatus(Root: 1, Order: 1, [UrlOf("n1"), UrlOf("n2"), UrlOf("n3")]);
        var cluster = new Diagnosis([.. running.Split().Select(name => Observe(name, members, lineage))], [], default);

        AssertRefusal(refuses, () => LostHosts.RequireReachable(cluster, IdOf(leaving)));

        // The CA's directory knows only members that run.
        AssertRefusal(refuses: true, () => LostHosts.RequireAdmitted(cluster, ["n4"]));
    }

    [Fact]
    public void A_member_that_was_only_added_holds_no_address()
    {
        var seen = Observe("n3", "n3", new(Root: 1, Order: 1, [UrlOf("n1"), UrlOf("n3")]));
        var added = new MemberInfo(IdOf("n1"), "", [UrlOf("n1")], [], IsNonVoting: true);
        seen = seen with { Members = [.. seen.Members, added] };

        AssertRefusal(refuses: true, () => LostHosts.RequireReachable(new([seen], [], default), IdOf("n3")));
        AssertRefusal(refuses: true, () => LostHosts.RequireAdmitted(new([seen], [], default), ["n1"]));
    }

    private static void AssertRefusal(bool refuses, Action check) =>
        Assert.Equal(refuses ? typeof(CtlException) : null, Record.Exception(check)?.GetType());

    private static ulong IdOf(string name) => name[^1];

    private static string UrlOf(string name) => $"https://{name}:2380";

    private static Observation Observe(string name, string members, LineageStatus lineage) =>
        new(
            new MemberStatus
            {
                ClusterId = 1,
                Id = IdOf(name),
                Name = name,
                Version = "1",
                Lineage = lineage,
            },
            [.. members.Split().Select(member => new MemberInfo(IdOf(member), member, [UrlOf(member)], [], false))],
            []
        );
}
