using System.Diagnostics;
using Akka.Actor;
using Akka.Cluster;
using Akka.Event;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>Connects a <see cref="Participant"/> to the store and to Akka.Cluster.</summary>
internal sealed class DowningActor : ReceiveActor, IWithTimers, IDisposable
{
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly CancellationTokenSource _stopped = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Cluster _cluster;
    private readonly RosterStore _store;
    private readonly Participant _participant;
    private bool _isFailing;

    public DowningActor(Cluster cluster, RosterStore store, DowningSettings settings)
    {
        _cluster = cluster;
        _store = store;
        _participant = new Participant(NameOf(cluster.SelfUniqueAddress), settings);
        ReceiveAsync<Tick>(_ => OnTickAsync(_stopped.Token));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    public void Dispose() => _stopped.Dispose();

    protected override void PreStart() => ScheduleTick();

    protected override void PostStop() => _stopped.Cancel();

    private static string NameOf(UniqueAddress node) => $"{node.Address.Host}:{node.Address.Port}#{node.Uid}";

    private void ScheduleTick() => Timers.StartSingleTimer(nameof(Tick), new Tick(), DowningSettings.Interval);

    private async Task OnTickAsync(CancellationToken stopped)
    {
        try
        {
            await StepAsync(stopped);
            if (_isFailing)
            {
                _log.Info("The downing provider can use the store again.");
                _isFailing = false;
            }
        }
        catch (Exception) when (stopped.IsCancellationRequested)
        {
            return;
        }
        catch (Exception e)
        {
            // Log the error and try again at the next tick. Throwing would restart the actor with a new Participant,
            // which would have lost the last roster and the times since which nodes are unreachable.
            if (!_isFailing)
            {
                _log.Warning("This node downs nobody until it can use {0} in the store. {1}", _store.Key, e.Message);
            }

            _isFailing = true;
        }

        ScheduleTick();
    }

    private async Task StepAsync(CancellationToken stopped)
    {
        var reading = await _store.ReadAsync(_participant.IsCaller, stopped);
        var state = _cluster.State;
        var members = state
            .Members.Where(member => IsActive(member, state))
            .ToDictionary(member => NameOf(member.UniqueAddress));
        var reachability = members.ToDictionary(member => member.Key, member => IsReachable(member.Value, state));
        var plan = _participant.Step(_clock.Elapsed, reachability, reading.Roster, reading.Answers);
        foreach (var name in plan.Down.Where(members.ContainsKey))
        {
            Down(members[name], reading.Roster);
        }

        if (await _store.TryWriteAsync(reading, plan, stopped) && plan.Roster is { Caller: null } decision)
        {
            _log.Info("Recorded the survivors [{0}] in {1}.", string.Join(", ", decision.Survivors), _store.Key);
        }
    }

    // Returns whether a member counts in downing decisions. Akka removes an exiting member without downing, so that
    // member takes no part itself. The others still report it while they reach it, or it could be downed while it hands
    // over its singletons and shards.
    private bool IsActive(Member member, ClusterEvent.CurrentClusterState state) =>
        member.Status switch
        {
            MemberStatus.Down or MemberStatus.Removed => false,
            MemberStatus.Exiting => member.UniqueAddress != _cluster.SelfUniqueAddress && IsReachable(member, state),
            _ => true,
        };

    // Gossip marks a member as unreachable if any node misses its heartbeats. If only the link between A and B fails, C
    // would thus report both as unreachable. So trust this node's own failure detector where it monitors the member.
    private bool IsReachable(Member member, ClusterEvent.CurrentClusterState state) =>
        !state.Unreachable.Contains(member)
        || (
            _cluster.FailureDetector.IsMonitoring(member.Address)
            && _cluster.FailureDetector.IsAvailable(member.Address)
        );

    private void Down(Member member, Roster roster)
    {
        var survivors = string.Join(", ", roster.Survivors);
        if (member.UniqueAddress == _cluster.SelfUniqueAddress)
        {
            _log.Error(
                "This node downs itself, because the survivors in {0} are [{1}]. Restart it to join them. If they are "
                    + "another application, give each its own akka.paxos-store.key-prefix.",
                _store.Key,
                survivors
            );
        }
        else
        {
            _log.Warning("Downing {0}, because the survivors are [{1}].", member.Address, survivors);
        }

        _cluster.Down(member.Address);
    }

    private sealed record Tick : INoSerializationVerificationNeeded;
}
