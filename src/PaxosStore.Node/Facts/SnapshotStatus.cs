namespace PaxosStore.Node.Facts;

/// <summary>The state of a member's snapshots and of its garbage collection.</summary>
/// <param name="Error">Why the last snapshot has failed, or null.</param>
/// <param name="DeleteError">Why a file that is no longer needed can't be deleted, or null.</param>
/// <param name="CopyError">Why the last garbage collection has not copied what it must, or null.</param>
/// <param name="ErasureNeedsSlot">Whether an erasure of the history needs another slot before it can go on.</param>
/// <param name="DefragmentedAt">When the last snapshot began that has freed all the space that it could.</param>
internal readonly record struct SnapshotStatus(
    string? Error,
    string? DeleteError,
    string? CopyError,
    bool ErasureNeedsSlot,
    TimeSpan DefragmentedAt
);
