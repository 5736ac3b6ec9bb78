using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Node.Rules;

namespace PaxosStore.Node.Tests.Rules;

/// <summary>Each test starts with two leases, of 2 and 5 seconds, granted at log time 0.</summary>
public sealed class LogTimeTriggerTests
{
    private readonly KvStateMachine _state = new();
    private readonly LogTimeTrigger _trigger = new();
    private long _slot;
    private long _request;
    private TimeSpan _appliedAt;

    public LogTimeTriggerTests()
    {
        Apply(0, new OpenClientSessionCommand(), new LeaseGrantCommand(7, 2), new LeaseGrantCommand(8, 5));
        Assert.Equal(Seconds(2), _state.View.NextLeaseDeadline);
    }

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private void Apply(double logTime, params KvCommand[] commands)
    {
        var encoded = commands.Select(command => (ReadOnlyMemory<byte>)CommandCodec.Encode(1, _request++, 0, command));
        _state.Apply(new LogBatch(++_slot, 1, Seconds(logTime), 0, [.. encoded]));
        _appliedAt = Seconds(logTime);
    }

    private bool IsDueAt(double now, int lag = 0) =>
        _trigger.IsDue(new Slot(_slot + lag), _state.View, _appliedAt, Seconds(now));

    [Fact]
    public void Below_level_3_log_time_advances_four_times_a_second_while_leases_exist()
    {
        Assert.False(LogTimeTrigger.UsesHeartbeats(_state.View));
        Assert.False(IsDueAt(0.24));
        Assert.True(IsDueAt(0.25));
        Apply(0.25);
        Assert.False(IsDueAt(0.49));
        Assert.True(IsDueAt(0.5));
    }

    [Fact]
    public void The_heartbeats_carry_the_time_of_a_lease_and_a_slot_records_it_every_five_seconds()
    {
        var settings = new PublishedSettings(FeatureLevel.Third, FeatureLevel.Third, 0, default);
        Apply(0, new PublishSettingsCommand(1, settings), new ConfigureCommand([1]));
        Apply(5, new LeaseGrantCommand(9, 30));

        Assert.True(LogTimeTrigger.UsesHeartbeats(_state.View));
        Assert.False(IsDueAt(9.99));
        Assert.True(IsDueAt(10));
        Apply(35);
        Assert.False(LogTimeTrigger.UsesHeartbeats(_state.View));
    }

    [Fact]
    public void A_store_without_leases_stays_idle()
    {
        Apply(5);
        Assert.False(IsDueAt(3600));
    }

    [Fact]
    public void Only_the_leader_advances_log_time() =>
        Assert.False(_trigger.IsDue(null, _state.View, _appliedAt, Seconds(3)));

    [Fact]
    public void A_lease_deadline_advances_log_time_immediately()
    {
        Apply(1.9);
        Assert.False(IsDueAt(1.99));
        Assert.True(IsDueAt(2));
        Apply(2);
        Assert.Equal(Seconds(5), _state.View.NextLeaseDeadline);
    }

    /// <summary>A leader change loses the idle time, so a token that the log has not expired would come back.</summary>
    [Fact]
    public void A_token_deadline_advances_log_time_once()
    {
        Apply(
            5,
            new UserAddCommand("root", "hash"),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(true)
        );
        Apply(5, new AuthenticateCommand("root", _state.View.Auth.Revision, "token", TtlSeconds: 300));
        Assert.False(IsDueAt(304.9));
        Assert.True(IsDueAt(305));
        Apply(305);
        Assert.False(IsDueAt(3600));
    }

    [Fact]
    public void A_leader_waits_until_its_empty_batch_is_chosen()
    {
        Apply(1.9);
        Assert.True(IsDueAt(2));
        Assert.All([2.01, 2.5, 10], later => Assert.False(IsDueAt(later)));
    }

    /// <summary>Without the limit, a lagging leader appends batches faster than a slow disk can write them.</summary>
    [Fact]
    public void A_lagging_leader_proposes_no_faster_than_an_idle_one()
    {
        Apply(1.9);
        Assert.True(IsDueAt(2));
        Assert.False(IsDueAt(2.24, lag: 1));
        Assert.True(IsDueAt(2.25, lag: 1));
        Assert.False(IsDueAt(2.49, lag: 2));
    }
}
