using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.Json;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Znodes;
using PaxosStore.Simulator.FullSystem;
using Repository = PaxosStore.Testing.Processes.Repository;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A new version replays the journal of an old one, so it must compute the same results, charges and state. If this
/// test fails, put the change behind a new feature level. Never replace the log of a frozen level.
/// </summary>
public class RecordedLogTests
{
    private const int Histories = 120;

    public static TheoryData<int> Levels => [.. Enumerable.Range(FeatureLevel.Initial, FeatureLevel.Frozen)];

    [Theory]
    [MemberData(nameof(Levels))]
    public void Recorded_logs_have_the_same_effect_as_when_they_were_recorded(int level)
    {
        var file = Path.Combine(Repository.Root, $"tests/PaxosStore.Kv.Tests/Fixtures/level-{level}.json.br");
        if (level == FeatureLevel.Latest && !File.Exists(file))
        {
            var recorded = RecordLogs().ConvertAll(log => new History(log, Replay(log)));
            using var output = new BrotliStream(File.Create(file), CompressionLevel.Optimal);
            JsonSerializer.Serialize(output, new Fixture(ListCosts(), recorded));
            Assert.Fail($"The latest level had no log. Commit {file}.");
        }

        using var input = new BrotliStream(File.OpenRead(file), CompressionMode.Decompress);
        var (costs, histories) = JsonSerializer.Deserialize<Fixture>(input)!;

        // Some limits take hundreds of megabytes to reach, so the logs alone would miss a change of those.
        Assert.Empty(costs.Except(ListCosts()));
        Assert.True(level < FeatureLevel.Latest || costs.Length == ListCosts().Length, "The fixture lacks a new cost.");
        Assert.NotEmpty(histories);
        Assert.Equal(histories.Select(history => history.Effect), histories.Select(history => Replay(history.Log)));
    }

    private static string[] ListCosts() =>
        [.. typeof(Costs).GetFields().Select(cost => $"{cost.Name} = {cost.GetRawConstantValue()}")];

    /// <summary>Draws logs until every command has succeeded, because a refusal pins nothing of its effect.</summary>
    private static List<List<LogBatch>> RecordLogs()
    {
        var accepted = new List<Type>();
        var missing = CommandGenerator.Subtypes(typeof(KvCommand)).Except(accepted);
        List<List<LogBatch>> logs =
        [
            RecordRestores(accepted),
            RecordShares(),
            RecordExpiries(),
            RecordFullStore(),
            RecordOverfullStore(),
            RecordLeasesAndLocks(),
        ];
        for (var seed = 0; seed < Histories || (missing.Any() && seed < 5 * Histories); seed++)
        {
            logs.Add([]);
            ReadBackPropertyTests.RunHistory(seed, accepted, logs[^1]);
        }

        Assert.Empty(missing);
        return logs;
    }

    /// <summary>Five callers each ask for more than a share. The last one finds the whole batch used up.</summary>
    private static List<LogBatch> RecordShares()
    {
        var log = new List<LogBatch>();
        var store = new StateMachineHarness(log);
        store.Put("key", new string('v', 200_000));
        var rewrite = new WriteCommand(new PutOp(Bytes.Of("key"), default) { IgnoreValue = true });

        var applied = store.RunBatch([.. Enumerable.Range(0, 150).Select(i => From(i / 30, rewrite))]);

        Assert.Equal((true, false, true), (applied[29].IsDeferred, applied[30].IsDeferred, applied[120].IsDeferred));
        return log;
    }

    /// <summary>More leases are due than one batch may end, first by their number and then by their work.</summary>
    private static List<LogBatch> RecordExpiries()
    {
        var log = new List<LogBatch>();
        var store = new StateMachineHarness(log);
        store.RunAll([.. Enumerable.Repeat(new LeaseGrantCommand(0, 1), 1_010)]);
        ExpireInTwoBatches();
        for (var id = 1; id <= 45; id++)
        {
            store.Run(new LeaseGrantCommand(id, 1));
            store.Put(id + new string('k', 100_000), "", lease: id);
        }

        ExpireInTwoBatches();
        return log;

        void ExpireInTwoBatches()
        {
            store.Tick(2);
            Assert.NotEqual(0, store.View.LeaseCount);
            store.Tick(0);
            Assert.Equal(0, store.View.LeaseCount);
        }
    }

