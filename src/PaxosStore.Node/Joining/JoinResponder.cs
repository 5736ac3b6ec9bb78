using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Actors;

namespace PaxosStore.Node.Joining;

/// <summary>Answers nodes without a place for a running member. <see cref="JoinPolicy"/> decides.</summary>
internal sealed class JoinResponder(NodeContext node, NodeProgress progress, ILogger log)
{
    // Members report every second; see PeerPings.
    private static readonly TimeSpan MinSilence = TimeSpan.FromSeconds(3);

    private readonly TimeSpan _startedAt = node.Elapsed;
    private long _loggedVersion;

    public void Answer(JoinRequest request, IActorRef sender)
    {
        var policy = CreatePolicy();
        sender.Tell(policy.Answer(request), ActorRefs.NoSender);
        if (policy.GetChange(request, NodeIdentity.CreateMemberId()) is not { } change)
        {
            return;
        }

        // The node repeats its request, so a rejection needs no handling.
        node.Routes.Send(new Outgoing(node.Self, Role.Proposer, new Reconfigure(0, change.Next)));
        if (change.Next.Version == _loggedVersion)
        {
            return;
        }

        _loggedVersion = change.Next.Version;
        if (change.Previous is { Directory: not null } old)
        {
            log.ReplacingMember(old.Id.ToString(), request.Name, request.PeerUrl);
        }
        else if (change.Previous is null)
        {
            log.AddingMember(request.Name, request.PeerUrl);
        }
    }

    private JoinPolicy CreatePolicy() =>
        new()
        {
            ClusterId = node.ClusterId,
            Self = node.Self,
            Name = node.Settings.Name,
            PeerUrl = NodeSettings.FormatUrl(node.Settings.AdvertisePeerUrl),
            Token = node.Settings.ClusterToken,
            AllowsChange = node.Settings.AutoJoin,
            DistrustsPeers = progress.View.Auth.Enabled && !node.Settings.AuthenticatesPeers,
            MaxNonVoting = node.Settings.MaxNonVoting,
            Governing = node.Governing,
            Leader = progress is { HasCaughtUp: true, Leader: not 0 and var leader } ? new NodeId(leader) : null,
            NameOf = member => progress.View.Members.GetValueOrDefault(member.Value)?.Name,
            SilenceOf = member => node.Elapsed - (node.Health.GetReportTime(member) ?? _startedAt),
            MinSilence = MinSilence,
        };
}
