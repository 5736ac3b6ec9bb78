namespace PaxosStore.Kv;

/// <summary>
/// What operators do with the cluster behind an <see cref="IKvStore"/>: members, leadership, space and backups. Any
/// member serves these requests, and forwards those that only the leader can carry out. All members are safe to call
/// from any thread and never block.
/// </summary>
public interface IStoreAdmin
{
    /// <summary>
    /// Adds a member. It has no vote until it has started and caught up. Then it gets one by itself, unless
    /// <paramref name="nonVoting"/>.
    /// </summary>
    /// <param name="peerUrl">The URL for its peers.</param>
    /// <param name="nonVoting">Whether it stays without a vote until <see cref="PromoteMemberAsync"/>.</param>
    /// <param name="cancellationToken">Gives up waiting; the outcome is then unknown.</param>
    /// <returns>The new member, with the id it must start under.</returns>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.PeerUrlExists"/>, <see cref="KvErrorCode.TooManyNonVoting"/>,
    /// <see cref="KvErrorCode.UnhealthyCluster"/>, or as for <see cref="IKvStore.ExecuteAsync"/>.
    /// </exception>
    ValueTask<MemberInfo> AddMemberAsync(string peerUrl, bool nonVoting, CancellationToken cancellationToken);

    /// <summary>
    /// Removes a member, which stops by itself when it learns of it. A leader that is removed hands over first.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.MemberNotFound"/>, <see cref="KvErrorCode.UnhealthyCluster"/> (too few started voters
    /// would be left), …
    /// </exception>
    ValueTask RemoveMemberAsync(ulong id, CancellationToken cancellationToken);

    /// <summary>Changes the URL of a member for its peers.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.MemberNotFound"/>, <see cref="KvErrorCode.PeerUrlExists"/>, …
    /// </exception>
    ValueTask UpdateMemberAsync(ulong id, string peerUrl, CancellationToken cancellationToken);

    /// <summary>Gives a non-voting member its vote.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.MemberNotFound"/>, <see cref="KvErrorCode.MemberVotesAlready"/>,
    /// <see cref="KvErrorCode.NonVotingNotReady"/> (it has not caught up with the leader's log), …
    /// </exception>
    ValueTask PromoteMemberAsync(ulong id, CancellationToken cancellationToken);

    /// <summary>Makes another voter lead. Completes when it does.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.NotLeader"/> when this node does not lead, <see cref="KvErrorCode.BadLeaderTarget"/> when
    /// the target has no vote, <see cref="KvErrorCode.Timeout"/> when the target did not take over.
    /// </exception>
    ValueTask MoveLeaderAsync(ulong target, CancellationToken cancellationToken);

    /// <summary>
    /// Returns free space of this node's storage to the file system, in slices. Reads and writes go on.
    /// </summary>
    ValueTask DefragmentAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Opens a backup of this node's current state: a database that etcd's tools and <c>paxosctl snapshot restore</c>
    /// read.
    /// </summary>
    IStoreBackup OpenBackup();
}

/// <summary>A backup that is being read. It pins the history that it covers until it is disposed.</summary>
public interface IStoreBackup : IDisposable
{
    /// <summary>Length of the whole backup in bytes.</summary>
    long Length { get; }

    /// <summary>
    /// The bytes in order, produced while they are read. Each piece is valid until the next is asked for. The last one
    /// is the SHA-256 of all before it.
    /// </summary>
    /// <exception cref="KvException">While reading: the node is stopping.</exception>
    IEnumerable<ReadOnlyMemory<byte>> Pieces();
}
