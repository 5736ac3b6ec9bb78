using Akka.Configuration;
using Akka.Configuration.Hocon;

namespace PaxosStore.Cli.Setup;

/// <summary>One section of a HOCON file.</summary>
/// <param name="Path">The full path of the file.</param>
/// <param name="Values">The text of each key in the section. Commas separate the items of a list.</param>
internal sealed record ConfigFile(string Path, IReadOnlyDictionary<string, string?> Values)
{
    /// <exception cref="CtlException">The file can't be read, is not HOCON, or lacks the section.</exception>
    internal static ConfigFile Read(string path, string section)
    {
        path = System.IO.Path.GetFullPath(path);
        try
        {
            var items = ConfigurationFactory.ParseString(File.ReadAllText(path)).GetValue(section)?.GetObject()?.Items
                ?? throw new FormatException($"it has no section {section} {{ ... }}");
            return new ConfigFile(path, items.ToDictionary(item => item.Key, item => GetText(item.Value)));
        }
#pragma warning disable CA1031 // The parser throws exceptions of many types; each means that the text is not HOCON.
        catch (Exception e)
#pragma warning restore CA1031
        {
            var remedy = e is UnauthorizedAccessException ? "run the command as root" : "correct it, or name another";
            throw new CtlException($"can't use {path} ({e.Message.ReplaceLineEndings(" ")}): {remedy}");
        }
    }

    /// <summary>Returns the text of a key, or null if it is missing or empty.</summary>
    internal string? Get(string key) => Values.GetValueOrDefault(key) is { Length: > 0 } value ? value : null;

    internal static string? GetText(HoconValue value) =>
        value.IsArray() ? string.Join(',', value.GetStringList()) : value.GetString();
}
