namespace PaxosStore.Testing.Processes;

/// <summary>Directories of the working tree.</summary>
internal static class Repository
{
    /// <summary>Gets the directory that holds <c>global.json</c>.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>Gets the configuration in which the tests were built, such as <c>Release</c>.</summary>
    public static string Configuration { get; } = new DirectoryInfo(AppContext.BaseDirectory).Parent!.Name;

    /// <summary>Gets the directory for test measurements, such as recovery times.</summary>
    public static string Results { get; } =
        Directory.CreateDirectory(Path.Combine(Root, "artifacts", "cluster-tests")).FullName;

    private static string FindRoot()
    {
        for (
            var directory = new DirectoryInfo(AppContext.BaseDirectory);
            directory is not null;
            directory = directory.Parent
        )
        {
            if (File.Exists(Path.Combine(directory.FullName, "global.json")))
            {
                return directory.FullName;
            }
        }

        throw new InvalidOperationException($"no global.json above {AppContext.BaseDirectory}");
    }
}
