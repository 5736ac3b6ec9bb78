using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using static PaxosStore.Kv.Tests.ReadBackPropertyTests;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A command with extreme values is either rejected or leaves a state that survives a snapshot and a backup.
/// </summary>
public class ExtremeCommandTests
{
    private static readonly ImmutableSortedDictionary<string, string> NoTexts = ImmutableSortedDictionary.Create<
        string,
        string
    >(StringComparer.Ordinal);

    private readonly StateMachineHarness _machine = new() { Time = TimeSpan.FromSeconds(1) };

    internal static CatalogRegisterCommand RegisterNode { get; } =
        new(new CatalogNode("a", "", "", NoTexts, NoTexts, false), false, null, [], false, false);

    [Fact]
    public void Page_sized_names_round_trip()
    {
        foreach (var letter in "abcde")
        {
            Assert.IsType<DoneResult>(_machine.Run(new RoleAddCommand(new string(letter, 2_100))));
            Assert.IsType<DoneResult>(_machine.Run(new UserAddCommand(new string(letter, 32_768), null)));
            AssertReadsBack(_machine);
        }
    }

    [Fact]
    public void Names_over_the_key_limit_of_bbolt_are_rejected()
    {
        var name = new string('\u00E9', 16_385);

        Assert.IsType<RefusedResult>(_machine.Run(new UserAddCommand(name, null)));
        Assert.IsType<RefusedResult>(_machine.Run(new RoleAddCommand(name)));
    }

    [Fact]
    public void The_deleted_empty_key_stays_deleted()
    {
        _machine.Put("", "value");
        _machine.Delete("");

        AssertReadsBack(_machine);
    }

    [Fact]
    public void An_empty_password_hash_round_trips()
    {
        _machine.Run(new UserAddCommand("a", ""));

        AssertReadsBack(_machine);
    }

    [Theory]
    [InlineData(Access.None, 'z')]
    [InlineData(Access.Read, 0)]
    public void A_backup_does_not_widen_a_permission(Access access, int end)
    {
        _machine.Run(new RoleAddCommand("a"));
        var range = new KeyRange(Bytes.Of("a"), new[] { (byte)end });
        _machine.Run(new RoleGrantCommand("a", new Permission(access, range)));

        AssertReadsBack(_machine);
    }

    [Theory]
    [InlineData(long.MinValue)]
    [InlineData(0)]
    [InlineData(long.MaxValue)]
    public void Any_lifetime_round_trips(long ticks)
    {
        _machine.Run(new RunnerAliveCommand(1, new TimeSpan(ticks)));

        AssertReadsBack(_machine);
    }

    [Fact]
    public void A_session_that_locks_the_empty_key_expires()
    {
        var session = new CatalogSession(
            Id: 0,
            Name: "",
            Node: "a",
            LockDelay: default,
            DeletesKeys: false,
            Ttl: "",
            Lifetime: TimeSpan.FromSeconds(1),
            NodeChecks: [],
            ServiceChecks: []
        );
        _machine.Run(RegisterNode);
        var id = Assert.IsType<SessionResult>(_machine.Run(new SessionCreateCommand(session))).Session.Id;
        _machine.Run(new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Lock, default, Session: id)]));

        _machine.Tick(2);

        Assert.Empty(_machine.View.Leases);
        AssertReadsBack(_machine);
    }

    [Theory]
    [InlineData(long.MaxValue)]
    [InlineData(long.MaxValue - 1)]
    public void A_revision_bump_that_leaves_no_room_for_writes_is_rejected(long bump)
    {
        var backup = BackupTests.Write(_machine.State);

        Assert.Throws<FormatException>(() => BackupTests.Read(backup, new RestoreOptions(bump)));
    }
}
