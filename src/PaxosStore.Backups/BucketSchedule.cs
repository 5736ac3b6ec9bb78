using PaxosStore.Formats.S3;

namespace PaxosStore.Backups;

/// <summary>Decides when a member uploads a backup, and which backups leave the bucket.</summary>
internal static class BucketSchedule
{
    /// <summary>
    /// Returns how long a member lets the others go first. The leader uploads at once, and the others follow within
    /// half an interval, each only if the bucket still lacks the backup.
    /// </summary>
    public static TimeSpan GetDelay(ulong self, ulong leader, IEnumerable<ulong> members, TimeSpan interval)
    {
        var order = members.Append(self).Distinct().OrderBy(id => (id != leader, id)).ToList();
        return interval / 2 * order.IndexOf(self) / order.Count;
    }

    /// <summary>
    /// Selects the objects whose whole address is the one that this member would have chosen. If one valid MAC were
    /// enough, variants of a real name, or copies in subfolders, would take the places of the backups to keep.
    /// </summary>
    public static List<BucketBackup> SelectOwn(
        List<BucketBackup> objects,
        BucketAddress folder,
        BackupSettings settings
    ) => objects.FindAll(found => found.Address == found.Name.Sign(folder, found.Bytes, settings.SigningKeys));

    /// <summary>Returns settings that keep all that another member keeps, because they share the bucket.</summary>
    public static BackupSettings Extend(BackupSettings settings, BucketStatus peer) =>
        settings with
        {
            Keep = Math.Max(settings.Keep, peer.Keep),
            Retention = new BackupRetention(
                Math.Max(settings.Retention.Hours, peer.Retention.Hours),
                Math.Max(settings.Retention.Days, peer.Retention.Days),
                Math.Max(settings.Retention.Weeks, peer.Retention.Weeks)
            ),
        };

    /// <summary>
    /// Selects the backups to delete. It counts only the hours, days and weeks that have a backup, and not their age,
    /// so neither a wrong clock nor a long outage expires any.
    /// </summary>
    /// <param name="backups">The backups of one incarnation, newest first.</param>
    /// <param name="latest">The backup that this member has just uploaded. It stays, as does every newer one.</param>
    /// <param name="settings">The numbers to keep.</param>
    public static IEnumerable<BucketBackup> SelectExpired(
        IEnumerable<BucketBackup> backups,
        BucketAddress latest,
        BackupSettings settings
    )
    {
        var older = backups.SkipWhile(backup => backup.Address != latest).ToList();
        var (hours, days, weeks) = settings.Retention;
        return older
            .Skip(settings.Keep)
            .Except(NewestOfEach(TimeSpan.TicksPerHour, hours))
            .Except(NewestOfEach(TimeSpan.TicksPerDay, days))
            .Except(NewestOfEach(7 * TimeSpan.TicksPerDay, weeks));

        IEnumerable<BucketBackup> NewestOfEach(long period, int count) =>
            older.DistinctBy(backup => backup.Time.UtcTicks / period).Take(count);
    }
}
