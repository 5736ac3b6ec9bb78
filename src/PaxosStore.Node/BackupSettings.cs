namespace PaxosStore.Node;

/// <summary>The schedule of a member's backups.</summary>
/// <param name="Directory">The full path of the directory that receives the backups.</param>
/// <param name="Interval">The time between two backups.</param>
/// <param name="Keep">The number of this member's backups that stay in the directory; at least 1.</param>
public sealed record BackupSettings(string Directory, TimeSpan Interval, int Keep);
