using System.Buffers.Text;
using System.Globalization;
using System.Net;
using System.Numerics;

namespace PaxosStore.Platform.Options;

/// <summary>The parser for the values of an option.</summary>
/// <param name="Placeholder">Stands for the value in the help.</param>
/// <param name="Expected">Describes valid values in error messages.</param>
/// <param name="Read">Parses a text; returns null or throws a <see cref="FormatException"/> if it is invalid.</param>
public sealed record OptionType(string Placeholder, string Expected, Func<string, object?> Read)
{
    private static readonly TimeSpan MaxDuration = TimeSpan.FromHours(24);

    /// <summary>Whether quotation marks are kept as part of the value and an empty value means unset.</summary>
    public bool IsVerbatim { get; init; }

    /// <summary>Whether the flag may be given without a value, meaning true.</summary>
    public bool IsSwitch { get; init; }

    /// <summary>Whether a value may be a password, which no error must show.</summary>
    public bool IsSecret { get; private init; }

    /// <summary>Whether the values are durations that need a unit.</summary>
    public bool NeedsTimeUnit { get; private init; }

    /// <summary>Whether a value may be a whole number without a unit.</summary>
    public bool IsNumber { get; private init; }

    /// <summary>
    /// Returns the type that a line <c>Type:</c> names. The comments give the .NET type of its values.
    /// </summary>
    internal static OptionType Parse(string name) =>
        name.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries) switch
        {
            // bool, int, uint and long
            ["switch"] => new("BOOL", "true or false", text => OptionValue.ParseSwitch(text)) { IsSwitch = true },
            ["int"] => Number<int>(1),
            ["int", var range] when range.Split("..") is [var min, var max] => Number(
                int.Parse(min, CultureInfo.InvariantCulture),
                max.Length == 0 ? default(int?) : int.Parse(max, CultureInfo.InvariantCulture)
            ),
            ["uint"] => Number<uint>(1),
            ["bytes"] => Size("a size such as 4294967296 or 4GiB", long.MinValue, long.MaxValue),
            ["bytes", "up", "to", var max] => Size(
                $"a size such as 2MiB, from 1 to {max}",
                min: 1,
                int.Parse(max, CultureInfo.InvariantCulture)
            ),

            // TimeSpan
            ["duration"] => Duration(allowsZero: false),
            ["duration-or-zero"] => Duration(allowsZero: true),
            ["milliseconds"] => Milliseconds(Duration(allowsZero: false)),
            ["milliseconds-or-zero"] => Milliseconds(Duration(allowsZero: true)),
            ["period"] => new("TIME", "a duration from 1s to 720h with its unit, such as 15m or 24h", text =>
                ReadPeriod(text)
            )
            {
                NeedsTimeUnit = true,
            },

            // string
            ["text"] => new("TEXT", "some text", text => text) { IsVerbatim = true },
            ["word"] => new("VALUE", "some text", text => text),
            ["file"] => new("FILE", "a path", ReadPath),
            ["directory"] => new("DIR", "a path", ReadPath),
            ["one", "of", .. var words] => new("CHOICE", string.Join(" or ", words), text =>
                Array.Find(words, word => word.Equals(text, StringComparison.OrdinalIgnoreCase))
            ),
            ["member-name"] => new("NAME", "a name without spaces, commas or equal signs, such as n1", ReadMemberName),
            ["host-name"] => new("NAME", "a host name", DnsValues.ParseHostName),
            ["dns-label"] => new("NAME", "up to 63 letters, digits, hyphens and underscores", DnsValues.ParseLabel),
            ["domain"] => new(
                "DOMAIN",
                "a domain of up to 128 characters, such as consul.example.com",
                DnsValues.ParseDomain
            ),
            ["etcd-version"] => new("VERSION", "a version such as 3.5.33", ReadEtcdVersion),
            ["digest"] => new(
                "USER:HASH",
                "USER:HASH, where HASH is the output of: printf USER:PASSWORD | openssl sha1 -binary | base64",
                ReadDigest
            )
            {
                IsSecret = true,
            },

            // Uri[]
            ["urls"] => Urls(listens: false),
            ["listen-urls"] => Urls(listens: true),
            ["zookeeper-urls"] => new(
                "URLS",
                "URLs with an IP address or localhost, separated by commas, such as tcp://127.0.0.1:2181 or "
                    + "tls://0.0.0.0:2281",
                ReadZooKeeperUrls
            ),

            // string[], (string Name, Uri Url)[], IPAddress, IPAddress[], IPNetwork[] and IPEndPoint[]
            ["list"] => new("LIST", "some text", OptionValue.Split) { IsVerbatim = true },
            ["members"] => Members(),
            ["address"] => new("ADDRESS", "an IP address", OptionValue.ParseAddress),
            ["addresses"] => new("ADDRESSES", "IP addresses separated by commas", text =>
                ReadList(text, part => OptionValue.ParseAddress(part) ?? throw Invalid(part, "an IP address"))
            ),
            ["networks"] => new("NETWORKS", "networks separated by commas, such as 10.0.0.0/8,fd00::/8", ReadNetworks),
            ["dns-servers"] => new(
                "ADDRESSES",
                "IP addresses with optional ports, separated by commas, such as 10.0.0.2,10.0.0.3:5353",
                DnsValues.ParseServers
            ),
            _ => throw new FormatException($"OptionType.cs has no type '{name}'."),
        };

    /// <summary>The error for an invalid value.</summary>
    internal static FormatException Invalid(string text, string expected) =>
        new($"'{text}' is invalid; expected {expected}");

    private static OptionType Number<T>(T min, T? max = null)
        where T : struct, IBinaryInteger<T>, IMinMaxValue<T> =>
        new("N", max is null ? $"a whole number of at least {min}" : $"a whole number from {min} to {max}", text =>
            Fit(GoSyntax.ParseInteger(text), min, max ?? T.MaxValue)
        )
        {
            IsNumber = true,
        };

    private static OptionType Size<T>(string expected, T min, T max)
        where T : struct, IBinaryInteger<T> =>
        new("BYTES", expected, text => Fit(OptionValue.ParseSize(text), min, max)) { IsNumber = true };

    private static T? Fit<T>(Int128? number, T min, T max)
        where T : struct, IBinaryInteger<T> =>
        number >= Int128.CreateChecked(min) && number <= Int128.CreateChecked(max)
            ? T.CreateChecked(number.Value)
            : null;

    /// <summary>For the options that etcd and ZooKeeper define as a number of milliseconds.</summary>
    private static OptionType Milliseconds(OptionType duration) =>
        new("TIME", "a duration such as 100ms, 2s, 1m30s or 500 (milliseconds)", text =>
            duration.Read(GoSyntax.ParseInteger(text) is { } count ? FormattableString.Invariant($"{count}ms") : text)
        )
        {
            IsNumber = true,
        };

    private static OptionType Duration(bool allowsZero)
    {
        return new("TIME", "a duration such as 100ms, 2s or 1m30s, with its unit", text => ReadDuration(text))
        {
            NeedsTimeUnit = true,
        };

        TimeSpan? ReadDuration(string text) =>
            OptionValue.ParseDuration(text) switch
            {
                null => null,
                { Ticks: 0 } zero when allowsZero => zero,
                { TotalMilliseconds: >= 1 } time when time <= MaxDuration => time,
                _ => throw Invalid(text, "a duration from 1ms to 24h"),
            };
    }

    private static OptionType Urls(bool listens)
    {
        var expected = listens
            ? "URLs with an IP address or localhost, separated by commas, such as http://127.0.0.1:2379"
            : "URLs separated by commas, such as http://10.0.0.1:2379";
        return new("URLS", expected, text => ReadList(text, ReadPart));

        Uri ReadPart(string part)
        {
            var url = ReadUrl(part, expected);
            return !listens || OptionValue.IsUnix(url) || OptionValue.HasAddress(url)
                ? url
                : throw Invalid(part, expected);
        }
    }

    private static OptionType Members()
    {
        const string expected =
            "members as name=url separated by commas, such as n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380";
        return new("NAME=URL,...", expected, text => ReadList(text, ReadMember));

        static (string Name, Uri Url) ReadMember(string part) =>
            part.Split('=', 2, StringSplitOptions.TrimEntries) is [{ Length: > 0 } member, var url]
                ? (member, ReadUrl(url, expected))
                : throw Invalid(part, expected);
    }

    private static T[]? ReadList<T>(string text, Func<string, T> read)
    {
        var parts = OptionValue.Split(text);
        return parts.Length > 0 || text.Length == 0 ? [.. parts.Select(read)] : null;
    }

    private static Uri ReadUrl(string text, string expected) =>
        !text.Contains("://", StringComparison.Ordinal)
            ? throw new FormatException($"'{text}' lacks its scheme; expected http://{text} or https://{text}")
            : OptionValue.ParseEtcdUrl(text.TrimEnd('/')) ?? throw Invalid(text, expected);

    /// <summary>Maps tcp to http and tls to https, the schemes of the server's other ports.</summary>
    private static Uri[]? ReadZooKeeperUrls(string text)
    {
        var urls = OptionValue.Split(text).Select(url => OptionValue.ParseUrl(AsHttp(url))).ToArray();
        return urls.All(url => url is not null && OptionValue.HasAddress(url)) ? [.. urls.OfType<Uri>()] : null;

        static string AsHttp(string url) =>
            url.TrimEnd('/').Split("://") switch
            {
                [var address] => "http://" + address,
                ["tcp" or "http", var address] => "http://" + address,
                ["tls" or "https", var address] => "https://" + address,
                _ => url,
            };
    }

    private static TimeSpan? ReadPeriod(string text) =>
        OptionValue.ParseDuration(text) is { TotalSeconds: >= 1, TotalHours: <= 720 } time ? time : null;

    /// <summary>In "C:\temp", HOCON reads a tab. A line break would add a line to a generated unit.</summary>
    private static string ReadPath(string text) =>
        text.Any(char.IsControl)
            ? throw Invalid(SafeText.Escape(text), @"a path without control characters; in quotes, write \\ for \")
            : text;

    private static string? ReadMemberName(string text) =>
        text.Any(c => char.IsControl(c) || c is ' ' or ',' or '=') ? null : text;

    private static string? ReadEtcdVersion(string text) =>
        Version.TryParse(text, out var version) && version is { Major: 3, Build: >= 0, Revision: < 0 }
            ? version.ToString()
            : null;

    private static string? ReadDigest(string text) =>
        text.Split(':') is [_, { Length: 28 } hash] && Base64.IsValid(hash) ? text : null;

    private static IPNetwork[]? ReadNetworks(string text)
    {
        var parts = OptionValue.Split(text);
        return parts.All(part => GoSyntax.ParseIP(part.Split('/')[0]) is not null && IPNetwork.TryParse(part, out _))
            ? [.. parts.Select(part => IPNetwork.Parse(part))]
            : null;
    }
}
