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
        var values = new Dictionary<Option, string>();
        if (path is null)
        {
            return values;
        }

        var file = ConfigFile.Read(path, "paxosctl");
        foreach (var key in file.Values.Keys)
        {
            if (Array.Find(Options, known => KeyOf(known) == key) is not { } option || file.Get(key) is not { } value)
            {
                throw new CtlException(
                    $"{file.Path}: '{key}' is invalid; the keys are {string.Join(", ", Options.Select(KeyOf))}, each "
                        + "with a text in quotation marks"
                );
            }

            values[option] = Files.Contains(option)
                ? Path.GetFullPath(value, Path.GetDirectoryName(file.Path)!)
                : value;
        }

        return values;
    }

    private static string KeyOf(Option option) => option.Name.TrimStart('-');
}
