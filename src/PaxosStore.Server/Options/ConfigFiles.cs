using Akka.Configuration;
using PaxosStore.Node;

namespace PaxosStore.Server.Options;

/// <summary>Reads a HOCON file. Error messages name the file and, if possible, the line.</summary>
internal static class ConfigFiles
{
    private const string Root = OptionFile.Root;

    /// <exception cref="MemberStartupException">The text is not HOCON.</exception>
    internal static Config Parse(string text, string path)
    {
        // The parser silently misreads some of these mistakes.
        if (HoconSyntax.FindError(text) is { } error)
        {
            throw new MemberStartupException($"{path}{error}");
        }

        try
        {
            return ConfigurationFactory.ParseString(text);
        }
#pragma warning disable CA1031 // The parser throws exceptions of many types; each means that the text is not HOCON.
        catch (Exception e)
#pragma warning restore CA1031
        {
            throw new MemberStartupException($"{path}: not valid HOCON: {e.Message.ReplaceLineEndings(" ")}");
        }
    }

    /// <summary>Returns the validated options in the file.</summary>
    /// <exception cref="MemberStartupException">A key is unknown or a value is invalid.</exception>
    internal static OptionValues ReadValues(Config config, string path)
    {
        var values = new OptionValues();
        CheckTopLevel(config, path);
        if (!config.HasPath(Root))
        {
            return values;
        }

        var section = config.GetValue(Root);
        if (!section.IsObject())
        {
            throw new MemberStartupException($"{path}: '{Root}' must be a section: {Root} {{ ... }}");
        }

        foreach (var name in section.GetObject().Items.Keys)
        {
            var key = $"{Root}.{name}";
            var option = OptionTable.GetByFileKey(name, path, key);
            if (config.HasPath(key))
            {
                values.Read(option, config.GetValue(key), $"{path}: {key}");
            }
        }

        return values;
    }

    private static void CheckTopLevel(Config config, string path)
    {
        if (config.Root?.IsObject() != true)
        {
            return;
        }

        foreach (var key in config.Root.GetObject().Items.Keys)
        {
            if (key is Root or "akka")
            {
                continue;
            }

            throw new MemberStartupException(
                OptionTable.Find(key) is null
                    ? $"{path}: unknown section '{key}'; options belong in {Root} {{ ... }}"
                    : $"{path}: '{key}' must be inside {Root} {{ ... }}"
            );
        }
    }
}
