using System.Globalization;
using System.Text.RegularExpressions;

namespace PaxosStore.Server.Options;

/// <summary>
/// Reads etcd's own configuration file: YAML with the names of the flags, durations in nanoseconds, and a few
/// sections.
/// </summary>
internal static partial class EtcdConfigFile
{
    private const string ClientSection = "client-transport-security";
    private const string PeerSection = "peer-transport-security";
    private const string SocketSection = "socket-options";
    private const string DiscoverySection = "discovery-config";

    private static readonly string[] TlsKeys =
    [
        "cert-file",
        "key-file",
        "client-cert-file",
        "client-key-file",
        "client-cert-auth",
        "trusted-ca-file",
        "ca-file",
        "crl-file",
        "auto-tls",
    ];

    /// <summary>Detects etcd's format from the file extension, or from a first key in the syntax of YAML.</summary>
    internal static bool IsEtcdFormat(string path, string text) =>
        HasYamlExtension(path) || (FirstKeyPattern().IsMatch(text) && !HoconSectionPattern().IsMatch(text));

    /// <summary>
    /// Returns the validated options in the file. As in etcd, keys ignore case. An unknown key is an error only if it
    /// may stand for a restriction that the file lacks otherwise.
    /// </summary>
    /// <exception cref="MemberStartupException">The text is not YAML or a value is invalid.</exception>
    internal static OptionValues ReadValues(string text, string path, Notices notices)
    {
        var entries = Entries(YamlReader.Read(text, path), path);
        RequireEtcdKeys([.. entries.Select(entry => entry.Key)], path);
        List<Setting> settings = [];
        foreach (var (key, node) in entries)
        {
            switch (key)
            {
                case DiscoverySection:
                    notices.Ignore($"{path}, line {node.Line}: {key}", "there is no discovery service");
                    break;
                case ClientSection or PeerSection or SocketSection:
                    settings.AddRange(
                        Entries(node, path).Select(inner => new Setting(path, key, inner.Key, inner.Value))
                    );
                    break;
                default:
                    settings.Add(new Setting(path, Section: "", key, node));
                    break;
            }
        }

        var values = new OptionValues();
        foreach (var setting in settings)
        {
            if (
                FindOption(setting.Section, setting.Key) is { } option
                && Text(setting.Node, setting.Source) is { Length: > 0 } value
            )
            {
                values.Read(option, ToFlagSyntax(option.Type, value), setting.Source);
            }
        }

        // The effect of an unknown key depends on all the others, so these come last.
        foreach (var unknown in settings.Where(setting => FindOption(setting.Section, setting.Key) is null))
        {
            notices.Ignore(unknown.Source, Judge(unknown, values));
        }

        return values;
    }

    private static bool HasYamlExtension(string path) =>
        Path.GetExtension(path).ToLowerInvariant() is ".yml" or ".yaml";

    /// <summary>
    /// JSON is valid as YAML and as HOCON. If its section is mistyped, it would count as etcd's file, and the member
    /// would start without its options and without its flags.
    /// </summary>
    private static void RequireEtcdKeys(string[] keys, string path)
    {
        if (keys.Contains(OptionFile.Root) || !(HasYamlExtension(path) || keys.Any(IsKnown)))
        {
            throw new MemberStartupException(
                $"{path}: etcd's YAML has the options at its top level, and HOCON has them in "
                    + $"{OptionFile.Root} {{ ... }}, in a file such as paxosstore.conf; this file is neither"
            );
        }

        static bool IsKnown(string key) =>
            key is ClientSection or PeerSection or SocketSection or DiscoverySection
            || OptionTable.Find(key) is not null;
    }

    /// <summary>etcd sorts the keys, so of two that differ only in case, the one in lower case wins.</summary>
    private static List<(string Key, YamlValue Value)> Entries(YamlValue node, string path) =>
        node switch
        {
            { Entries: { } entries } =>
            [
                .. entries
                    .OrderBy(entry => entry.Key, StringComparer.Ordinal)
                    .Select(entry => (entry.Key.ToLowerInvariant(), entry.Value)),
            ],
            { Items: null, Text: "" } => [],
            _ => throw new MemberStartupException(
                $"{path}, line {node.Line}: expected keys with values, as in 'name: n1'"
            ),
        };

    private static ConfigOption? FindOption(string section, string key) =>
        OptionTable.Find(GetSectionKey(section, key)) is { } option && option.Name != OptionKeys.ConfigFile.Name
            ? option
            : null;

