using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>Runs the revision and linearizability checkers on a history.</summary>
internal static class HistoryAssert
{
    /// <summary>
    /// Fails the test and keeps the history in a file, if a checker finds a violation or too few operations were
    /// answered.
    /// </summary>
    public static void IsConsistent(HistoryRecorder recorder, LogDump log, int minAcknowledged)
    {
        var operations = recorder.Snapshot();
        var revisions = RevisionChecker.Check(operations, log);
        var linearizability = LinearizabilityChecker.Check(operations);
        var answered = operations.Count(o => o.Outcome == Outcome.Ok);
        if (revisions.IsClean && linearizability.IsClean && answered >= minAcknowledged)
        {
            return;
        }

        var file = Path.Combine(Path.GetTempPath(), $"history-{Environment.ProcessId}-{Guid.NewGuid():N}.jsonl");
        recorder.Save(file);
        Assert.Fail(
            $"{answered} answered operations ({minAcknowledged} wanted); history in {file}\nrevision checker: "
                + $"{revisions}\nlinearizability: {linearizability}"
        );
    }
}
