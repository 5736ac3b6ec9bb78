namespace PaxosStore.Simulator;

/// <summary>Bugs in the use of a disk's space; see <see cref="SizedDisks"/>.</summary>
internal enum DiskDefect
{
    None,
    WritesWithoutFreeSpace,
    JournalHasNoLimit,
    TruncationWaits,
    SnapshotNotRetried,
    KeepsOlderLog,
}

/// <summary>Mutants of the bounds on disk.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfDisks =>
        [
            CreateDiskMutant(
                "writes-without-free-space",
                "the journal ignores the free space",
                DiskDefect.WritesWithoutFreeSpace
            ),
            CreateDiskMutant(
                "journal-has-no-limit",
                "the journal takes the space of the snapshot that would free it",
                DiskDefect.JournalHasNoLimit
            ),
            CreateDiskMutant(
                "truncation-waits",
                "a truncation waits for free space like any other write",
                DiskDefect.TruncationWaits
            ),
            CreateDiskMutant(
                "snapshot-not-retried",
                "after a failed snapshot, the next one waits for the log to grow",
                DiskDefect.SnapshotNotRetried
            ),
            CreateDiskMutant(
                "keeps-older-log",
                "the log before the snapshot stays although the disk needs its space",
                DiskDefect.KeepsOlderLog
            ),
        ];

    private static Mutant CreateDiskMutant(string name, string what, DiskDefect defect) =>
        new(name, 5, what, new Defects { Disk = defect });
}
