using System.IO.Compression;
using System.Text.Json;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Retired;
using Repository = PaxosStore.Testing.Processes.Repository;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Replays random logs that the build of directory format 1 has recorded, with its results and its checksum after each
/// batch. Never replace the fixture.
/// </summary>
public class Format1Tests
{
    private static readonly List<History> Histories = Read();

    [Fact]
    public void A_marked_state_has_the_recorded_effects_until_it_reports_a_difference()
    {
        var replays = Histories.ConvertAll(history => Replay(history, isMarked: true));

        Assert.All(replays, replay => Assert.Null(replay.WrongSlot));
        Assert.InRange(replays.Count(replay => replay.Difference is null), Histories.Count / 2, Histories.Count - 1);
    }

    [Fact]
    public void A_state_without_the_mark_has_other_effects() =>
        Assert.Contains(Histories, history => Replay(history, isMarked: false).WrongSlot is not null);

    [Fact]
    public void A_command_removes_the_mark_and_leaves_no_trace()
    {
        var (marked, plain) = (new KvStateMachine(), new KvStateMachine());
        Format1Replay.Mark(marked);
        var log = new List<LogBatch>();
        new StateMachineHarness(log).Run(new EndFormat1Command());

        log.ForEach(batch => marked.Apply(batch));
        log.ForEach(batch => plain.Apply(batch));

        Assert.Equal(plain.View.ComputeDigest(), marked.View.ComputeDigest());
    }

    /// <summary>Version 0.2 has written such snapshots, and may read ours after a rollback.</summary>
    [Fact]
    public void A_snapshot_holds_the_mark_as_the_settings_of_no_member()
    {
        var (marked, asStored) = (new KvStateMachine(), new KvStateMachine());
        Format1Replay.Mark(marked);
        asStored.Rebuild(state =>
            state.Cluster = state.Cluster with
            {
                Published = state.Cluster.Published.Add(0x666F_726D_6174_2D31, default),
            }
        );

        var bytes = Bytes.Snapshot(asStored.View);

        Assert.Equal(bytes, Bytes.Snapshot(marked.View));
        var loaded = Bytes.Restore(bytes).View.Cluster;
        Assert.Equal((DataVersion.Format1, 0), (loaded.DataVersion, loaded.Published.Count));
    }

    private static (long? WrongSlot, string? Difference) Replay(History history, bool isMarked)
    {
        var machine = new KvStateMachine();
        var replay = isMarked ? Format1Replay.Begin(machine) : null;
        foreach (var (batch, effect) in history.Log.Zip(history.Effects))
        {
            var results = new ByteWriter(256);
            foreach (var applied in machine.Apply(batch))
            {
                applied.Result.Write(results);
            }

            if (replay?.Difference is { } difference)
            {
                return (null, difference);
            }

            if (((uint)machine.View.Checksum ^ Crc32C.Compute(results.Written)) != effect)
            {
                return (batch.Slot, null);
            }
        }

        return (null, null);
    }

    private static List<History> Read()
    {
        var file = Path.Combine(Repository.Root, "tests/PaxosStore.Kv.Tests/Fixtures/format-1.json.br");
        using var input = new BrotliStream(File.OpenRead(file), CompressionMode.Decompress);
        return JsonSerializer.Deserialize<List<History>>(input)!;
    }

    private sealed record History(List<LogBatch> Log, List<uint> Effects);
}
