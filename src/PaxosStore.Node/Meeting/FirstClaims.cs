using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Meeting;

/// <summary>
/// Delays a member's first election while a successor of its cluster may still answer its first claim. The wait follows
/// the speed of the link, and a peer that accepts no connection causes none. It is deterministic and does no I/O.
/// </summary>
/// <param name="options">The timeouts.</param>
/// <param name="hasAnswered">Returns whether a peer has answered as a member of this cluster.</param>
internal sealed class FirstClaims(PaxosOptions options, Func<MemberId, bool> hasAnswered)
{
    // The handshakes of TLS and Akka.Remote, those of the connection back, and the claim with its answer.
    private const int RoundTrips = 8;

    private readonly Dictionary<MemberId, TimeSpan> _awaitedUntil = [];
    private bool _hasHadLeader;

    /// <summary>Only the first connection counts, so that no peer can delay the election again and again.</summary>
    public void OnConnected(PeerConnected m, TimeSpan now)
    {
        var roundTrip = m.RoundTrip < options.ElectionTimeout ? m.RoundTrip : options.ElectionTimeout;
        _awaitedUntil.TryAdd(m.Peer, now + (RoundTrips * roundTrip));
    }

    /// <summary>Ends the wait for good, so that it never delays a failover.</summary>
    public void OnLeader() => _hasHadLeader = true;

    public bool DelaysElection(TimeSpan now) =>
        !_hasHadLeader && _awaitedUntil.Any(peer => now < peer.Value && !hasAnswered(peer.Key));
}
