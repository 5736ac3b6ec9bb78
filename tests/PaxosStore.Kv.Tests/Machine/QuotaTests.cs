using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>The state machine enforces the replicated quota, and a full store recovers by itself.</summary>
public sealed class QuotaTests
{
    private const long QuotaBytes = 1 << 20;

    private static readonly Retention Automatic = new(TimeSpan.FromMinutes(5));
    private static readonly string Large = new('v', 50_000);

    private readonly StateMachineHarness _machine = new();

    [Fact]
    [Trait("Suite", "Long")]
    public void History_never_fills_a_store_that_compacts_automatically()
    {
        Configure(Automatic);
        for (var i = 0; i < 2_000; i++)
        {
            _machine.Put("key", Large);
            Assert.InRange(_machine.View.Used.Bytes, 0, QuotaBytes + _machine.View.DataBytes);
        }

        Assert.InRange(_machine.View.Revision - _machine.View.CompactRevision, 10, 20);
        _machine.Tick(1);
        _machine.Tick(1);
        Assert.InRange(_machine.View.Held.Bytes, 0, QuotaBytes);
    }

    [Fact]
    public void Without_auto_compaction_history_is_kept_until_a_client_compacts()
    {
        Configure(retention: default);
        Fill(_ => "key");
        Assert.Equal(-1, _machine.View.CompactRevision);
        Assert.Equal([new AlarmInfo(1, AlarmKind.NoSpace)], _machine.View.Alarms);

        _machine.Run(new CompactCommand(_machine.View.Revision));
        Assert.Empty(_machine.View.Alarms);
        Assert.True(TryPut("key", Large));
    }

    [Fact]
    public void The_alarm_clears_after_a_delete_or_a_quota_increase()
    {
        Configure(Automatic);
        Fill(i => $"a{i}");
        _machine.Delete("a0");
        Assert.Empty(_machine.View.Alarms);

        Fill(i => $"b{i}");
        Configure(Automatic, long.MaxValue);
        Assert.Empty(_machine.View.Alarms);
    }

    [Fact]
    public void An_oversized_request_does_not_block_ordinary_ones()
    {
        Configure(retention: default);
        Assert.False(TryPut("huge", new string('v', 2 << 20)));
        Assert.True(TryPut("key", Large));
    }

    [Fact]
    public void A_full_store_limits_new_sessions_but_still_resumes_existing_ones()
    {
        Configure(Automatic);
        Fill(i => $"a{i}");
        var connect = new ZnodeConnectCommand(0, new byte[32], 10_000);
        var first = Assert.IsType<ZnodeConnectResult>(_machine.Run(connect));

        var sessions = Enumerable.Range(0, 100_000).TakeWhile(_ => _machine.Run(connect) is not RefusedResult).Count();
        Assert.InRange(sessions, 1_000, 10_000);
        Assert.IsType<DoneResult>(_machine.Run(new ZnodeRenewCommand(first.Session, 10_000)));
        Assert.IsType<ZnodeConnectResult>(_machine.Run(connect with { Id = first.Session.Id }));
    }

