namespace PaxosStore.Diagnostics;

/// <summary>The newest backup that any member knows of.</summary>
/// <param name="Age">The time since its state was current.</param>
/// <param name="Revision">The revision that it holds.</param>
/// <param name="Location">Where it is, with a preposition: <c>on n1</c> or <c>in s3://backups/production</c>.</param>
public sealed record NewestBackup(TimeSpan Age, long Revision, string Location)
{
    // The last status of a member that is down may name a backup that has been deleted since.
    private static readonly TimeSpan MaxStatusAge = TimeSpan.FromMinutes(1);

    /// <summary>Returns the newest backup in a member's directory, or null.</summary>
    public static NewestBackup? FindLocal(Diagnosis cluster) =>
        cluster
            .Reporting.Select(found =>
                found.Status.Backups is { Age: { } age } backups
                    ? new NewestBackup(age, backups.Revision, $"on {found.Member.Name}")
                    : null
            )
            .MinBy(backup => backup?.Age);

    /// <summary>Returns the newest backup in the bucket, or null.</summary>
    public static NewestBackup? FindUploaded(Diagnosis cluster)
    {
        // Each member looks at the bucket only once a minute, and only some observations have names.
        var looks = (
            from seen in cluster.Observations
            from aged in seen.GetStatuses()
            where aged.Status.ClusterId == cluster.Reference.Own.ClusterId && aged.Age < MaxStatusAge
            let bucket = aged.Status.Bucket.GetValueOrDefault()
            where bucket.Age is not null
            orderby bucket.Age + aged.Age
            select bucket with
            {
                Age = bucket.Age + aged.Age,
            }
        ).ToList();
        var folder = looks.Find(bucket => bucket.Folder is not null).Folder ?? "the bucket";
        return looks is [{ Age: { } age } newest, ..] ? new(age, newest.Revision, $"in {folder}") : null;
    }
}
