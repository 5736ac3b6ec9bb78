using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Kv.Tests;

/// <summary>Every reachable state survives a round trip through a snapshot and through a backup.</summary>
public class ReadBackPropertyTests
{
    private const int StatesPerHistory = 20;

    private static readonly Type[] CommandTypes = CommandGenerator.Subtypes(typeof(KvCommand));

    // Each history favors one group of commands, so that they affect each other.
    private static readonly Type[][] Groups =
    [
        [typeof(WriteCommand), typeof(WriteCommand), typeof(LeaseGrantCommand), typeof(CompactCommand)],
        [typeof(AuthCommand), typeof(AuthCommand), typeof(AclCommand), typeof(AclTokenCommand)],
        [typeof(CatalogCommand), typeof(CatalogRegisterCommand), typeof(CatalogTxnCommand)],
        [typeof(CatalogCommand), typeof(SessionCreateCommand), typeof(SessionRenewCommand), typeof(ConsulTxnCommand)],
        [typeof(QueryPutCommand), typeof(QueryPutCommand), typeof(QueryDeleteCommand), typeof(SessionCreateCommand)],
        [typeof(ZnodeWriteCommand), typeof(ZnodeWriteCommand), typeof(ZnodeWriteCommand), typeof(RevertCommand)],
        [typeof(RegisterClientCommand), typeof(NumberedWriteCommand), typeof(NumberedWriteCommand)],
        [typeof(QuotaSetCommand), typeof(QuotaRemoveCommand), typeof(WriteCommand), typeof(ZnodeWriteCommand)],
    ];

