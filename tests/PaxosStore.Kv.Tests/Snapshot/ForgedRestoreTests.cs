using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Kv.Tests;

/// <summary>A file with a valid hash and forged records is refused, or harmless.</summary>
public class ForgedRestoreTests
{
    private const int ForgeriesPerHistory = 30;

    private static readonly int Histories = Profile.Cases(40);

    private static readonly Type[] LaterCommands =
    [
        .. CommandGenerator.Subtypes(typeof(CatalogCommand)),
        typeof(ConsulTxnCommand),
        typeof(CatalogTxnCommand),
        typeof(ZnodeWriteCommand),
        typeof(ZnodeWriteCommand),
        typeof(ZnodeCloseCommand),
        typeof(LeaseRevokeCommand),
    ];

    [Fact]
    [Trait("Suite", "Long")]
    public void No_forged_record_that_passes_the_check_stops_the_state_machine()
    {
        var (refused, accepted) = (0, 0);
        Assert.All(Enumerable.Range(0, Histories), seed =>
        {
            var source = ReadBackPropertyTests.RunHistory(seed, accepted: []);
            var random = new Random(seed);
            for (var i = 0; i < ForgeriesPerHistory; i++)
            {
                var forged = source.On(Forge(source.View, store => ChangeOneRecord(store, random)));
                if (Record.Exception(() => RecordInvariants.Check(forged.View.Reader, forged.View.Leases)) is { } e)
                {
                    Assert.IsType<FormatException>(e);
                    refused++;
                }
                else
                {
                    Exercise(forged, random);
                    accepted++;
                }
            }
        });

        Assert.True(Math.Min(refused, accepted) > Histories, $"{refused} were refused and {accepted} accepted.");
    }

    [Fact]
    public void The_members_refuse_a_session_that_they_could_not_end()
    {
        var source = new StateMachineHarness();
        var forged = Forge(
            source.View,
            store =>
            {
                store.Leases.Set(5, TimeSpan.FromSeconds(1), TimeSpan.Zero, LeaseEnding.Catalog);
                store.Put(CatalogKeys.Session(5), new byte[] { 0xFF }, lease: 5, attributes: null);
            },
            new RestoreOptions(RevisionBump: 0)
        );
        var target = new StateMachineHarness();

        Assert.Throws<FormatException>(() => new RestoreImage(forged.View, id: 1, isMigration: false));
        Assert.Equal(KvErrorCode.RestoreInvalid, Send(Bytes.Snapshot(forged.View), stateBytes: 1 << 20, target));
        target.Tick(5);
        Assert.Empty(target.View.Leases);
    }

    [Fact]
    public void A_version_that_the_next_write_would_overflow_is_refused()
    {
        var source = new StateMachineHarness();
        source.Put("key", "value");
        source.View.Find(Bytes.InternalKey("key"))!.Version = long.MaxValue;

        Assert.Throws<FormatException>(() => RecordInvariants.Check(source.View.Reader, source.View.Leases));
    }

    [Fact]
    public void A_session_that_repeats_a_check_builds_its_binding_once()
    {
        var session = new CatalogSession(1, "", "n", default, false, "", default, ["a", "A", ""], ["a"]);

        Assert.Equal(2, session.Bindings.Count());
    }

    [Fact]
    public void No_command_writes_a_list_that_a_restore_would_refuse()
    {
        var source = new StateMachineHarness();
        var node = ExtremeCommandTests.RegisterNode.Node;
        var service = new CatalogService("a", "s", "s", [], "", 0, node.Meta, node.Meta, 1, 1, false);

        Assert.IsType<RefusedResult>(Register(RestoreOffer.MaxItems + 1));
        Assert.IsType<DoneResult>(Register(RestoreOffer.MaxItems));
        RecordInvariants.Check(source.View.Reader, source.View.Leases);

        KvResult Register(int tags) =>
            source.Run(
                ExtremeCommandTests.RegisterNode with
                {
                    Service = service with { Tags = [.. Enumerable.Repeat("", tags)] },
                }
            );
    }

    [Fact]
    public void Users_count_towards_the_offer_before_the_file_is_complete()
    {
        var source = new StateMachineHarness();
        source.RunAll([.. Enumerable.Range(0, 100).Select(i => new UserAddCommand($"u{i}", null))]);
        var snapshot = Bytes.Snapshot(RestoreTests.ImageOf(source).View);

        var result = Send(snapshot[..^1], stateBytes: 10_000, new StateMachineHarness());

        Assert.Equal(KvErrorCode.RestoreInvalid, result);
    }

    private static KvErrorCode Send(byte[] snapshot, long stateBytes, StateMachineHarness target)
    {
        target.Run(new RestoreBeginCommand(new RestoreOffer(1, snapshot.Length, stateBytes, IsMigration: false)));
        return (target.Run(new RestorePieceCommand(1, 0, snapshot)) as RefusedResult)?.Code ?? KvErrorCode.None;
    }

    /// <summary>Changes a copy of a state below its commands, so that its checksum stays valid.</summary>
    private static KvStateMachine Forge(KvView view, Action<MvccStore> change, RestoreOptions? renewal = null)
    {
        using var reader = new KvSnapshotReader();
        reader.Add(Bytes.Snapshot(view));
        var state = reader.PartialState!;
        state.Store.BeginBatch(state.Store.WallClockUnixMs);
        state.Store.Begin();
        change(state.Store);
        state.Store.Commit();
        return new KvStateMachine(renewal is null ? state : state.Renew(renewal));
    }

    private static void ChangeOneRecord(MvccStore store, Random random)
    {
        var records = KeyTree.Heads(store.Root).Where(head => !head.IsTombstone).ToArray();
        if (records.Length == 0)
        {
            return;
        }

        var (record, other) = (random.GetItems(records, 1)[0], random.GetItems(records, 1)[0]);
        var (key, value, lease) = (record.Key.ToArray(), record.Value.Read().ToArray(), record.Lease);
        switch (random.Next(6))
        {
            case 0:
                store.Delete(record);
                return;
            case 1:
                value = other.Value.Read().ToArray();
                break;
            case 2:
                lease = random.GetItems([0, .. store.Leases.Table.Keys], 1)[0];
                break;
            case 3:
                key = [.. key, (byte)'a'];
                break;
            case 4 when key.Length > 1:
                key[1] = other.Key[^Math.Max(1, other.Key.Length - 1)];
                break;
            case 5 when value.Length > 0:
                value[random.Next(value.Length)] ^= (byte)(1 << random.Next(8));
                break;
        }

        store.Put(key, value, lease, record.Attributes);
    }

    private static void Exercise(StateMachineHarness machine, Random random)
    {
        var generator = new CommandGenerator(random, () => machine.View);
        machine.RunAll([.. Enumerable.Range(0, 20).Select(_ => generator.NextCommand(generator.Pick(LaterCommands)))]);
        machine.Tick(1_000);
        machine.Tick(100_000);
        ReadBackPropertyTests.AssertReadsBack(machine);
    }
}
