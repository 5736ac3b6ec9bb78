using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Formats;
using PaxosStore.Node;

namespace PaxosStore.Server.Options;

/// <summary>Reads the client settings of ZooKeeper's <c>zoo.cfg</c>.</summary>
internal static partial class ZooConfigFile
{
    private const string MaxBufferKey = "jute.maxbuffer";
    private const string RequireSaslKey = "sessionRequireClientSASLAuth";

    private static readonly (string Key, ConfigOption Option)[] Settings =
    [
        ("tickTime", ZooKeeperFlags.TickTime),
        ("minSessionTimeout", ZooKeeperFlags.MinSessionTimeout),
        ("maxSessionTimeout", ZooKeeperFlags.MaxSessionTimeout),
        ("maxClientCnxns", ZooKeeperFlags.MaxClientConnections),
        ("enforceQuota", ZooKeeperFlags.EnforceQuota),
        ("DigestAuthenticationProvider.superDigest", ZooKeeperFlags.SuperDigest),
        ("superUser", ZooKeeperFlags.SuperUser),
        (RequireSaslKey, ZooKeeperFlags.RequireSasl),
    ];

    /// <summary>Sets the options that the file defines and <paramref name="values"/> lacks.</summary>
    /// <exception cref="NodeStartupException">The file can't be read, or a setting is invalid.</exception>
    internal static void Complete(OptionValues values, List<string> notices)
    {
        if (values.Get(ZooKeeperFlags.ConfigFile) is not { Length: > 0 } path)
        {
            return;
        }

        var entries = ReadEntries(path);
        TakeEnforcedSchemes(entries, path);
        foreach (var (key, option) in Settings)
        {
            // In ZooKeeper, -1 selects the default.
            if (entries.Remove(key, out var text) && text != "-1" && !values.Has(option))
            {
                values.Read(option, HexToDecimal(text), $"{path}: {key}");
            }
        }

        TakeMaxBuffer(entries, values, path, notices);
        if (entries.ContainsKey("secureClientPort") && !values.Has(TlsOptions.TrustedCaFile))
        {
            notices.Add($"{path}: secureClientPort checks no client certificates; set {TlsOptions.TrustedCaFile.Flag}");
        }

        if (!values.Has(ZooKeeperFlags.ListenUrls))
        {
            string?[] urls = [TakeUrl(entries, "clientPort", "tcp"), TakeUrl(entries, "secureClientPort", "tls")];
            if (urls is [null, null])
            {
                throw new NodeStartupException($"{path} has no clientPort; set {ZooKeeperFlags.ListenUrls.Flag}");
            }

            values.Read(ZooKeeperFlags.ListenUrls, string.Join(',', urls.OfType<string>()), $"{path}: clientPort");
        }

        // Without this check, each server of an ensemble would silently become a store of its own.
        var servers = entries.Keys.Count(key => key.StartsWith("server.", StringComparison.Ordinal));
        if ((servers > 1 || entries.ContainsKey("dynamicConfigFile")) && !values.Has(NodeOptions.InitialCluster))
        {
            throw new NodeStartupException(
                $"{path} describes an ensemble; list the members with {NodeOptions.InitialCluster.Flag}"
            );
        }

        if (entries.Count > 0)
        {
            notices.Add($"{path}: these settings have no effect: {string.Join(", ", entries.Keys)}");
        }
    }

    private static Dictionary<string, string> ReadEntries(string path)
    {
        var text = ConfigFiles.ReadText(path, ZooKeeperFlags.ConfigFile.Flag).ReplaceLineEndings("\n");
        var entries = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (Match match in EntryPattern().Matches(text))
        {
            entries[match.Groups["key"].Value] = EscapePattern().Replace(match.Groups["value"].Value, "$1").Trim();
        }

        return entries;
    }

    /// <summary>Raises the request limit to <c>jute.maxbuffer</c>. It never lowers the limit of another API.</summary>
    private static void TakeMaxBuffer(
        Dictionary<string, string> entries,
        OptionValues values,
        string path,
        List<string> notices
    )
    {
        var option = OptionTable.MaxRequestBytes;
        if (values.Has(option) || !entries.TryGetValue(MaxBufferKey, out var text) || text == "-1")
        {
            return;
        }

        var parsed = new OptionValues();
        parsed.Read(option, HexToDecimal(text), $"{path}: {MaxBufferKey}");
        if (parsed.Has(option) && parsed.Get(option) > new ZooKeeperOptions().MaxRequestBytes)
        {
            entries.Remove(MaxBufferKey);
            values.Set(option, Math.Max(parsed.Get(option), new EtcdApiOptions().MaxRequestBytes));
            notices.Add($"{path}: {MaxBufferKey} sets {option.Flag}={values.Get(option)} for all APIs");
        }
    }

    private static void TakeEnforcedSchemes(Dictionary<string, string> entries, string path)
    {
        if (!entries.Remove("enforce.auth.enabled", out var enabled) || GoSyntax.ParseBool(enabled) == false)
        {
            return;
        }

        if (!entries.Remove("enforce.auth.schemes", out var schemes) || schemes != "sasl")
        {
            throw new NodeStartupException(
                $"{path}: enforce.auth.schemes must be sasl; for other schemes, remove enforce.auth.enabled and "
                    + "enable the store's authentication"
            );
        }

        entries[RequireSaslKey] = "true";
    }

    private static string? TakeUrl(Dictionary<string, string> entries, string key, string scheme)
    {
        if (!entries.Remove(key, out var port))
        {
            return null;
        }

        var address = entries.Remove(key + "Address", out var host) ? Resolve(host) : IPAddress.Any;
        return address.AddressFamily == AddressFamily.InterNetworkV6
            ? $"{scheme}://[{address}]:{port}"
            : $"{scheme}://{address}:{port}";
    }

    private static IPAddress Resolve(string host)
    {
        try
        {
            // Java prefers IPv4.
            return IPAddress.TryParse(host, out var address)
                ? address
                : Dns.GetHostAddresses(host).OrderBy(found => found.AddressFamily).First();
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            throw new NodeStartupException($"can't resolve {host} ({e.Message}); set {ZooKeeperFlags.ListenUrls.Flag}");
        }
    }

    private static string HexToDecimal(string text) =>
        text is ['0', 'x', .. var digits] && uint.TryParse(digits, NumberStyles.HexNumber, null, out var number)
            ? number.ToString(CultureInfo.InvariantCulture)
            : text;

    [GeneratedRegex(@"^[ \t]*(?<key>[^#!\s=:]+)[ \t]*[=:]?(?<value>(?:\\[\s\S]|.)*)", RegexOptions.Multiline)]
    private static partial Regex EntryPattern();

    [GeneratedRegex(@"\\(?:\n[ \t]*|(.))")]
    private static partial Regex EscapePattern();
}
