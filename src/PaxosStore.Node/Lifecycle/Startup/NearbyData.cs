using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>Looks outside an empty data directory for a sign that the member has had data.</summary>
internal static class NearbyData
{
    // The default data directory is the member's name with one of these, by the name of the executable.
    private static readonly string[] Extensions = [".paxosstore", ".etcd"];
    private static readonly string[] BackupFiles = ["*.snapshot", "*.snapshot.age"];

    /// <summary>Describes what it has found, and how to use that; or returns null.</summary>
    public static string? Find(MemberSettings settings, IBackupSchedule? backups, CancellationToken cancellation)
    {
        var directory = Path.TrimEndingDirectorySeparator(settings.DataDirectory);
        var twin = Extensions.Contains(Path.GetExtension(directory))
            ? Extensions
                .Select(extension => Path.ChangeExtension(directory, extension))
                .FirstOrDefault(DirectorySurvey.HoldsStore)
            : null;
        if (twin is not null)
        {
            return DirectorySurvey.FindForeignStore(twin) == ForeignStore.Etcd
                ? $"{twin} holds the data of etcd. To import that, run 'paxosctl offline restore "
                    + $"{SafeText.Quote(twin)} --data-dir {SafeText.Quote(directory)}'"
                : $"{twin} holds a store. To use that, start with {settings.Names.Of("data-dir")} "
                    + SafeText.Quote(twin);
        }

        var backup = FindBackupIn(directory) ?? backups?.FindEarlierBackup(settings.Name, cancellation);
        return backup is null
            ? null
            : $"there is the backup {backup}. If the member's disk is not mounted, mount it. If its cluster is lost, "
                + "restore the newest backup into an empty directory (paxosctl offline restore --replace)";
    }

    private static string? FindBackupIn(string directory) =>
        Directory.Exists(directory) ? BackupFiles.SelectMany(name => Directory.GetFiles(directory, name)).Max() : null;
}
