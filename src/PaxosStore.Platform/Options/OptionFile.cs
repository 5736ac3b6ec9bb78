using System.Reflection;
using System.Text.RegularExpressions;

namespace PaxosStore.Platform.Options;

/// <summary>Reads the options from <c>reference.conf</c>. A HOCON parser would drop their comments.</summary>
public static partial class OptionFile
{
    /// <summary>The section of a configuration file that holds the options.</summary>
    public const string Root = "paxosstore";

    /// <summary>Every option of a member by name, in the order of the file.</summary>
    public static IReadOnlyDictionary<string, ConfigOption> Reference { get; } =
        Read(typeof(OptionFile).Assembly, "reference.conf");

    /// <summary>Reads an embedded resource in the form of <c>reference.conf</c>.</summary>
    /// <exception cref="FormatException">An entry is malformed.</exception>
    public static OrderedDictionary<string, ConfigOption> Read(Assembly assembly, string resource)
    {
        using var reader = new StreamReader(assembly.GetManifestResourceStream(resource)!);
        var text = reader.ReadToEnd().ReplaceLineEndings("\n");
        var body = text[(text.IndexOf("{\n", StringComparison.Ordinal) + 1)..text.LastIndexOf('}')];
        var options = new OrderedDictionary<string, ConfigOption>(StringComparer.Ordinal);
        var heading = Match.Empty;
        foreach (var paragraph in body.Split("\n\n", StringSplitOptions.TrimEntries))
        {
            if (HeadingPattern().Match(paragraph) is { Success: true } next)
            {
                heading = next;
                continue;
            }

            var option = ReadEntry(paragraph, heading);
            options.Add(option.Name, option);
        }

        return options;
    }

    private static ConfigOption ReadEntry(string paragraph, Match heading)
    {
        if (EntryPattern().Match(paragraph) is not { Success: true, Groups: var parts })
        {
            throw new FormatException($"An entry needs help text, a line 'Type:' and a default: {paragraph}");
        }

        var help = string.Join(' ', parts["help"].Captures.Select(line => line.Value));
        return new ConfigOption(parts["name"].Value, help, OptionType.Parse(parts["type"].Value))
        {
            Group = heading.Groups["title"].Value,
            IsServerOnly = heading.Groups["server"].Success,
            Default = OptionValue.Unquote(parts["value"].Value),
            DerivedDefault = parts["derived"].Success ? parts["derived"].Value : "none",
        };
    }

    [GeneratedRegex(@"^# == (?<title>[^(]+)(?<server> \(server only\))? ==$")]
    private static partial Regex HeadingPattern();

    [GeneratedRegex(
        @"^(# (?<help>.+)\n *)+# Type: (?<type>.+)\n *(# Default: (?<derived>.+)\n *)?(?<name>[a-z0-9-]+) = (?<value>.+)$"
    )]
    private static partial Regex EntryPattern();
}
