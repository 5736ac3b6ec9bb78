namespace PaxosStore.Formats.Etcd;

/// <summary>A backup has a higher feature level than its reader supports. Another copy of it would not help.</summary>
/// <param name="level">The level of the backup.</param>
/// <param name="maxLevel">The highest level that the reader supports.</param>
public sealed class BackupTooNewException(long level, int maxLevel)
    : FormatException(
        $"it needs feature level {level}, but this program supports only level {maxLevel}: use the version that wrote "
            + "it, without max-feature-level, or a backup from before the upgrade"
    );
