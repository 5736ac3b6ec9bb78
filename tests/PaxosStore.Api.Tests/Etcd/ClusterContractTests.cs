using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Tests etcd's requests to add, update and remove members.</summary>
public sealed class ClusterContractTests : IAsyncLifetime
{
    private const string Peer = "http://127.0.0.1:2390";

    private ApiHost _api = null!;

    private Cluster.ClusterClient Members => _api.Client.Cluster;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task MemberList_returns_the_members_and_a_header_without_a_revision()
    {
        var list = await Members.MemberListAsync(new MemberListRequest { Linearizable = true });
        Assert.Equal((0L, 7ul), (list.Header.Revision, list.Header.RaftTerm));
        var member = Assert.Single(list.Members);
        Assert.Equal((0x22ul, "one", "http://127.0.0.1:2379"), (member.ID, member.Name, member.ClientURLs[0]));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_new_member_is_listed_as_a_learner(bool learner)
    {
        var reply = await Members.MemberAddAsync(new MemberAddRequest { PeerURLs = { Peer }, IsLearner = learner });
        Assert.Equal((0L, 7ul), (reply.Header.Revision, reply.Header.RaftTerm));
        Assert.Equal(
            (Peer, "", true),
            (Assert.Single(reply.Member.PeerURLs), reply.Member.Name, reply.Member.IsLearner)
        );
        Assert.Empty(reply.Member.ClientURLs);
        Assert.Equal([InMemoryKvStore.Self, reply.Member.ID], reply.Members.Select(m => m.ID));
        Assert.Equal(reply.Members, (await Members.MemberListAsync(new MemberListRequest())).Members);
    }

    [Fact]
    public async Task A_member_can_be_updated_promoted_and_removed()
    {
        var id = (await Members.MemberAddAsync(new MemberAddRequest { PeerURLs = { Peer } })).Member.ID;
        var updated = await Members.MemberUpdateAsync(
            new MemberUpdateRequest { ID = id, PeerURLs = { "http://127.0.0.1:2391" } }
        );
        Assert.Equal(["http://127.0.0.1:2391"], updated.Members.Single(m => m.ID == id).PeerURLs);

        _api.Store.Members = [.. _api.Store.Members.Select(m => m.Id == id ? m with { Name = "two" } : m)];
        Assert.False(
            (await Members.MemberPromoteAsync(new MemberPromoteRequest { ID = id }))
                .Members.Single(m => m.ID == id)
                .IsLearner
        );
        Assert.Single((await Members.MemberRemoveAsync(new MemberRemoveRequest { ID = id })).Members);
    }

    [Theory]
    [InlineData()]
    [InlineData("")]
    [InlineData("foo")]
    [InlineData("ftp://127.0.0.1:1")]
    [InlineData("http://127.0.0.1")]
    [InlineData("http://127.0.0.1:1/")]
    [InlineData("http://127.0.0.1:1/path")]
    [InlineData("http://127.0.0.1:99999")]
    [InlineData("http://127.0.0.1:0")]
    [InlineData("http://a b:1")]
    [InlineData("unix://127.0.0.1:1")]
    [InlineData("https://127.0.0.1")]
    [InlineData(Peer, "http://127.0.0.1:2391")]
    public async Task Invalid_peer_urls_are_rejected(params string[] urls)
    {
        const string text = "etcdserver: given member URLs are invalid";
        var update = new MemberUpdateRequest { ID = InMemoryKvStore.Self };
        update.PeerURLs.AddRange(urls);
        var add = new MemberAddRequest();
        add.PeerURLs.AddRange(urls);
        await AssertRpcErrorAsync(StatusCode.InvalidArgument, text, Members.MemberAddAsync(add));
        await AssertRpcErrorAsync(StatusCode.InvalidArgument, text, Members.MemberUpdateAsync(update));
        Assert.Single(_api.Store.Members);
    }

    [Fact]
    public async Task Membership_errors_match_etcd()
    {
        const string exists = "etcdserver: Peer URLs already exists";
        const string unknown = "etcdserver: member not found";
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            exists,
            Members.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:2380" } })
        );
        var id = (await Members.MemberAddAsync(new MemberAddRequest { PeerURLs = { Peer }, IsLearner = true }))
            .Member
            .ID;
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: too many learner members in cluster",
            Members.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:2391" }, IsLearner = true })
        );
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            exists,
            Members.MemberUpdateAsync(new MemberUpdateRequest { ID = id, PeerURLs = { "http://127.0.0.1:2380" } })
        );
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: can only promote a learner member which is in sync with leader",
            Members.MemberPromoteAsync(new MemberPromoteRequest { ID = id })
        );
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: can only promote a learner member",
            Members.MemberPromoteAsync(new MemberPromoteRequest { ID = InMemoryKvStore.Self })
        );
        await AssertRpcErrorAsync(
            StatusCode.NotFound,
            unknown,
            Members.MemberPromoteAsync(new MemberPromoteRequest { ID = 5 })
        );
        await AssertRpcErrorAsync(
            StatusCode.NotFound,
            unknown,
            Members.MemberRemoveAsync(new MemberRemoveRequest { ID = 5 })
        );
        await AssertRpcErrorAsync(
            StatusCode.NotFound,
            unknown,
            Members.MemberUpdateAsync(new MemberUpdateRequest { ID = 5, PeerURLs = { Peer } })
        );
        await AssertRpcErrorAsync(
            StatusCode.Unknown,
            "etcdserver: re-configuration failed due to not enough started members",
            Members.MemberRemoveAsync(new MemberRemoveRequest { ID = InMemoryKvStore.Self })
        );
        _api.Store.Fault = new KvException(KvErrorCode.ReconfigurationInProgress);
        await AssertRpcErrorAsync(
            StatusCode.Unavailable,
            "etcdserver: another membership change is in progress, try again shortly",
            Members.MemberRemoveAsync(new MemberRemoveRequest { ID = id })
        );
    }
}
