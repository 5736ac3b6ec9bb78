using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Rules;

/// <summary>
/// Leads the requests of a member's clients to the leader, and completes them. The <see cref="RequestTracker"/> follows
/// each read and write, and the <see cref="ChangeTracker"/> each membership change.
/// </summary>
internal sealed class FacadeRules(IFacadeInputs member, RequestTracker requests, ChangeTracker changes)
{
    private readonly List<Outgoing> _messages = [];
    private MemberId? _leader;
    private bool _mayServe;

    /// <summary>
    /// Gets the leader to use. It is null while this member's log may differ from the others', so that requests wait.
    /// </summary>
    public MemberId? Leader => _mayServe ? _leader : null;

    /// <inheritdoc cref="MemberFacts.RejectedHandOvers"/>
    public ImmutableDictionary<MemberId, TimeSpan> RejectedHandOvers { get; private set; } = [];

    public int PendingReads => requests.PendingReads;

    public void Write(PendingWrite write, TimeSpan now) => requests.Write(write, now);

    public void Read(PendingRead read, TimeSpan now) => requests.Read(read, now);

    public void Change(PendingChange change, TimeSpan now) => changes.Add(change, now);

    /// <summary>Takes a tick, the news of another role of this member, or a proposer's answer.</summary>
    public void Step(object input, TimeSpan now)
    {
        requests.RefusesData = member.RefusesData;
        switch (input)
        {
            case AppliedBatch m:
                requests.OnApplied(m.View, m.Commands, now);
                break;
            case StateInstalled m:
                requests.OnInstalled(m.View, now);
                break;
            case ConfigurationDecided m:
                changes.OnDecided(m);
                break;
            case LeaderChange m:
                _leader = m.Leader;
                UpdateLeader(now);
                break;
            case ServingChange m:
                _mayServe = m.MayServe;
                UpdateLeader(now);
                break;
            case Tick:
                requests.Tick(now);
                changes.Tick(now, member.Newest);
                break;
            case ReconfigureRejected m:
                changes.Step(m);
                break;
            case HandOverRejected m:
                var former = RejectedHandOvers.Keys.Except(member.Newest.MemberIds);
                RejectedHandOvers = RejectedHandOvers.RemoveRange(former).SetItem(m.To, now);
                break;
            case Message m:
                requests.Step(m, now);
                break;
        }
    }

    /// <summary>Returns the messages for all inputs since the last call. The next call reuses the list.</summary>
    public IReadOnlyList<Outgoing> Flush(TimeSpan now)
    {
        requests.RefusesData = member.RefusesData;
        requests.Flush(now);
        _messages.Clear();
        _messages.AddRange(requests.Outbox);
        _messages.AddRange(changes.Outbox);
        requests.Outbox.Clear();
        changes.Outbox.Clear();
        return _messages;
    }

    /// <summary>Fails the reads and writes that wait, while their clients have time to try another member.</summary>
    public void OnOutage() => requests.FailAll(KvErrorCode.OutOfService);

    /// <summary>Fails all requests that wait.</summary>
    public void Stop()
    {
        requests.FailAll(KvErrorCode.Stopped);
        changes.Stop();
    }

    private void UpdateLeader(TimeSpan now)
    {
        requests.Self = member.Self;
        requests.OnLeaderChanged(Leader, now);
        changes.OnLeaderChanged(Leader, now);
    }
}
