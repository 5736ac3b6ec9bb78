using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Node.Tests.Rules.Requests;

/// <summary>A tracker with a simulated leader and a real state machine.</summary>
internal sealed class TrackerHarness
{
    public static readonly MemberId Leader = new(1);
    public static readonly MemberId OtherLeader = new(2);
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(7);
    public static readonly TimeSpan ElectionTimeout = TimeSpan.FromMilliseconds(600);

    private readonly KvStateMachine _state;
    private ulong _clients;
    private TimeSpan _logTime;

    public TrackerHarness(KvStateMachine? state = null)
    {
        _state = state ?? new KvStateMachine();
        Tracker = new RequestTracker(_state.View, RequestTimeout, ElectionTimeout, () => ++_clients);
    }

    public RequestTracker Tracker { get; }

    public TimeSpan Now { get; set; }

    public KvView View => _state.View;

    /// <summary>Returns the messages sent to the leader since the last call.</summary>
    public List<Message> TakeSent()
    {
        Tracker.Flush(Now);
        var sent = Tracker.Outbox.Select(o => o.Message).ToList();
        Tracker.Outbox.Clear();
        return sent;
    }

    public Propose ExpectProposal() => Assert.IsType<Propose>(Assert.Single(TakeSent()));

    public PendingWrite Write(string key, string value = "v") => Write(Commands.Put(key, value));

    public PendingWrite Write(KvCommand command)
    {
        var write = new PendingWrite(command);
        Tracker.Write(write, Now);
        return write;
    }

    public PendingRead Read()
    {
        var read = new PendingRead();
        Tracker.Read(read, Now);
        return read;
    }

    /// <summary>Chooses the proposals in one slot and applies them on this member.</summary>
    public void Choose(params Propose[] proposals)
    {
        var applied = Apply(proposals);
        Tracker.OnApplied(_state.View, applied, Now);
    }

    /// <summary>Chooses the proposals in one slot, which this member learns from a snapshot.</summary>
    public void Install(params Propose[] proposals)
    {
        Apply(proposals);
        Tracker.OnInstalled(_state.View, Now);
    }

    /// <summary>Chooses a proposal, which this member learns from a much later snapshot.</summary>
    public void Install(TimeSpan later, Propose proposal)
    {
        Apply([proposal]);
        _logTime += later;
        Install();
    }

    /// <summary>Gives the tracker a leader and opens its session.</summary>
    public TrackerHarness OpenSession()
    {
        Tracker.OnLeaderChanged(Leader, Now);
        var first = Write("first");
        Choose(ExpectProposal());
        Choose(ExpectProposal());
        Assert.True(first.Completion.Task.IsCompletedSuccessfully);
        return this;
    }

    public void AdvanceLogTime(TimeSpan time)
    {
        _logTime += time;
        Choose();
    }

    public void Tick(TimeSpan after)
    {
        Now += after;
        Tracker.Tick(Now);
    }

    public static KvException Error(Task task) => Assert.IsType<KvException>(task.Exception!.InnerException);

    private IReadOnlyList<AppliedCommand> Apply(Propose[] proposals)
    {
        var commands = proposals.SelectMany(p => p.Commands).ToArray();
        return _state.Apply(new LogBatch(_state.View.AppliedSlot + 1, 1, _logTime, 0, commands));
    }
}
