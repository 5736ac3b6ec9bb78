namespace PaxosStore.Platform;

/// <summary>Deletes files that are no longer needed.</summary>
public static class Cleanup
{
    /// <summary>
    /// Runs a step on every file. The oldest file comes first in each round, so if the first error ended the round,
    /// one file that can't be deleted would keep all later ones until the disk is full.
    /// </summary>
    /// <returns>The first error, or null.</returns>
    public static Exception? ForEach<T>(IEnumerable<T> files, Action<T> step)
    {
        Exception? error = null;
        foreach (var file in files.ToList())
        {
            try
            {
                step(file);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                error ??= e;
            }
        }

        return error;
    }
}
