namespace PaxosStore.Testing.Processes;

/// <summary>Resolves symbolic links, because strace and the table of mounts know paths only without them.</summary>
internal static class Links
{
    /// <summary>Returns the absolute path of a directory that exists, without a link in any of its parts.</summary>
    public static string Resolve(string directory)
    {
        var info = new DirectoryInfo(directory);
        if (info.Parent is null)
        {
            return info.FullName;
        }

        var path = Path.Combine(Resolve(info.Parent.FullName), info.Name);
        return Directory.ResolveLinkTarget(path, returnFinalTarget: false) is { } link ? Resolve(link.FullName) : path;
    }
}
