using Microsoft.Extensions.Logging;

namespace PaxosStore.Node;

/// <summary>The member's log messages, each with its own event id.</summary>
internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Information, "member={Member} cluster={Cluster} members={Members} data={DataDirectory}")]
    public static partial void Identity(
        this ILogger log,
        string member,
        string cluster,
        int members,
        string dataDirectory
    );

    [LoggerMessage(
        2,
        LogLevel.Information,
        "journal replayed chosen={Chosen} last={Last} promised={Promised} took={Milliseconds}ms"
    )]
    public static partial void Recovered(this ILogger log, long chosen, long last, string promised, long milliseconds);

    [LoggerMessage(3, LogLevel.Information, "leading round={Round}")]
    public static partial void Leading(this ILogger log, long round);

    [LoggerMessage(4, LogLevel.Warning, "stepped down round={Round}")]
    public static partial void SteppedDown(this ILogger log, long round);

    [LoggerMessage(
        170,
        LogLevel.Warning,
        "handing over, because this member's disk or applied state lags behind the others: check its disk and CPU"
    )]
    public static partial void LeaderLags(this ILogger log);

    [LoggerMessage(5, LogLevel.Information, "following leader={Leader}")]
    public static partial void Following(this ILogger log, string leader);

    [LoggerMessage(6, LogLevel.Warning, "no leader")]
    public static partial void NoLeader(this ILogger log);

    [LoggerMessage(
        230,
        LogLevel.Warning,
        "this member is {Outage}. It sends its clients to the other members, and returns by itself"
    )]
    public static partial void OutOfService(this ILogger log, string outage);

    [LoggerMessage(231, LogLevel.Information, "this member accepts clients again")]
    public static partial void InService(this ILogger log);

    [LoggerMessage(7, LogLevel.Warning, "the actor system did not stop within {Seconds} s")]
    public static partial void StopTimedOut(this ILogger log, double seconds);

    [LoggerMessage(8, LogLevel.Information, "members {Configuration}")]
    public static partial void Configured(this ILogger log, string configuration);

    [LoggerMessage(9, LogLevel.Information, "snapshot written slot={Slot} bytes={Bytes}")]
    public static partial void SnapshotWritten(this ILogger log, long slot, long bytes);

    [LoggerMessage(
        10,
        LogLevel.Warning,
        "failed to write a snapshot at slot={Slot}; the member tries again, and the log grows until then: {Reason}"
    )]
    public static partial void SnapshotFailed(this ILogger log, long slot, string reason);

    [LoggerMessage(12, LogLevel.Information, "catching up from a snapshot slot={Slot} piece={Piece} of {Count}")]
    public static partial void SnapshotPiece(this ILogger log, long slot, int piece, int count);

    [LoggerMessage(13, LogLevel.Information, "caught up from a snapshot slot={Slot} bytes={Bytes}")]
    public static partial void SnapshotInstalled(this ILogger log, long slot, long bytes);

    [LoggerMessage(90, LogLevel.Warning, "applying slot {Slot} ({Commands}) has taken {Milliseconds} ms")]
    public static partial void SlowApply(this ILogger log, long slot, string commands, long milliseconds);

    [LoggerMessage(
        91,
        LogLevel.Warning,
        "cancelled a backup, because clients and the old versions that backups keep need more than "
            + "{MaxBytes} bytes of memory: save one backup at a time, or raise the memory limit"
    )]
    public static partial void PinCancelled(this ILogger log, long maxBytes);

    [LoggerMessage(14, LogLevel.Warning, "a snapshot from a peer is unusable: {Reason}")]
    public static partial void SnapshotRejected(this ILogger log, string reason);

    [LoggerMessage(
        15,
        LogLevel.Warning,
        "failed to delete old journal records; the next truncation tries again: {Reason}"
    )]
    public static partial void JournalTruncationFailed(this ILogger log, string reason);

    [LoggerMessage(
        140,
        LogLevel.Error,
        "the journal can't be read for a member that lags, so that member gets a snapshot. Check the disk or the "
            + "database, and take a backup: {Reason}"
    )]
    public static partial void JournalReadFailed(this ILogger log, string reason);

    [LoggerMessage(17, LogLevel.Information, "snapshot loaded slot={Slot} bytes={Bytes} took={Milliseconds}ms")]
    public static partial void SnapshotLoaded(this ILogger log, long slot, long bytes, long milliseconds);

    [LoggerMessage(18, LogLevel.Information, "joining: {What}")]
    public static partial void Joining(this ILogger log, string what);

    [LoggerMessage(
        180,
        LogLevel.Warning,
        "replacing member={Member}, which is silent, by a new member name={Name} peer={PeerUrl} without its data"
    )]
    public static partial void ReplacingMember(this ILogger log, string member, string name, string peerUrl);

    [LoggerMessage(
        9130,
        LogLevel.Error,
        "this member has voted from an old copy of its directory, as member={Witness} shows, so acknowledged writes may "
            + "be lost. It keeps its vote, and raises the alarm CORRUPT. Keep the directory of any member that stops, "
            + "and see CORRUPT in docs/operate/recovery.md"
    )]
    public static partial void VotedFromOldCopy(this ILogger log, string witness);

    [LoggerMessage(
        182,
        LogLevel.Warning,
        "the member list has this member's address; remove the option members-moved once 'paxosctl member list' "
            + "shows all new addresses"
    )]
    public static partial void MoveRecorded(this ILogger log);

    [LoggerMessage(
        19,
        LogLevel.Error,
        "{Directory} is damaged ({Reason}), so the member asks the others to replace it, and then sets the data aside"
    )]
    public static partial void DirectoryDamaged(this ILogger log, string directory, string reason);

    [LoggerMessage(20, LogLevel.Warning, "{What}")]
    public static partial void NewCluster(this ILogger log, string what);

    [LoggerMessage(21, LogLevel.Information, "handed leadership over to {Leader}")]
    public static partial void HandedOver(this ILogger log, string leader);

    [LoggerMessage(22, LogLevel.Error, "the log or state differs from that of member={Member} at slot={Slot}")]
    public static partial void StateDiffers(this ILogger log, string member, long slot);

    [LoggerMessage(23, LogLevel.Information, "connected to peer={Address}")]
    public static partial void PeerConnected(this ILogger log, string address);

    [LoggerMessage(24, LogLevel.Warning, "lost the connection to peer={Address}; the member will reconnect")]
    public static partial void PeerLost(this ILogger log, string address);

    [LoggerMessage(25, LogLevel.Warning, "no connection to peer={Address}, retrying: {Reason}")]
    public static partial void PeerUnreachable(this ILogger log, string address, string reason);

    [LoggerMessage(27, LogLevel.Information, "this member votes from now on")]
    public static partial void Votes(this ILogger log);

    [LoggerMessage(
        50,
        LogLevel.Warning,
        "the last write of the journal is unreadable, as after a power failure; the member drops it"
    )]
    public static partial void LastWriteUnreadable(this ILogger log);

    [LoggerMessage(
        40,
        LogLevel.Warning,
        "authentication was disabled by 'paxosctl offline auth-off': all clients have full access until "
            + "'paxosctl auth enable'"
    )]
    public static partial void AuthSwitchedOff(this ILogger log);

    [LoggerMessage(42, LogLevel.Warning, "'paxosctl offline {Command}' waits for a majority: {Obstacle}")]
    public static partial void AuthOffWaits(this ILogger log, string command, string obstacle);

    [LoggerMessage(
        43,
        LogLevel.Warning,
        "the request of 'paxosctl offline {Command}' has ended, and authentication is enabled: if nobody can sign "
            + "in, run it again on a majority of the voters"
    )]
    public static partial void AuthOffEnded(this ILogger log, string command);

    [LoggerMessage(9002, LogLevel.Information, "root has a new password")]
    public static partial void RootPasswordChanged(this ILogger log);

    [LoggerMessage(
        60,
        LogLevel.Information,
        "certificate replaced file={File} subject={Subject} valid-until={Until:u}"
    )]
    public static partial void TlsReplaced(this ILogger log, string file, string subject, DateTime until);

    [LoggerMessage(
        61,
        LogLevel.Warning,
        "TLS files have changed but can't be used; keeping the previous ones: {Reason}"
    )]
    public static partial void TlsReloadFailed(this ILogger log, string reason);

    [LoggerMessage(
        62,
        LogLevel.Warning,
        "the certificate is expired or not yet valid and will be rejected: replace it file={File} "
            + "valid-from={From:u} valid-until={Until:u}"
    )]
    public static partial void CertificateNotValidNow(this ILogger log, string file, DateTime from, DateTime until);

    [LoggerMessage(63, LogLevel.Warning, "certificate refused from={Remote} subject={Subject}: {Reason}")]
    public static partial void CertificateRefused(this ILogger log, string remote, string subject, string reason);

    [LoggerMessage(127, LogLevel.Warning, "connections closed count={Count} subject={Subject}: {Reason}")]
    public static partial void ConnectionsClosed(this ILogger log, int count, string subject, string reason);

    [LoggerMessage(65, LogLevel.Warning, "a handshake on the peer port failed from={Caller}: {Reason}")]
    public static partial void HandshakeFailed(this ILogger log, string caller, string reason);

    [LoggerMessage(
        183,
        LogLevel.Error,
        "two processes claim to be the member at {PeerUrl}; refusing the one that calls from {Caller}, because the "
            + "other answers at that URL: stop it, since it runs with a copy of the member's directory or options"
    )]
    public static partial void TwinRefused(this ILogger log, string peerUrl, string caller);

    [LoggerMessage(
        184,
        LogLevel.Warning,
        "a process at {SenderUrl} claims to be member={Member}, whose peer URL is {PeerUrl}: stop it if it runs on a "
            + "copy of the member's directory, or run 'paxosctl member update' if the member has moved"
    )]
    public static partial void OtherAddress(this ILogger log, string senderUrl, string member, string peerUrl);

    [LoggerMessage(
        185,
        LogLevel.Warning,
        "this voter has just started, and does not run for leader until it hears from a leader or from the standby "
            + "{Standby}, which may have taken over. Repair the link to the standby, or start it. If you are sure that "
            + "it has not taken over, run on this host: paxosctl start-without-standby"
    )]
    public static partial void AwaitingStandby(this ILogger log, string standby);

    [LoggerMessage(186, LogLevel.Warning, "this voter runs for leader without the standby, as an operator has asked")]
    public static partial void StartingWithoutStandby(this ILogger log);

    [LoggerMessage(205, LogLevel.Information, "the former member name={Name} at {PeerUrl} is fenced")]
    public static partial void FormerMemberFenced(this ILogger log, string name, string peerUrl);

    [LoggerMessage(66, LogLevel.Warning, "a connection to the peer port could not be accepted: {Reason}")]
    public static partial void NotAccepted(this ILogger log, string reason);

    [LoggerMessage(
        68,
        LogLevel.Warning,
        "a message from peer={Peer} failed its checksum; the member has discarded it and closed the connection. If "
            + "this recurs, check the network cards, switches and proxies between the two hosts"
    )]
    public static partial void FrameDamaged(this ILogger log, string peer);

    [LoggerMessage(67, LogLevel.Warning, "closed the connection of a peer that sent a malformed message: {Reason}")]
    public static partial void MalformedPeerMessage(this ILogger log, string reason);
}
