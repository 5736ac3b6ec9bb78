using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Actors;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>Each test starts with two leases, of 2 and 5 seconds, granted at log time 0.</summary>
public sealed class LogTimeTriggerTests
{
    private readonly KvStateMachine _state = new();
    private readonly LogTimeTrigger _trigger = new();
    private long _slot;

    public LogTimeTriggerTests()
    {
        Apply(0, new OpenClientSessionCommand(), new LeaseGrantCommand(7, 2), new LeaseGrantCommand(8, 5));
        Assert.Equal(Seconds(2), _state.View.NextLeaseDeadline);
    }

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private void Apply(double logTime, params KvCommand[] commands)
    {
        var encoded = commands.Select((command, i) => (ReadOnlyMemory<byte>)CommandCodec.Encode(1, i, 0, command));
        _state.Apply(new LogBatch(++_slot, 1, Seconds(logTime), 0, [.. encoded]));
    }

    private bool IsDueAt(double logTime) => _trigger.IsDue(Seconds(logTime), _state.View);

    [Fact]
    public void Log_time_advances_every_second_while_leases_exist()
    {
        Assert.False(IsDueAt(0.9));
        Assert.True(IsDueAt(1));
        Apply(1);
        Assert.False(IsDueAt(1.9));
    }

    [Fact]
    public void A_lease_deadline_advances_log_time_immediately()
    {
        Apply(1.5);
        Assert.False(IsDueAt(1.9));
        Assert.True(IsDueAt(2));
        Apply(2);
        Assert.Equal(Seconds(5), _state.View.NextLeaseDeadline);
    }

    /// <summary>
    /// Without the rate limit, a lagging leader appends batches faster than a slow disk can write them (simulator:
    /// <c>--whole</c>, seed 1000021973).
    /// </summary>
    [Fact]
    public void A_lagging_leader_proposes_at_most_one_batch_per_second()
    {
        Apply(1.5);
        Assert.True(IsDueAt(2));
        Assert.All([2.01, 2.1, 2.5, 2.99], later => Assert.False(IsDueAt(later)));
        Assert.True(IsDueAt(3));
        Assert.False(IsDueAt(3.9));
    }

    [Fact]
    public void The_rate_limit_resets_when_the_previous_batch_is_applied()
    {
        Apply(0.1, new LeaseGrantCommand(9, 2));
        Apply(1.5);
        Assert.True(IsDueAt(2));
        Apply(2);
        Assert.False(IsDueAt(2.05));
        Assert.True(IsDueAt(2.1));
    }

    [Fact]
    public void The_rate_limit_resets_when_leadership_is_lost()
    {
        Apply(1.5);
        Assert.True(IsDueAt(2.5));
        Assert.False(_trigger.IsDue(null, _state.View));
        Assert.True(IsDueAt(2.2));
    }
}
