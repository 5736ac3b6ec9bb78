using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Rules;

/// <summary>What the host must pass on after <see cref="LogApplier.Apply"/>.</summary>
/// <param name="Batch">The results, for the facade.</param>
/// <param name="Decision">The result of a membership change, for the facade; or null.</param>
/// <param name="Work">The work that a replay of the slot would repeat.</param>
internal readonly record struct ApplyEffects(AppliedBatch Batch, ConfigurationDecided? Decision, long Work);

/// <summary>
/// Applies chosen values and snapshots to the key-value state, and publishes the <see cref="AppliedState"/>. It stops a
/// member that can't follow the cluster. Startup uses it first, and from then on only the learner.
/// </summary>
internal sealed class LogApplier(
    KvStateMachine state,
    IRuleInputs member,
    FactWriter<AppliedState> applied,
    ApplyWatchdog watchdog,
    MemberClock clock,
    ILogger log
)
{
    private const int SlicesPerTick = 12;

    private ImmutableArray<EffectiveConfiguration> _learned;
    private Configuration? _lastApplied;
    private long _loggedPins;

    /// <inheritdoc cref="MemberSettings.Name"/>
    public required string Name { get; init; }

    /// <inheritdoc cref="MemberSettings.MaxFeatureLevel"/>
    public required int MaxFeatureLevel { get; init; }

    /// <summary>Makes the members of some configurations reachable.</summary>
    public required Action<ImmutableArray<EffectiveConfiguration>> AddRoutes { get; init; }

    /// <inheritdoc cref="AppliedState.View"/>
    public KvView View => state.View;

    /// <summary>Frees some of the history that compaction discarded. Returns whether there was any.</summary>
    public static bool TrimHistory(KvStateMachine machine)
    {
        var slices = 0;
        while (slices < SlicesPerTick && machine.TrimHistory())
        {
            slices++;
        }

        return slices > 0;
    }

    /// <summary>Takes over the state that startup has loaded, unless the current state is newer.</summary>
    public StateInstalled Load(KvStateMachine loaded)
    {
        if (loaded.View.AppliedSlot >= View.AppliedSlot)
        {
            state.Install(loaded);
        }

        applied.Publish(applied.Value with { View = View });
        return new StateInstalled(View);
    }

    /// <summary>Publishes the active configurations, after their members have become reachable.</summary>
    public void SetConfigurations(ImmutableArray<EffectiveConfiguration> configurations)
    {
        AddRoutes(configurations);
        applied.Publish(applied.Value with { Configurations = configurations });
    }

    /// <summary>Raises <see cref="AppliedState.ChosenSlot"/>.</summary>
    public void RecordChosen(Slot slot)
    {
        if (slot.Number > applied.Value.ChosenSlot)
        {
            applied.Publish(applied.Value with { ChosenSlot = slot.Number });
        }
    }

    /// <summary>
    /// Takes over the learner's configurations. Call it before the learner's first step, and before the values of each
    /// step are applied, so that a new member is reachable when its caller hears of it.
    /// </summary>
    public void FollowMembership(Learner learner)
    {
        if (_learned == learner.ActiveConfigurations)
        {
            return;
        }

        var newest = learner.ActiveConfigurations[^1].Configuration;
        if (!_learned.IsDefault && _learned[^1].Configuration.Version != newest.Version)
        {
            log.Configured(newest.ToString());
        }

        _lastApplied ??= newest;
        _learned = learner.ActiveConfigurations;
        SetConfigurations(_learned);
    }

    /// <summary>Applies the next slot. Returns null while the state lacks a value, and needs a snapshot.</summary>
    /// <exception cref="ApplyFailedException">The value can't be applied.</exception>
    /// <exception cref="MemberStartupException">The member's version or memory does not suffice.</exception>
    public ApplyEffects? Apply(ChosenValue chosen)
    {
        var batch = chosen.ToBatch();
        var workBefore = View.Work;
        watchdog.Begin(batch, clock.Elapsed);
        var commands = ApplyFailedException.TryApply(state, batch);
        watchdog.End(clock.Elapsed, log);
        if (commands is null)
        {
            return null;
        }

        var view = View;
        RequireFit(view);
        var changes = applied.Value.MemberChanges;
        if (chosen.Next is { } adopted)
        {
            changes = MemberChanges.Add(changes, _lastApplied!, adopted, chosen.Value, view);
            _lastApplied = adopted;
        }

        applied.Publish(applied.Value with { View = view, At = clock.Elapsed, MemberChanges = changes });
        var decision = chosen.Value.Next is { } next ? new ConfigurationDecided(next, chosen.Next is null) : null;
        return new ApplyEffects(new AppliedBatch(view, commands), decision, view.Work - workBefore);
    }

    /// <summary>Checks the memory that a peer's snapshot has taken so far.</summary>
    /// <exception cref="MemberStartupException">The member's memory does not suffice.</exception>
    public void OnLoading(long stateBytes) => RequireMemory(MemoryLimit.MayLoad(state.Memory, stateBytes));

    /// <summary>Replaces the state with that of a peer's snapshot.</summary>
    /// <exception cref="MemberStartupException">The member's version or memory does not suffice.</exception>
    public StateInstalled Install(CompletedSnapshot snapshot)
    {
        var covers = snapshot.Manifest.Base;
        RequireFit(snapshot.State.View);
        state.Install(snapshot.State);
        _lastApplied = covers.Configurations[^1].Configuration;

        // A read that this state answers must find the members of this state.
        SetConfigurations(covers.Configurations);
        applied.Publish(applied.Value with { View = View, At = clock.Elapsed });
        log.SnapshotInstalled(covers.Through.Number, snapshot.Manifest.FileBytes);
        return new StateInstalled(View);
    }

    /// <summary>Trims the history and packs keys, so that an idle store also shrinks.</summary>
    /// <returns>
    /// The news for the facade, or null. The facade would otherwise answer reads from the view of the last batch. Its
    /// keys no longer follow a value that moves once they are packed, so those reads would fail until the next write.
    /// </returns>
    public AppliedBatch? Tick()
    {
        if (state.CancelledPins > _loggedPins)
        {
            _loggedPins = state.CancelledPins;
            log.PinCancelled(state.Memory.CapacityBytes);
        }

        if (!TrimHistory(state))
        {
            return null;
        }

        applied.Publish(applied.Value with { View = View });
        return new AppliedBatch(View, Commands: []);
    }

    /// <summary>Logs a slot that takes long to apply. Any thread may call it.</summary>
    public void LogIfSlow() => watchdog.LogIfSlow(clock.Elapsed, log);

    private void RequireFit(KvView view)
    {
        // Only a member without a vote can fail here, because the level is raised only when all voters support it.
        var level = view.Cluster.Settings.FeatureLevel;
        if (level > MaxFeatureLevel)
        {
            throw new MemberStartupException(
                $"the cluster is at feature level {level}, but this member supports only level "
                    + $"{MaxFeatureLevel}: run a newer version, or remove the option max-feature-level"
            );
        }

        RequireMemory(MemoryLimit.Holds(state.Memory, view));
    }

    /// <summary>Stops a member without a vote before it runs out of memory. No quota protects it.</summary>
    private void RequireMemory(bool suffices)
    {
        if (!suffices && !member.Newest.IsVoter(member.Self))
        {
            var limit = Units.Size(state.Memory.LimitBytes);
            throw new MemberStartupException(
                $"the cluster's data and history do not fit into the heap limit of {limit}, so member "
                    + $"{member.Self} ('{Name}') stops. It has no vote, and the cluster continues "
                    + "without it. Give it as much memory as a voter and start it again, or remove it"
            );
        }
    }
}