    [Theory]
    [InlineData(typeof(KvCommand))]
    [InlineData(typeof(KvOp))]
    [InlineData(typeof(ConsulOp))]
    [InlineData(typeof(ZnodeOp))]
    public void Every_command_and_operation_has_a_generator(Type baseType)
    {
        var generator = new CommandGenerator(new Random(1), () => new StateMachineHarness().View);

        Assert.All(CommandGenerator.Subtypes(baseType), type => Assert.IsType(type, generator.Next(type)));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Every_reachable_state_round_trips()
    {
        var states = Profile.Choose(quick: 800, ci: 2_400, full: 100_000);
        var accepted = new List<Type>();

        // Random values make no snapshot. RestoreTests sends real ones.
        Type[] needSnapshot =
        [
            typeof(RestorePieceCommand),
            typeof(RestoreCommitCommand),
            typeof(Retired.RestoreCommitV2),
            typeof(Retired.RestoreMergeV2),
            typeof(SwitchCommand),
        ];
        var missing = CommandTypes.Except(accepted).Except(needSnapshot);

        // Some commands seldom succeed, so the test goes on until each has.
        var histories = states / StatesPerHistory;
        var seeds = Enumerable.Range(0, 20 * histories).TakeWhile(seed => seed < histories || missing.Any());
        Assert.All(seeds, seed => RunHistory(seed, accepted));

        Assert.Empty(missing);
        Assert.True(accepted.Count > states, $"Only {accepted.Count} commands were accepted.");
    }

    internal static KvView AssertReadsBack(StateMachineHarness machine)
    {
        AssertSnapshotReadsBack(machine.View);
        Assert.Equal(machine.View.MeasureQuotas().Select(usage => usage.Used), machine.State.CountedUsage);
        RecordInvariants.Check(machine.View.Reader, machine.View.Leases);
        var restored = BackupTests.Read(BackupTests.Write(machine.State)).View;
        Assert.Equal(BackupContent(machine.View), BackupContent(restored), StringComparer.Ordinal);
        return restored;
    }

    internal static StateMachineHarness RunHistory(int seed, List<Type> accepted, List<LogBatch>? log = null)
    {
        var machine = new StateMachineHarness(log);
        if (machine.View.Cluster.Settings.FeatureLevel < FeatureLevel.Latest)
        {
            machine.RaiseLevel(FeatureLevel.Latest);
        }

        var generator = new CommandGenerator(new Random(seed), () => machine.View);
        if (!generator.OneIn(5))
        {
            Populate(machine);
        }

        for (var state = 0; state < StatesPerHistory; state++)
        {
            machine.Time += TimeSpan.FromSeconds(generator.Pick(0, 0, 0, 0.1, 1, 3, 30));
            var commands = new KvCommand[generator.Pick(1, 3, 5)];
            for (var i = 0; i < commands.Length; i++)
            {
                var types = generator.OneIn(3) ? CommandTypes : Groups[seed % Groups.Length];
                commands[i] = generator.NextCommand(generator.Pick(types));
            }

            var applied = machine.RunAll(commands);
            accepted.AddRange(commands.Where((_, i) => IsSuccess(applied[i].Result)).Select(c => c.GetType()));
            var restored = AssertReadsBack(machine);
            if (state == StatesPerHistory - 1)
            {
                AssertSnapshotReadsBack(restored);
            }
        }

        return machine;
    }

    private static void Populate(StateMachineHarness machine) =>
        machine.RunAll([
            new ZnodeConnectCommand(0, Bytes.Of("a"), 90_000),
            new ZnodeConnectCommand(1L << 40, Bytes.Of("a"), 90_000) { Owner = "ann" },
            ExtremeCommandTests.RegisterNode,
            new SessionCreateCommand(
                new CatalogSession(
                    Id: 0,
                    Name: "",
                    Node: "a",
                    LockDelay: TimeSpan.MaxValue,
                    DeletesKeys: false,
                    Ttl: "",
                    Lifetime: TimeSpan.FromMinutes(1),
                    NodeChecks: [],
                    ServiceChecks: []
                )
            ),
            new RoleAddCommand("a"),
            new UserAddCommand("a", "hash"),
            new UserAddCommand("root", "hash"),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(Enable: true),
        ]);

    private static bool IsSuccess(KvResult result) =>
        result
            is not (
                RefusedResult
                or ZnodeWriteResult { Error: not ZnodeError.None }
                or ConsulTxnResult { Failures.IsEmpty: false }
                or CatalogTxnResult { Failures.IsEmpty: false }
            );

    private static void AssertSnapshotReadsBack(KvView view) =>
        Assert.Equal(Bytes.Digest(view), Bytes.Digest(Bytes.Restore(Bytes.Snapshot(view)).View));

    // A backup drops client sessions, members, alarms, tokens, settings and timestamps, and restarts the leases.
    internal static IEnumerable<string> BackupContent(KvView view)
    {
        yield return $"counters {view.Revision} {view.CompactRevision} {view.DataBytes} {view.AppliedSlot} {view.Term}";
        yield return $"auth {view.Auth.Enabled} {view.Auth.Revision} {view.Auth.Apis}";
        yield return $"shares {view.CatalogBytes} {string.Join(' ', view.LeaseHoldings)}";
        foreach (var usage in view.MeasureQuotas())
        {
            yield return $"quota {usage.Quota} {usage.Used}";
        }

        foreach (var key in SnapshotVersions.Base(view).Concat(SnapshotVersions.Events(view)))
        {
            yield return $"key {key.ModRevision} {key.CreateRevision} {key.Version} {key.IsTombstone} {key.Lease} "
                + $"{view.AuthorOf(key)} {key.Attributes} {key.Key.Length} "
                + $"{Bytes.Text(key.Key)} {Bytes.Text(key.Value.Read())}";
        }

        foreach (var lease in view.Leases.Values)
        {
            var isEndless = lease.Deadline == TimeSpan.MaxValue;
            yield return $"lease {lease.TtlSeconds} {isEndless} {lease.Ending} {lease.Id} {lease.Keys.Count} "
                + $"{lease.EndsWithKeys}";
        }

        foreach (var user in view.Auth.Users.Values)
        {
            yield return "user " + Bytes.Text(ByteCodec.Encode(writer => AuthRecord.Write(writer, user)));
        }

        foreach (var role in view.Auth.Roles.Values)
        {
            yield return "role " + Bytes.Text(ByteCodec.Encode(writer => AuthRecord.Write(writer, role)));
        }
    }
}