    /// <summary>Reaches a prefix quota, both shares, the limit of the rest and its reserve.</summary>
    private static List<LogBatch> RecordFullStore()
    {
        var log = new List<LogBatch>();
        var store = new StateMachineHarness(log);
        store.Configure(quotaBytes: 1_200_000, Retention.Default);
        store.Run(new QuotaSetCommand(new(KeySpace.User, "a", "10.0.0.4", Footprint.InMemory(50_000))));
        Assert.Equal(
            KvErrorCode.QuotaDoesNotFit,
            store.Try(new QuotaSetCommand(new(KeySpace.User, "z", "", Footprint.InMemory(800_000))))
        );
        store.Run(From(3, new LeaseGrantCommand(100_000, 3_600)));
        Fill(KvErrorCode.QuotaExceeded, i => Put($"a{i}"));
        Fill(KvErrorCode.ShareExceeded, i => From(1, new LeaseGrantCommand(2 + i, 60)));
        Fill(KvErrorCode.ShareExceeded, _ => new FireEventCommand(new CatalogEvent("e", new byte[7_000], "", "", "")));
        Fill(KvErrorCode.NoSpace, i => Put($"b{i}"));
        Fill(KvErrorCode.NoSpace, i => Put($"e{i}", lease: 100_000));
        store.Run(Put("b0", bytes: 9_000));
        Fill(KvErrorCode.NoSpace, i => Put($"c{i}", lease: 2));
        store.RunUntilRefused(_ => From(4, new LeaseGrantCommand(0, 3_600)));
        Assert.All(Enumerable.Range(0, 40), _ => Assert.IsType<WriteResult>(store.Run(Put("b0"))));
        return log;

        void Fill(KvErrorCode error, Func<int, KvCommand> next) => Assert.Equal(error, store.RunUntilRefused(next));

        static WriteCommand Put(string key, long lease = 0, int bytes = 7_000) =>
            new(new PutOp(Bytes.Of(key), new byte[bytes]) { Lease = lease });
    }

    /// <summary>Fills a prefix with a lock delay, and takes the store beyond its reserve.</summary>
    private static List<LogBatch> RecordOverfullStore()
    {
        var log = new List<LogBatch>();
        var store = new StateMachineHarness(log);
        store.Run(new QuotaSetCommand(new(KeySpace.User, "consul/", "", Footprint.InMemory(15_000))));
        store.Run(ExtremeCommandTests.RegisterNode);
        var create = new SessionCreateCommand(new(0, "", "a", TimeSpan.FromSeconds(60), false, "", default, [], []));
        var session = Assert.IsType<SessionResult>(store.Run(create)).Session.Id;
        var acquire = new ConsulKvOp(ConsulVerb.Lock, new byte[7_000]) { Session = session };
        store.Run(new ConsulTxnCommand([acquire]));
        store.Run(new SessionDestroyCommand(session));
        var clear = new ConsulKvOp(ConsulVerb.DeleteTree, default);
        var swap = new ConsulTxnCommand([clear, new ConsulKvOp(ConsulVerb.Set, new byte[9_000])]);
        Assert.Equal(KvErrorCode.QuotaExceeded, store.Try(swap));

        store.Run(new QuotaRemoveCommand(KeySpace.User, "consul/"));
        store.Run(new WriteCommand(new PutOp(Bytes.Of("large"), new byte[1_200_000])));
        store.Configure(quotaBytes: 100_000, Retention.Default);
        var connect = new ZnodeConnectCommand(0, new byte[32], 10_000);
        var first = Assert.IsType<ZnodeConnectResult>(store.Run(connect)).Session;
        Assert.Equal(KvErrorCode.NoSpace, store.Try(swap));
        Assert.Equal(KvErrorCode.NoSpace, store.RunUntilRefused(_ => connect));
        Assert.IsType<ZnodeConnectResult>(store.Run(connect with { Id = first.Id, IsUnadmitted = true }));
        return log;
    }

