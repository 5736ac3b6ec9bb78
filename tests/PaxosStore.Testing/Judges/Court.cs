using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Judges;

/// <summary>Runs the revision and linearizability checkers on a history.</summary>
internal static class Court
{
    /// <summary>
    /// Fails the test and keeps the history in a file, if a checker finds a violation or too few operations were
    /// answered.
    /// </summary>
    public static void Judge(HistoryRecorder recorder, LogDump log, int atLeast)
    {
        var operations = recorder.Snapshot();
        var witness = RevisionWitness.Check(operations, log);
        var search = Linearizability.Check(operations);
        var answered = operations.Count(o => o.Outcome == Outcome.Ok);
        if (witness.IsClean && search.IsClean && answered >= atLeast)
        {
            return;
        }

        var file = Path.Combine(Path.GetTempPath(), $"history-{Environment.ProcessId}-{Guid.NewGuid():N}.jsonl");
        recorder.Save(file);
        Assert.Fail(
            $"{answered} answered operations ({atLeast} wanted); history in {file}\nrevision witness: "
                + $"{witness}\nlinearizability: {search}"
        );
    }
}
