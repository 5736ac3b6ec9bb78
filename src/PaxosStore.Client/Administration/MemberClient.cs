using Etcdserverpb;
using PaxosStore.Client.Transport;

namespace PaxosStore.Client.Administration;

/// <summary>A member of the cluster.</summary>
/// <param name="Id">The member's ID.</param>
/// <param name="Name">The member's name; empty until it has started.</param>
/// <param name="PeerUrls">The URLs for other members.</param>
/// <param name="ClientUrls">The URLs for clients.</param>
/// <param name="IsVoting">Whether the member votes. etcd calls a non-voting member a learner.</param>
public sealed record ClusterMember(
    ulong Id,
    string Name,
    IReadOnlyList<string> PeerUrls,
    IReadOnlyList<string> ClientUrls,
    bool IsVoting
);

/// <summary>Lists and changes the cluster's members.</summary>
public sealed class MemberClient
{
    private readonly Connection _connection;

    internal MemberClient(Connection connection) => _connection = connection;

    /// <summary>Lists the members. A serializable read needs no quorum, but its result can be stale.</summary>
    public async Task<IReadOnlyList<ClusterMember>> ListAsync(
        bool serializable = false,
        CancellationToken cancellationToken = default
    )
    {
        var request = new MemberListRequest { Linearizable = !serializable };
        var reply = await _connection
            .CallAsync(
                CallKind.Read,
                request,
                static (member, request, options) => member.Cluster.MemberListAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return [.. reply.Members.Select(ToMember)];
    }

    /// <summary>Adds a member. Start its process afterwards.</summary>
    public async Task<ClusterMember> AddAsync(
        string peerUrl,
        bool isVoting = true,
        CancellationToken cancellationToken = default
    )
    {
        var request = new MemberAddRequest { PeerURLs = { peerUrl }, IsLearner = !isVoting };
        var reply = await _connection
            .CallAsync(
                CallKind.Write,
                request,
                static (member, request, options) => member.Cluster.MemberAddAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return ToMember(reply.Member);
    }

    /// <summary>Promotes a non-voting member to a voter. The member must have caught up with the leader.</summary>
    public Task PromoteAsync(ulong memberId, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new MemberPromoteRequest { ID = memberId },
            static (member, request, options) => member.Cluster.MemberPromoteAsync(request, options),
            cancellationToken
        );

    /// <summary>Changes a member's peer URL.</summary>
    public Task UpdateAsync(ulong memberId, string peerUrl, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new MemberUpdateRequest { ID = memberId, PeerURLs = { peerUrl } },
            static (member, request, options) => member.Cluster.MemberUpdateAsync(request, options),
            cancellationToken
        );

    /// <summary>Removes a member.</summary>
    public Task RemoveAsync(ulong memberId, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new MemberRemoveRequest { ID = memberId },
            static (member, request, options) => member.Cluster.MemberRemoveAsync(request, options),
            cancellationToken
        );

    private static ClusterMember ToMember(Member member) =>
        new(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], IsVoting: !member.IsLearner);
}
