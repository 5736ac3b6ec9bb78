namespace PaxosStore.Simulator;

/// <summary>Bugs in the use of a member's files; see <see cref="Files.MemberFiles"/>.</summary>
internal enum FileDefect
{
    None,
    SnapshotBeforeValues,
    SnapshotBeforeNames,
    SnapshotBeforeHistory,
    MoveBeforeCopy,
    PacksWhileMoving,
    InstallBeforeValues,
    SharesBlock,
    StartTrustsNames,
    StartTrustsValues,
    StartReadsCache,
    DeletesUnderSnapshot,
    DeletesUnderPin,
    DeletesIncoming,
    FailedDeleteStopsOthers,
    GarbageStartsNothing,
    ErasureKeepsJournalFile,
    HistoryStays,
    NeverRefusesData,
    VotesOnFullDisk,
    RepairAsksNoPeer,
    RepairNotRepeated,
}

/// <summary>Mutants of the order of flushes, of garbage collection, of the policy and of repairs.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfFiles =>
        [
            OfFile(
                "snapshot-before-values",
                "a snapshot is durable before its values",
                FileDefect.SnapshotBeforeValues
            ),
            OfFile("snapshot-before-names", "the name of a value file is not flushed", FileDefect.SnapshotBeforeNames),
            OfFile("snapshot-before-history", "a snapshot overtakes the history", FileDefect.SnapshotBeforeHistory),
            OfFile("move-before-copy", "a value moves to a copy that is not durable", FileDefect.MoveBeforeCopy),
            OfFile("packs-while-moving", "a key is packed while its value moves", FileDefect.PacksWhileMoving),
            OfFile("install-before-values", "a peer's values are not flushed", FileDefect.InstallBeforeValues),
            OfFile("shares-block", "a new value shares a block with a durable one", FileDefect.SharesBlock),
            OfFile("start-trusts-names", "a start takes the names it finds for durable", FileDefect.StartTrustsNames),
            OfFile("start-trusts-values", "a replay reuses values without an fsync", FileDefect.StartTrustsValues),
            OfFile("start-reads-cache", "a replay reuses values whose fsync has failed", FileDefect.StartReadsCache),
            OfFile(
                "deletes-under-snapshot",
                "a file goes while the snapshot needs it",
                FileDefect.DeletesUnderSnapshot
            ),
            OfFile("deletes-under-pin", "a value file goes while a backup needs it", FileDefect.DeletesUnderPin),
            OfFile("deletes-incoming", "a collection takes the files of a transfer", FileDefect.DeletesIncoming),
            OfFile("failed-delete-stops", "the first failed delete ends a round", FileDefect.FailedDeleteStopsOthers),
            OfFile("garbage-starts-nothing", "only a longer log starts a collection", FileDefect.GarbageStartsNothing),
            OfFile("erasure-keeps-journal", "the journal begins no new file", FileDefect.ErasureKeepsJournalFile),
            OfFile("history-stays", "step 1: a filling disk keeps its history files", FileDefect.HistoryStays),
            OfFile("never-refuses-data", "step 2: a filling disk accepts new data", FileDefect.NeverRefusesData),
            OfFile("votes-on-full-disk", "step 3: a member with a full disk votes", FileDefect.VotesOnFullDisk),
            OfFile("repair-asks-no-peer", "a repair uses only the member's own copies", FileDefect.RepairAsksNoPeer),
            OfFile("repair-not-repeated", "a repair does not survive a lost message", FileDefect.RepairNotRepeated),
        ];

    private static Mutant OfFile(string name, string what, FileDefect defect) =>
        new(name, 48, what, new Defects { Files = defect });
}