    /// <summary>Three callers take all leases that they get. Locks then fill the store, and the reserve.</summary>
    private static List<LogBatch> RecordLeasesAndLocks()
    {
        var log = new List<LogBatch>();
        var store = new StateMachineHarness(log);
        store.Configure(quotaBytes: 1 << 20, Retention.Default);
        foreach (var host in Enumerable.Range(1, 3))
        {
            store.RunUntilRefused(_ => From(host, new LeaseGrantCommand(0, 60)));
        }

        store.Run(ExtremeCommandTests.RegisterNode);
        var create = new SessionCreateCommand(new(0, "", "a", TimeSpan.FromSeconds(60), false, "", default, [], []));
        var session = Assert.IsType<SessionResult>(store.Run(create)).Session.Id;
        var error = store.RunUntilRefused(i => new ConsulTxnCommand([
            new ConsulKvOp(ConsulVerb.Lock, Bytes.Of($"{i, 4_000}")) { Session = session },
        ]));
        Assert.Equal(KvErrorCode.NoSpace, error);
        return log;
    }

    private static KvCommand From(int host, KvCommand command) =>
        command with
        {
            Origin = new Author(ChangeSource.Etcd, address: $"10.0.0.{host}"),
        };

    /// <summary>Migrates into a store, and then restores it. Random commands never form a valid image.</summary>
    private static List<LogBatch> RecordRestores(List<Type> accepted)
    {
        var log = new List<LogBatch>();
        var store = new StateMachineHarness(log);
        store.RaiseLevel(FeatureLevel.Latest);
        var source = new StateMachineHarness();
        source.Put("key", new string('v', 1_000));
        KvCommand[] commands =
        [
            new SuspendCommand(Retires: false),
            .. Send(id: 1, isMigration: true),
            new SwitchCommand(1),
            .. Send(id: 2, isMigration: false),
            new LeaseGrantCommand(5, 60),
            new WriteCommand(new PutOp(Bytes.Of("key"), Bytes.Of("holder")) { Lease = 5 }),
            .. Send(id: 3, isMigration: false)[..^1],
            new RestoreCommitCommand(3, IsOwnBackup: true),
            .. Send(id: 4, isMigration: false)[..^1],
            new Retired.RestoreCommitV2(4),
            .. Send(id: 5, isMigration: false)[..^1],
            new Retired.RestoreMergeV2(5),
        ];
        foreach (var command in commands)
        {
            Assert.IsNotType<RefusedResult>(store.Run(command));
            accepted.Add(command.GetType());
        }

        return log;

        KvCommand[] Send(ulong id, bool isMigration)
        {
            var image = RestoreTests.ImageOf(source, id, isMigration);
            return
            [
                new RestoreBeginCommand(image.Offer),
                .. image.Pieces(pieceBytes: 300),
                new RestoreCommitCommand(id),
            ];
        }
    }

    /// <summary>Applies a log, and returns a hash of its results, its charges and the final state.</summary>
    private static string Replay(List<LogBatch> log)
    {
        var state = new KvState(LeaseEndings.End);
        var machine = new KvStateMachine(state);
        var effect = new ByteWriter(4096);
        foreach (var batch in log)
        {
            foreach (var applied in machine.Apply(batch))
            {
                applied.Result.Write(effect.Flag(applied.IsDeferred));
            }

            effect.Signed(state.Budget.Spent).Signed(state.Work);
            effect.Signed(machine.View.Used.Bytes).Signed(machine.View.Used.MemoryBytes);
        }

        effect.Bytes(machine.View.ComputeDigest());
        return Convert.ToHexString(SHA256.HashData(effect.Written));
    }

    private sealed record Fixture(string[] Costs, List<History> Histories);

    private sealed record History(List<LogBatch> Log, string Effect);
}
