namespace PaxosStore.Simulator;

/// <summary>Bugs in the value files; see <see cref="Values.ValueRun"/>.</summary>
internal enum ValueDefect
{
    None,
    SnapshotBeforeValues,
    SnapshotBeforeNames,
    MoveBeforeCopy,
    InstallBeforeValues,
    SharesBlock,
    DeletesUnderSnapshot,
    DeletesUnderPin,
    DeletesIncoming,
}

/// <summary>Mutants of the order of flushes, and of the deletion of value files.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfValues =>
        [
            CreateValueMutant(
                "snapshot-before-values",
                "a snapshot is durable before its values",
                ValueDefect.SnapshotBeforeValues
            ),
            CreateValueMutant(
                "snapshot-before-names",
                "the name of a new value file is not flushed",
                ValueDefect.SnapshotBeforeNames
            ),
            CreateValueMutant(
                "move-before-copy",
                "a value moves to a copy that is not durable",
                ValueDefect.MoveBeforeCopy
            ),
            CreateValueMutant(
                "install-before-values",
                "a peer's snapshot is durable before its values",
                ValueDefect.InstallBeforeValues
            ),
            CreateValueMutant("shares-block", "a new value shares a block with a durable one", ValueDefect.SharesBlock),
            CreateValueMutant(
                "deletes-under-snapshot",
                "a value file goes while a kept snapshot needs it",
                ValueDefect.DeletesUnderSnapshot
            ),
            CreateValueMutant(
                "deletes-under-pin",
                "a value file goes while a backup needs it",
                ValueDefect.DeletesUnderPin
            ),
            CreateValueMutant(
                "deletes-incoming",
                "a collection takes the files of a snapshot that is not installed yet",
                ValueDefect.DeletesIncoming
            ),
        ];

    private static Mutant CreateValueMutant(string name, string what, ValueDefect defect) =>
        new(name, 48, what, new Defects { Values = defect });
}
