using System.Security.Cryptography;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>The archive or the Debian package that the hosts must run.</summary>
/// <param name="Path">Its file.</param>
/// <param name="Digest">Its SHA-256, because two builds can have one version.</param>
internal sealed record Release(string Path, string Digest)
{
    private static readonly string[] Patterns = ["paxosstore-*.tar.gz", "paxosstore_*.deb"];

    internal string Name => System.IO.Path.GetFileName(Path);

    internal bool IsPackage => Path.EndsWith(".deb", StringComparison.Ordinal);

    /// <exception cref="CtlException">The directory has no release, or several.</exception>
    internal static Release Find(string directory)
    {
        var files = Patterns.SelectMany(pattern => Directory.GetFiles(directory, pattern)).ToList();
        if (files is not [var path])
        {
            throw new CtlException(
                $"{directory} has {files.Count} files named {string.Join(" or ", Patterns)}: keep exactly the release "
                    + "there that the hosts must run"
            );
        }

        using var file = File.OpenRead(path);
        return new Release(path, Convert.ToHexStringLower(SHA256.HashData(file)));
    }
}
