using System.Globalization;
using System.Text.RegularExpressions;
using PaxosStore.Node;
using YamlDotNet.Core;
using YamlDotNet.RepresentationModel;

namespace PaxosStore.Server.Options;

/// <summary>
/// Reads etcd's own configuration file: YAML with the names of the flags, durations in nanoseconds, and two sections
/// for certificates.
/// </summary>
internal static partial class EtcdConfigFile
{
    private const string ClientSection = "client-transport-security";
    private const string PeerSection = "peer-transport-security";
    private const double NanosecondsPerMillisecond = 1e6;

    // These options are in milliseconds, both in the file and on the command line.
    private static readonly string[] Milliseconds =
    [
        NodeOptions.HeartbeatInterval.Name,
        NodeOptions.ElectionTimeout.Name,
    ];

    /// <summary>Detects etcd's format from the file extension or the syntax of the first key.</summary>
    internal static bool IsEtcdFormat(string path, string text)
    {
        if (Path.GetExtension(path) is ".yml" or ".yaml")
        {
            return true;
        }

        var lines = text.ReplaceLineEndings("\n").Split('\n').Select(line => line.Trim());
        var first = lines.FirstOrDefault(line => line.Length > 0 && line[0] != '#' && line != "---");
        return first is not null
            && KeyPattern().Match(first) is { Success: true } match
            && match.Groups[1].Value is not (NodeDefaults.Root or "akka");
    }

    /// <summary>Returns the validated options in the file.</summary>
    /// <exception cref="NodeStartupException">The text is not YAML, a key is unknown or a value is invalid.</exception>
    internal static OptionValues ReadValues(string text, string path)
    {
        var values = new OptionValues();
        foreach (var (key, node) in TopLevelEntries(text, path))
        {
            if (key is not (ClientSection or PeerSection))
            {
                Add(values, key, node, path, key);
            }
            else
            {
                foreach (var (inner, value) in Entries(node, path))
                {
                    Add(values, GetSectionKey(key, inner), value, path, $"{key}.{inner}");
                }
            }
        }

        return values;
    }

    private static List<(string Key, YamlNode Value)> TopLevelEntries(string text, string path)
    {
        var stream = new YamlStream();
        try
        {
            stream.Load(new StringReader(text));
        }
        catch (YamlException e)
        {
            throw new NodeStartupException(
                $"{path}, line {e.Start.Line}: not valid YAML: {e.Message.ReplaceLineEndings(" ")}"
            );
        }

        return stream.Documents.Count == 0 ? [] : Entries(stream.Documents[0].RootNode, path);
    }

    private static List<(string Key, YamlNode Value)> Entries(YamlNode node, string path) =>
        node switch
        {
            YamlMappingNode mapping =>
            [
                .. mapping.Children.Select(pair => (((YamlScalarNode)pair.Key).Value ?? "", pair.Value)),
            ],
            YamlScalarNode { Value: null or "" } => [],
            _ => throw new NodeStartupException(
                $"{path}, line {node.Start.Line}: expected keys with values, as in 'name: n1'"
            ),
        };

    private static void Add(OptionValues values, string key, YamlNode node, string path, string displayKey)
    {
        var location = $"{path}, line {node.Start.Line}";
        var option = OptionTable.GetByFileKey(key, location, displayKey);
        var text = Text(node, $"{location}: {displayKey}");
        if (text.Length > 0)
        {
            values.Read(option, WithDurationUnit(option, text), $"{location}: {displayKey}");
        }
    }

    private static string GetSectionKey(string section, string key) =>
        (section, key) switch
        {
            (ClientSection, "crl-file") => "client-crl-file",
            (ClientSection, "allowed-hostname" or "allowed-hostnames") => "client-cert-allowed-hostname",
            (PeerSection, "allowed-cn" or "allowed-cns") => "peer-cert-allowed-cn",
            (PeerSection, "allowed-hostname" or "allowed-hostnames") => "peer-cert-allowed-hostname",
            (PeerSection, _) => "peer-" + key,
            _ => key,
        };

    private static string Text(YamlNode node, string source) =>
        node switch
        {
            YamlScalarNode { Style: ScalarStyle.Plain, Value: "null" or "~" } => "",
            YamlScalarNode scalar => scalar.Value ?? "",
            YamlSequenceNode sequence => string.Join(',', sequence.Children.Select(child => Text(child, source))),
            _ => throw new NodeStartupException($"{source} must be one value or a list"),
        };

    private static string WithDurationUnit(ConfigOption option, string text) =>
        option is ConfigOption<TimeSpan>
        && !Milliseconds.Contains(option.Name)
        && long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var nanoseconds)
            ? string.Create(CultureInfo.InvariantCulture, $"{nanoseconds / NanosecondsPerMillisecond:0.######}ms")
            : text;

    [GeneratedRegex(@"^([a-z][a-z0-9-]*):(\s|$)")]
    private static partial Regex KeyPattern();
}
