using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Measures the round trip to each other member and counts the pings without an answer. Every Akka actor answers
/// <see cref="Identify"/> by itself, so the members need no code for it. This member's status accompanies each
/// ping.
/// </summary>
internal sealed class PeerPings(MemberContext context, PaxosKvStore store) : UntypedActor, IWithTimers
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    // At most one ping for each member.
    private readonly Dictionary<MemberId, Ping> _unanswered = [];
    private long _last;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Timers.StartPeriodicTimer("tick", Tick.Instance, Interval);

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case Tick when context.Status.HasStarted:
                SendPings();
                break;

            // When a member is unreachable, this member's own ActorSystem answers, without a remote subject.
            case ActorIdentity { MessageId: long number, Subject.Path.Address.HasGlobalScope: true }:
                OnAnswer(number);
                break;
        }
    }

    private void SendPings()
    {
        var now = context.Elapsed;
        var peers = context.Newest.Members.Where(m => m.Id != context.Self).ToList();
        foreach (var former in _unanswered.Keys.Except(peers.Select(m => m.Id)).ToList())
        {
            _unanswered.Remove(former);
        }

        MemberStatus? status = null;
        foreach (var peer in peers)
        {
            if (_unanswered.TryGetValue(peer.Id, out var ping))
            {
                if (now - ping.Sent < MaxWait)
                {
                    continue;
                }

                context.Health.SetUnreachable(peer.Id, true);
                context.Metrics.RecordPingFailure(peer.Id);
            }

            if (!Uri.TryCreate(context.Routes.Moved.AddressOf(peer), UriKind.Absolute, out var url))
            {
                continue;
            }

            // A joiner has no proposer, so it does not pass for the member that had its address.
            _unanswered[peer.Id] = new Ping(++_last, now);
            context.Routes.RoleAt(url, Role.Proposer).Tell(new Identify(_last), Self);
            status ??= new MemberStatus(context.Health.GetDiskLevel(context.Self), store.CreateReport());
            context.Routes.Send(new Outgoing(peer.Id, Role.Facade, status));
        }
    }

    private void OnAnswer(long number)
    {
        foreach (var (peer, ping) in _unanswered)
        {
            if (ping.Number != number)
            {
                continue;
            }

            context.Health.SetUnreachable(peer, false);
            context.Metrics.RecordPingReply(peer, context.Elapsed - ping.Sent);
            _unanswered.Remove(peer);
            return;
        }
    }

    private readonly record struct Ping(long Number, TimeSpan Sent);
}
