using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Meeting;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Wire;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Drives a <see cref="ClusterMeeting"/>. It suspends the facade during a verdict, keeps the verdict in the data
/// directory, and then tells its parent if the verdict is final.
/// </summary>
/// <param name="context">The member's context.</param>
/// <param name="services">The member's directory and log.</param>
/// <param name="members">The newest configuration in the journal.</param>
internal sealed class MeetingActor(MemberContext context, MemberServices services, Configuration members)
    : UntypedActor,
        IWithTimers
{
    public const string Name = "meeting";

    private static readonly TimeSpan ClaimInterval = TimeSpan.FromSeconds(1);

    private readonly ClusterMeeting _meeting = new(context.Settings.Paxos);
    private Displaced? _verdict;

    // The writes of the directory follow each other.
    private Task _stored = Task.CompletedTask;

    public ITimerScheduler Timers { get; set; } = null!;

    // The first claims leave at once, because the first election waits for their answers; see FirstClaims.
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
                _meeting.Tick(GetFacts(), context.Elapsed);
                break;
            case AddressClaim m:
                _meeting.OnClaim(GetFacts(), m);
                break;
            case Superseded m:
                _meeting.OnSuperseded(GetFacts(), m, context.Elapsed);
                break;
        }

        if (_meeting.Verdict != _verdict && _verdict is not { IsFinal: true })
        {
            _verdict = _meeting.Verdict;
            context.Routes.Forward(new SuspensionChange(_verdict is not null), Role.Facade);
            _stored = StoreAsync(_stored, _verdict, Context.Parent);
        }

        foreach (var (to, outgoing) in _meeting.Outbox)
        {
            if (OptionValue.ParseUrl(to) is { } url)
            {
                context.Routes.ActorAt(url, Name).Tell(outgoing, ActorRefs.NoSender);
            }
        }

        _meeting.Outbox.Clear();
    }

    private async Task StoreAsync(Task previous, Displaced? verdict, IActorRef parent)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var reason = verdict is null ? null : MemberFailures.Displaced(context, verdict).Reason;
        try
        {
            services.Directory.SetDisplacement(reason);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            parent.Tell(
                new MemberFailure(
                    $"the file '{DataFileNames.Displaced}' can't be written or deleted ({e.Message}), so check "
                        + $"the disk{(reason is null ? "" : $", and keep the member stopped: {reason}")}"
                )
            );
            return;
        }

        if (verdict is null)
        {
            services.Log.NoLongerSuspended();
        }
        else if (verdict.IsFinal)
        {
            parent.Tell(new MemberFailure(reason!));
        }
        else
        {
            services.Log.Suspended(verdict.ClusterId, verdict.PeerUrl);
        }
    }

    private MeetingFacts GetFacts()
    {
        var identity = services.Directory.Identity;
        var (view, _, chosenSlot) = context.Applied.Value;

        // The learner passes through older configurations while it replays the journal or follows a snapshot.
        members = context.Newest is var newest && newest.Version > members.Version ? newest : members;
        return new MeetingFacts
        {
            ClusterId = context.ClusterId,
            Lineage = identity.Lineage,
            Token = identity.Token,
            Name = identity.Name,
            PeerUrl = MemberSettings.FormatUrl(context.Settings.AdvertisePeerUrl),
            IsFounder = identity.JoinedAt == 0,
            IsVoter = members.IsVoter(context.Self),
            HasLeader = context.Facts.Value.Leader != 0,
            IsBehind = view.AppliedSlot < chosenSlot,
            Peers = members.Members.RemoveAll(member => member.Id == context.Self),
            AttributesOf = member => view.Members.GetValueOrDefault(member.Value),
        };
    }
}