    /// <summary>Returns why an unknown key has no effect, with the key that was probably meant.</summary>
    /// <exception cref="MemberStartupException">The key may stand for a restriction.</exception>
    private static string Judge(Setting unknown, OptionValues values)
    {
        const string Unknown = "the key is unknown";
        var (_, section, key, node) = unknown;
        var isTls = section is ClientSection or PeerSection;

        // etcd's own sample once repeated "peer-" inside the peers' section, and many files still do.
        var meant =
            !isTls ? null
            : key.StartsWith("peer-", StringComparison.Ordinal) && section == PeerSection
                ? NameSuggestions.Find(key["peer-".Length..], TlsKeys)
            : NameSuggestions.Find(key, TlsKeys);
        if (meant is not null && IsInEffect(section, meant, node, values))
        {
            return "the section's other keys say the same";
        }

        var outside = isTls && meant is null ? OptionTable.Find(key) : null;
        var advice =
            meant is not null ? $"; did you mean {meant}?"
            : outside is not null ? "; it belongs at the top level"
            : isTls ? ""
            : OptionTable.Suggestion(GetSectionKey(section, key));
        var mayRestrict = outside is null
            ? SecurityWordPattern().IsMatch($"{section}.{key}")
            : Restrictions.All.Contains(outside.Name) && !values.Has(outside.Name);
        return mayRestrict && HasValue(node)
            ? throw new MemberStartupException(
                $"{unknown.Source} is unknown, and may restrict access: correct or remove it{advice}"
            )
            : Unknown + advice;
    }

    private static bool IsInEffect(string section, string key, YamlValue node, OptionValues values) =>
        key == "client-cert-auth"
            // A port with a CA demands a certificate anyway.
            ? Find(section, key, values) is true || Find(section, "trusted-ca-file", values) is not null
            : $"{Find(section, key, values)}" is { Length: > 0 } value
                && value.Equals(node.Text, StringComparison.OrdinalIgnoreCase);

    private static object? Find(string section, string key, OptionValues values) =>
        values.GetValueOrDefault(GetSectionKey(section, key)).Value;

    private static bool HasValue(YamlValue node) =>
        (node.Items ?? node.Entries?.Values.AsEnumerable())?.Any(HasValue) ?? node.Text is not ("" or "0" or "false");

    private static string GetSectionKey(string section, string key) =>
        (section, key) switch
        {
            ("", _) => key,
            (ClientSection, "crl-file") => "client-crl-file",
            (ClientSection, "allowed-hostname" or "allowed-hostnames") => "client-cert-allowed-hostname",
            (PeerSection, "allowed-cn" or "allowed-cns") => "peer-cert-allowed-cn",
            (PeerSection, "allowed-hostname" or "allowed-hostnames") => "peer-cert-allowed-hostname",
            (PeerSection, _) => "peer-" + key,
            (SocketSection, _) => "socket-" + key,

            // The client's options have no prefix, so any other key could name an unrelated option.
            _ when TlsKeys.Contains(key) || OptionTable.Find(key) is null => key,
            _ => $"{section}.{key}",
        };

    private static string Text(YamlValue node, string source) =>
        node.Entries is not null ? throw new MemberStartupException($"{source} must be one value or a list")
        : node.Items is { } items ? string.Join(',', items.Select(item => Text(item, source)))
        : node.Text;

    /// <summary>Converts the Booleans and the numbers of YAML 1.1. In etcd's file, a duration counts nanoseconds.</summary>
    private static string ToFlagSyntax(OptionType type, string text)
    {
        var digits = text.Replace("_", "", StringComparison.Ordinal);
        return (type, text.ToUpperInvariant(), GoSyntax.ParseInteger(digits) ?? OptionValue.ParseDecimal(digits)) switch
        {
            ({ IsSwitch: true }, "Y", _) => "true",
            ({ IsSwitch: true }, "N", _) => "false",
            ({ IsNumber: true }, _, { } number) => number.ToString(CultureInfo.InvariantCulture),
            ({ NeedsTimeUnit: true }, _, { } number) => string.Create(CultureInfo.InvariantCulture, $"{number}ns"),
            _ => text,
        };
    }

    [GeneratedRegex("""\A(?>(\s+|#[^\r\n]*|---|%YAML[^\r\n]*|\{)*)["']?[a-zA-Z][\w-]*(["']\s*:|[ \t]*:(\s|\z))""")]
    private static partial Regex FirstKeyPattern();

    [GeneratedRegex("""(\A|[\r\n{,])[ \t]*"?(paxosstore|akka)"?[ \t]*([{=]|:\s*\{|\.[\w.-]+[ \t]*(=|:\s|\{))""")]
    private static partial Regex HoconSectionPattern();

    // etcd also reads the names of its Go fields, such as ClientTLSInfo and HostWhitelist.
    [GeneratedRegex("allow|auth|ca-?file|cert|cipher|crl|password|secur|tls|transport|trust|whitelist")]
    private static partial Regex SecurityWordPattern();

    /// <summary>A key of the file. Its section is empty at the top level.</summary>
    private sealed record Setting(string Path, string Section, string Key, YamlValue Node)
    {
        public string Source => $"{Path}, line {Node.Line}: {(Section.Length > 0 ? $"{Section}.{Key}" : Key)}";
    }
}
