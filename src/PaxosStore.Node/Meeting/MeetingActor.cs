using Akka.Actor;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Startup;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Meeting;

/// <summary>Drives a <see cref="MeetingPolicy"/>. If the member must stop, it tells its parent and stops.</summary>
internal sealed class MeetingActor(MemberContext context, DirectoryIdentity identity, MemberProgress progress)
    : UntypedActor,
        IWithTimers
{
    public const string Name = "meeting";

    private static readonly TimeSpan ClaimInterval = TimeSpan.FromSeconds(1);

    public ITimerScheduler Timers { get; set; } = null!;

    // The first claims leave at once, so that their answers arrive before the first election.
    protected override void PreStart()
    {
        Self.Tell(Tick.Instance);
        Timers.StartPeriodicTimer("tick", Tick.Instance, ClaimInterval);
    }

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case Tick:
                foreach (var claim in CreatePolicy().Claims)
                {
                    Send(claim.Address, claim);
                }

                break;
            case AddressClaim m:
                Take(CreatePolicy().OnClaim(m));
                break;
            case Superseded m:
                Take(CreatePolicy().OnSuperseded(m));
                break;
        }
    }

    private void Take(MeetingStep step)
    {
        foreach (var (to, notice) in step.Notices)
        {
            Send(to, notice);
        }

        if (step.Stop is { } verdict)
        {
            Context.Parent.Tell(verdict);
            Context.Stop(Self);
        }
    }

    private void Send(string peerUrl, object message)
    {
        if (OptionValue.ParseUrl(peerUrl) is { } url)
        {
            context.Routes.ActorAt(url, Name).Tell(message, ActorRefs.NoSender);
        }
    }

    private MeetingPolicy CreatePolicy() =>
        new()
        {
            ClusterId = context.ClusterId,
            Lineage = identity.Lineage,
            Token = identity.Token,
            Name = identity.Name,
            PeerUrl = MemberSettings.FormatUrl(context.Settings.AdvertisePeerUrl),
            IsFounder = identity.JoinedAt == 0,
            Peers =
            [
                .. context
                    .Newest.Members.Where(member => member.Id != context.Self)
                    .Select(member => member with { Address = context.Routes.Moved.AddressOf(member) }),
            ],
            NameOf = member => progress.View.Members.GetValueOrDefault(member.Value)?.Name,
        };
}
