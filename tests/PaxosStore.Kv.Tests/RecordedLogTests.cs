using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.Json;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A new version replays the journal of an old one, so it must compute the same results, charges and state. If this
/// test fails, put the change behind a new feature level. Never replace the log of a frozen level.
/// </summary>
public class RecordedLogTests
{
    private const int Histories = 120;

    /// <summary>To record the log of a new level, set <c>PAXOSTEST_RECORD_LOG</c> to the path of a new file.</summary>
    [Fact]
    public void Recorded_logs_have_the_same_effect_as_when_they_were_recorded()
    {
        if (TestEnvironment.LogToRecord is { } newFile)
        {
            using var output = new BrotliStream(File.Open(newFile, FileMode.CreateNew), CompressionLevel.Optimal);
            JsonSerializer.Serialize(output, Enumerable.Range(0, Histories).Select(Record));
        }

        var files = Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "RecordedLogs"));
        Assert.Contains($"level-{FeatureLevel.Latest}.json.br", files.Select(Path.GetFileName));
        foreach (var file in files)
        {
            using var input = new BrotliStream(File.OpenRead(file), CompressionMode.Decompress);
            var histories = JsonSerializer.Deserialize<History[]>(input)!;

            Assert.NotEmpty(histories);
            Assert.Equal(histories.Select(history => history.Effect), histories.Select(history => Replay(history.Log)));
        }
    }

    private static History Record(int seed)
    {
        var log = new List<LogBatch>();
        ReadBackPropertyTests.RunHistory(seed, accepted: [], log);
        return new History(log, Replay(log));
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