    [Fact]
    public void Anonymous_ZooKeeper_sessions_cannot_fill_the_store()
    {
        Configure(Automatic, quotaBytes: 16 << 20);
        var connect = new ZnodeConnectCommand(0, new byte[32], 10_000);
        var first = Assert.IsType<ZnodeConnectResult>(_machine.Run(connect));

        var sessions = Enumerable.Range(0, 100_000).TakeWhile(_ => _machine.Run(connect) is not RefusedResult).Count();

        Assert.InRange(sessions, 5_000, 6_000);
        Assert.Empty(_machine.View.Alarms);
        Assert.True(TryPut("key", Large));
        Assert.IsType<ZnodeConnectResult>(_machine.Run(connect with { Id = first.Session.Id }));
        _machine.Run(new ZnodeCloseCommand(first.Session with { Epoch = _machine.View.Revision }));
        Assert.IsType<ZnodeConnectResult>(_machine.Run(connect));
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(0)]
    [InlineData(1_000)]
    public void Quota_decisions_do_not_depend_on_snapshots_or_pins(long revisions)
    {
        Configure(new Retention(Revisions: revisions), quotaBytes: 20_000);
        using var pin = _machine.State.PinView();
        var random = new Random(1);
        for (var i = 0; i < 1_000; i++)
        {
            var restored = _machine.On(Bytes.Restore(Bytes.Snapshot(_machine.View)));
            var key = Bytes.Of($"{random.Next(40)}");
            KvCommand command = random.Next(30) switch
            {
                0 => new CompactCommand(_machine.View.Revision - random.Next(10)),
                < 6 => new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(key))),
                _ => new WriteCommand(new PutOp(key, new byte[random.Next(1_500)])),
            };
            Assert.Equal(Bytes.Hex(_machine.Run(command)), Bytes.Hex(restored.Run(command)));
            Assert.Equal(Bytes.Digest(_machine.View), Bytes.Digest(restored.View));
        }
    }

    [Fact]
    public void Users_and_roles_count_against_the_quota_and_its_reserve()
    {
        Configure(Automatic);
        _machine.Run(new RoleAddCommand("r"));

        var grants = Enumerable.Range(0, 100).TakeWhile(i => Grant(i) is DoneResult).Count();

        Assert.InRange(grants, 1, 20);
        Assert.Equal(KvErrorCode.NoSpace, Assert.IsType<RefusedResult>(Grant(grants)).Code);
        Assert.Equal(_machine.View.Used.Bytes, Bytes.Restore(Bytes.Snapshot(_machine.View)).View.Used.Bytes);
        Assert.False(TryPut("k", Large));
        Assert.IsType<DoneResult>(_machine.Run(new RoleDeleteCommand("r")));
        Assert.True(TryPut("k", Large));

        KvResult Grant(int i) =>
            _machine.Run(
                new RoleGrantCommand("r", new Permission(Access.Read, KeyRange.SingleKey(new byte[100_000 + i])))
            );
    }

    [Fact]
    public void History_uses_the_free_quota_and_is_compacted_for_live_data_oldest_first()
    {
        Configure(Retention.Default);
        for (var i = 0; i < 20; i++)
        {
            _machine.Put("key", Large);
        }

        _machine.Tick(1);
        Assert.Equal((-1, 0), (_machine.View.CompactRevision, _machine.View.EarlyCompactRevision));

        Assert.All(Enumerable.Range(0, 10), i => Assert.True(TryPut($"new{i}", Large)));
        _machine.Tick(1);

        Assert.InRange(_machine.View.CompactRevision, 11, 13);
        Assert.Equal(_machine.View.CompactRevision, _machine.View.EarlyCompactRevision);
        Assert.InRange(_machine.View.Used.Bytes, QuotaBytes * 9 / 10, QuotaBytes);
    }

    [Fact]
    public void The_tombstones_at_the_compact_revision_are_deleted_for_new_data_too()
    {
        Configure(Retention.Default);
        Fill(i => i + Large);
        _machine.Run(new CompactCommand(_machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys))).Revision));
        Assert.Equal(_machine.View.Used.Bytes, Bytes.Restore(Bytes.Snapshot(_machine.View)).View.Used.Bytes);

        Fill(i => $"{i}");

        Assert.InRange(Bytes.Snapshot(_machine.View).Length, 1, QuotaBytes * 9 / 8);
    }

    [Theory]
    [InlineData(50_000, 95)]
    [InlineData(10, 40)]
    public void A_delete_of_everything_stays_in_the_history(int valueBytes, int percentFull)
    {
        Configure(Retention.Default);
        while (_machine.View.Charged.Bytes < QuotaBytes * percentFull / 100)
        {
            _machine.Put($"{_machine.View.Revision}", new string('v', valueBytes));
        }

        var (revision, count) = (_machine.View.Revision, _machine.All().Count);
        _machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        for (var i = 0; i < 100; i++)
        {
            _machine.Put("heartbeat", "");
        }

        Assert.Equal(count, _machine.All(revision).Count);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_retention_that_one_member_sets_replaces_the_default_of_the_others(int hours)
    {
        var retention = new Retention(TimeSpan.FromHours(hours));
        _machine.Run(new PublishSettingsCommand(1, new PublishedSettings(1, 1, 0, Retention.Default)));
        _machine.Run(new PublishSettingsCommand(2, new PublishedSettings(1, 1, 0, retention)));

        Assert.Equal(Retention.Default, _machine.View.Cluster.Combine([1]).Retention);
        Assert.Equal(retention, _machine.View.Cluster.Combine([1, 2]).Retention);
    }

    [Fact]
    public void The_cluster_takes_the_smallest_quota_the_longest_retention_and_the_lowest_stored_level()
    {
        _machine.Run(new PublishSettingsCommand(1, new PublishedSettings(2, 2, 0, default)));
        _machine.Run(new PublishSettingsCommand(2, new PublishedSettings(2, 2, 900, Automatic)));
        _machine.Run(new PublishSettingsCommand(3, new PublishedSettings(2, 1, 500, new Retention(Revisions: 7))));
        Assert.Equal(new ClusterSettings(1, 500, 3, Automatic with { Revisions = 7 }), Settings(1, 2, 3));

        // Member 4 has not published its settings. It prevents the level from rising, but never lowers it.
        Assert.Equal(1, Settings(1, 2, 4).FeatureLevel);
        Assert.Equal(new ClusterSettings(2, 900, 2, Automatic), Settings(1, 2));
        Assert.Equal(2, Settings(1, 2, 4).FeatureLevel);
    }

    private ClusterSettings Settings(params ulong[] members)
    {
        _machine.Run(new ConfigureCommand([.. members]));
        return _machine.View.Cluster.Settings;
    }

    private void Configure(Retention retention, long quotaBytes = QuotaBytes) =>
        _machine.Configure(quotaBytes, retention);

    private bool TryPut(string key, string value) =>
        _machine.Run(new WriteCommand(new PutOp(Bytes.Of(key), Bytes.Of(value)))) is not RefusedResult;

    private void Fill(Func<int, string> key)
    {
        Assert.Contains(Enumerable.Range(0, 100), i => !TryPut(key(i), Large));
        Assert.True(_machine.View.HasAlarm(AlarmKind.NoSpace));
    }
}
