using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.Json;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using Repository = PaxosStore.Testing.Processes.Repository;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A new version replays the journal of an old one, so it must compute the same results, charges and state. If this
/// test fails, put the change behind a new feature level. Never replace the log of a frozen level.
/// </summary>
public class RecordedLogTests
{
    private const int Histories = 120;

    public static TheoryData<int> Levels => [.. Enumerable.Range(FeatureLevel.Initial, FeatureLevel.Latest)];

    [Theory]
    [MemberData(nameof(Levels))]
    public void Recorded_logs_have_the_same_effect_as_when_they_were_recorded(int level)
    {
        var file = Path.Combine(Repository.Root, $"tests/PaxosStore.Kv.Tests/Fixtures/level-{level}.json.br");
        if (level == FeatureLevel.Latest && !File.Exists(file))
        {
            var recorded = RecordLogs().ConvertAll(log => new History(log, Replay(log)));
            using var output = new BrotliStream(File.Create(file), CompressionLevel.Optimal);
            JsonSerializer.Serialize(output, recorded);
            Assert.Fail($"The latest level had no log. Commit {file}.");
        }

        using var input = new BrotliStream(File.OpenRead(file), CompressionMode.Decompress);
        var histories = JsonSerializer.Deserialize<History[]>(input)!;

        Assert.NotEmpty(histories);
        Assert.Equal(histories.Select(history => history.Effect), histories.Select(history => Replay(history.Log)));
    }

    /// <summary>Draws logs until every command has succeeded, because a refusal pins nothing of its effect.</summary>
    private static List<List<LogBatch>> RecordLogs()
    {
        var accepted = new List<Type>();
        var missing = CommandGenerator.Subtypes(typeof(KvCommand)).Except(accepted);
        List<List<LogBatch>> logs = [RecordRestores(accepted)];
        for (var seed = 0; seed < Histories || (missing.Any() && seed < 5 * Histories); seed++)
        {
            logs.Add([]);
            ReadBackPropertyTests.RunHistory(seed, accepted, logs[^1]);
        }

        Assert.Empty(missing);
        return logs;
    }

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
                applied.Result.Write(effect);
            }

            effect.Signed(state.Budget.Spent);
        }

        effect.Bytes(machine.View.ComputeDigest());
        return Convert.ToHexString(SHA256.HashData(effect.Written));
    }

    private sealed record History(List<LogBatch> Log, string Effect);
}
