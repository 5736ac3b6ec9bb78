using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Cluster.Tests.Checkers;

/// <summary>Verifies the checks of histories in which clients of several APIs take part.</summary>
public class MixedHistoryTests
{
    // Revision 3 belongs to a znode.
    private static readonly LogDump Log = new([new(2, "k", "a"), new(4, "k", "b")], 2, 5);

    private static readonly Operation[] Writes =
    [
        Put(ClientKind.Etcd, 10, "k", "a", revision: 2),
        Put(ClientKind.ZooKeeper, 20, "/z", "z", revision: 3),
        Put(ClientKind.Consul, 30, "k", "b", revision: 0),
    ];

    [Fact]
    public void A_Consul_read_reports_the_revision_of_its_value() =>
        Assert.Equal("clean", Check(Get(ClientKind.Consul, 25, "k", "a", revision: 2)));

    [Theory]
    [InlineData(ClientKind.Consul, "k", "a", 2)]
    [InlineData(ClientKind.DotNet, "k", "a", 3)]
    [InlineData(ClientKind.ZooKeeper, "/z", "z", 3)]
    public void A_read_must_follow_a_write_of_another_API(ClientKind api, string key, string seen, long revision) =>
        Assert.Contains("stale read", Check(Get(api, 40, key, seen, revision)), StringComparison.Ordinal);

    [Fact]
    public void A_Consul_write_must_be_in_the_log() =>
        Assert.Contains(
            "lost acknowledged write",
            Check(Put(ClientKind.Consul, 40, "k", "c", revision: 0)),
            StringComparison.Ordinal
        );

    [Fact]
    public void A_znode_write_has_a_revision_of_its_own() =>
        Assert.Contains(
            "shares revision 4",
            Check(Put(ClientKind.ZooKeeper, 30, "/z", "y", revision: 4)),
            StringComparison.Ordinal
        );

    [Fact]
    public void A_run_is_valid_only_if_every_kind_of_client_got_a_reply()
    {
        var last = Put(ClientKind.DotNet, 40, "k", "c", revision: 5);
        var read = Get(ClientKind.Http, 25, "k", "a", revision: 2);
        bool IsValid(Operation more, int before = RunOptions.MinOperations) =>
            RunOptions.IsValid(
                before,
                ClientCounts.Of(
                    BlackboxRun.PlanOf(seed: 1).ClientKinds,
                    [.. Writes, read, read with { Api = ClientKind.Go }, more],
                    []
                )
            );

        Assert.True(IsValid(last));
        Assert.False(IsValid(last, before: RunOptions.MinOperations - 1));
        Assert.False(IsValid(last with { Outcome = Outcome.Info }));
    }

    private static string Check(Operation more) => RevisionChecker.Check([.. Writes, more], Log).ToString();

    private static Operation Put(ClientKind api, long call, string key, string value, long revision) =>
        Get(api, call, key, seen: null, revision) with
        {
            Kind = OperationKind.Put,
            Value = value,
        };

    private static Operation Get(ClientKind api, long call, string key, string? seen, long revision) =>
        new()
        {
            Api = api,
            Client = (int)api,
            Member = "n1",
            Kind = OperationKind.Get,
            Key = key,
            Seen = seen,
            Revision = revision,
            Call = call,
            Return = call + 1,
            Outcome = Outcome.Ok,
        };
}
