using System.CommandLine;
using PaxosStore.Cli.Migration;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Setup;

/// <summary>The defaults of the connection options, from the file that <c>paxosctl init</c> writes.</summary>
internal static class ClientConfig
{
    private static readonly Option[] Files =
    [
        CommonOptions.CaCert,
        CommonOptions.Cert,
        CommonOptions.Key,
        .. SourceOptions.Tls,
    ];
    private static readonly Option[] Options = [CommonOptions.Endpoints, .. Files];

    /// <summary>Returns the options that the file sets. Its paths are relative to its own directory.</summary>
    /// <param name="path">The file, or null if there is none.</param>
    /// <exception cref="CtlException">The file can't be read or contains a mistake.</exception>
    internal static Dictionary<Option, string> Read(string? path)
    {
        if (path is null)
        {
            return [];
        }

        var file = ConfigFile.Read(path, "paxosctl");
        var known = Options.Select(KeyOf).ToList();
        if (file.Values.Keys.FirstOrDefault(key => !known.Contains(key) || file.Get(key) is null) is { } invalid)
        {
            throw new CtlException(
                $"{file.Path}: '{invalid}' is invalid; the keys are {string.Join(", ", known)}, each with a text in "
                    + "quotation marks"
            );
        }

        return Resolve(
            file.Values.Keys.ToDictionary(key => key, key => file.Get(key)!),
            Path.GetDirectoryName(file.Path)!
        );
    }

    /// <summary>Returns the options for the keys of a file in a directory.</summary>
    internal static Dictionary<Option, string> Resolve(Dictionary<string, string> keys, string directory) =>
        Options
            .Where(option => keys.ContainsKey(KeyOf(option)))
            .ToDictionary(
                option => option,
                option =>
                    Files.Contains(option) ? Path.GetFullPath(keys[KeyOf(option)], directory) : keys[KeyOf(option)]
            );

    private static string KeyOf(Option option) => option.Name.TrimStart('-');
}
