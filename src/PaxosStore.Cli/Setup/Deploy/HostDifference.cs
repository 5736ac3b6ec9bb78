using System.Security.Cryptography;
using System.Text;
using PaxosStore.Cli.Setup.Tls;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>Compares what a host has with what it must have.</summary>
internal sealed record HostDifference(HostSpec Wanted, HostState Found, Release Release)
{
    // Only an empty data directory uses these, so a new member restarts none of the others.
    private static readonly string[] JoinOptions = ["initial-cluster", "join"];

    private static readonly string[] BackupOptions = ["backup-dir", "backup-bucket", "backup-recipients"];

    internal string Name => Wanted.Name;

    internal bool NeedsRelease => Found.Release?.Digest != Release.Digest;

    /// <summary>Gets the files to write. The package has its own unit.</summary>
    internal IEnumerable<string> Files =>
        from file in Wanted.Files
        where !(Release.IsPackage && file.Key == Wanted.Unit)
        where Found.Digests.GetValueOrDefault(file.Key) != Convert.ToHexStringLower(SHA256.HashData(file.Value))
        select file.Key;

    /// <summary>Gets the files in which somebody's change would be lost.</summary>
    internal IEnumerable<string> EditedFiles => Files.Where(Found.Edited.Contains);

    /// <summary>Gets the files whose content the directory lacks, such as a token that a copy has left out.</summary>
    internal IEnumerable<string> EmptiedFiles =>
        Files.Where(file => Wanted.Files[file].Length == 0 && Found.Digests.ContainsKey(file));

    /// <summary>Gets whether the host trusts none of the directory's CAs.</summary>
    internal bool HasOtherCa =>
        Found.Authorities.Length > 0
        && Wanted.Files.TryGetValue($"{Installation.TlsName}/{PemDirectory.Authorities}", out var ours)
        && !SplitPem(Found.Authorities).Intersect(SplitPem(Encoding.UTF8.GetString(ours))).Any();

    internal bool ChangesBackups =>
        Options.Intersect(BackupOptions).Any() || Files.Contains(Installation.EnvironmentName);

    internal bool ChangesCertificates => Files.Any(IsCertificate);

    internal bool NeedsRestart => NeedsRelease || Found.AwaitsRestart || Files.Any(IsReadOnlyAtStart);

    /// <summary>Gets the names of the options that differ. Their values may be secret.</summary>
    internal IEnumerable<string> Options
    {
        get
        {
            var lines = ReadLines(Encoding.UTF8.GetString(Wanted.Files[Installation.ServerFileName]));
            lines.SymmetricExceptWith(ReadLines(Found.Options));
            return lines.Select(line => line.Split('=', ':')[0].Trim()).Distinct().Order(StringComparer.Ordinal);
        }
    }

    /// <summary>Returns whether an option that is true on the host will be false or missing.</summary>
    internal bool TurnsOff(string option) =>
        GoSyntax.ParseBool(FindPresent(option) ?? "false") == true
        && GoSyntax.ParseBool(Wanted.Options.GetValueOrDefault(option, "false")) != true;

    /// <summary>Returns whether the host will get an option that it lacks.</summary>
    internal bool Adds(string option) => FindPresent(option) is null && Wanted.Options.ContainsKey(option);

    /// <summary>Names the host and what changes on it.</summary>
    internal string Describe()
    {
        var former = Found.Release is { } old ? $" in place of {old.Name}" : "";
        string[] release = NeedsRelease ? [Release.Name + former] : [];
        string[] changes = [.. release, .. Found.Digests.IsEmpty ? ["all files"] : Files.Select(DescribeFile)];
        return $"{Name} at {Wanted.Address}{(changes.Length > 0 ? ": " : "")}{string.Join(", ", changes)}";
    }

    internal string DescribeFile(string file) =>
        file == Installation.ServerFileName && Options.Any() ? $"{file} ({string.Join(", ", Options)})" : file;

    private static bool IsCertificate(string file) =>
        file.StartsWith($"{Installation.TlsName}/", StringComparison.Ordinal);

    private static string[] SplitPem(string text) =>
        text.Split("-----END CERTIFICATE-----", StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private static HashSet<string> ReadLines(string text) =>
        [.. text.Split('\n', StringSplitOptions.TrimEntries).Where(line => line is [not '#', ..])];

    private string? FindPresent(string option) =>
        ReadLines(Found.Options)
            .Select(line => line.Split('=', 2, StringSplitOptions.TrimEntries))
            .FirstOrDefault(parts => parts is [var key, _] && key == option)
            ?[1].Trim('"');

    private bool IsReadOnlyAtStart(string file) =>
        file switch
        {
            Installation.ClientFileName or ClusterDirectory.FileName => false,
            Installation.ServerFileName => Found.Data != DataState.Present || Options.Except(JoinOptions).Any(),
            _ => Wanted.Role == HostRole.Agent || !IsCertificate(file),
        };
}
