using System.Globalization;
using System.Net;
using System.Numerics;
using PaxosStore.Formats;

namespace PaxosStore.Node.Options;

/// <summary>Creates options of each value type, with their parsers and error messages.</summary>
public static class OptionKind
{
    private const string ExpectedDuration = "a duration such as 100ms, 2s, 1m30s or 500 (milliseconds)";
    private static readonly TimeSpan MaxDuration = TimeSpan.FromHours(24);

    /// <summary>Creates an option that takes any text verbatim.</summary>
    public static ConfigOption<string> Text(string group, string name, string placeholder, string help) =>
        new(group, name, placeholder, help, "some text", text => text) { IsVerbatim = true };

    /// <summary>Creates an option that takes a comma-separated list.</summary>
    public static ConfigOption<string[]> Words(string group, string name, string placeholder, string help) =>
        new(group, name, placeholder, help, "some text", OptionValue.Split)
        {
            DerivedDefault = "any",
            IsVerbatim = true,
        };

    /// <summary>Creates an option that takes a path or other text and strips enclosing quotation marks.</summary>
    public static ConfigOption<string> Path(string group, string name, string placeholder, string help) =>
        new(group, name, placeholder, help, "a path", text => text) { DerivedDefault = "none" };

    /// <summary>Creates a Boolean option.</summary>
    public static ConfigOption<bool> Switch(string group, string name, string help) =>
        new(group, name, "BOOL", help, "true or false", text => GoSyntax.ParseBool(text))
        {
            Default = "false",
            IsSwitch = true,
        };

    /// <summary>Creates an option that takes one of a fixed set of values.</summary>
    public static ConfigOption<T> Choice<T>(
        string group,
        string name,
        string placeholder,
        string help,
        params (string Word, T Value)[] choices
    ) =>
        new(group, name, placeholder, help, string.Join(" or ", choices.Select(choice => choice.Word)), text =>
            text.Length == 0
                ? default(T)
                : choices.Where(choice => choice.Word == text).Select(choice => (object?)choice.Value).FirstOrDefault()
        );

    /// <summary>Creates an integer option.</summary>
    public static ConfigOption<T> Number<T>(
        string group,
        string name,
        string placeholder,
        string help,
        long min = 1,
        T? max = null
    )
        where T : struct, IBinaryInteger<T>, IMinMaxValue<T> =>
        new(
            group,
            name,
            placeholder,
            help,
            max is null ? $"a whole number of at least {min}" : $"a whole number from {min} to {max}",
            text =>
                T.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
                && number >= T.CreateChecked(min)
                && number <= (max ?? T.MaxValue)
                    ? number
                    : null
        );

    /// <summary>Creates a duration option. A bare number means milliseconds, as in etcd's flags.</summary>
    public static ConfigOption<TimeSpan> Duration(string group, string name, string help, bool allowsZero = false) =>
        new(group, name, "TIME", help, ExpectedDuration, text => OptionValue.ParseDuration(text) switch
            {
                { } time
                    when (time == TimeSpan.Zero && allowsZero)
                        || (time.TotalMilliseconds >= 1 && time <= MaxDuration) => time,
                null => null,
                _ => throw Unusable(text, "a duration from 1ms to 24h"),
            });

    /// <summary>
    /// Creates an option that takes comma-separated URLs. Listen URLs need an IP address or localhost.
    /// </summary>
    public static ConfigOption<Uri[]> Urls(string group, string name, string placeholder, string help, bool listens)
    {
        var expected = listens
            ? "URLs with an IP address or localhost, separated by commas, such as http://127.0.0.1:2379"
            : "URLs separated by commas, such as http://10.0.0.1:2379";
        return new(group, name, placeholder, help, expected, text => List(text, ParseUrl));

        Uri ParseUrl(string part)
        {
            var url = Url(part, expected);
            return !listens || OptionValue.IsUnix(url) || HasAddress(url) ? url : throw Unusable(part, expected);
        }
    }

    /// <summary>Creates an option that takes members as <c>name=url,name=url</c>.</summary>
    public static ConfigOption<(string Name, Uri Url)[]> Members(string group, string name, string help)
    {
        const string expected =
            "members as name=url separated by commas, such as n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380";
        return new(group, name, "NAME=URL,...", help, expected, text =>
            List(text, part =>
                part.Split('=', 2, StringSplitOptions.TrimEntries) is [{ Length: > 0 } member, var url]
                    ? (member, Url(url, expected))
                    : throw Unusable(part, expected)
            )
        );
    }

    /// <summary>The error for an invalid value.</summary>
    internal static FormatException Unusable(string text, string expected) =>
        new($"'{text}' is invalid; expected {expected}");

    private static T[]? List<T>(string text, Func<string, T> read)
    {
        var parts = OptionValue.Split(text);
        return parts.Length > 0 || text.Length == 0 ? [.. parts.Select(read)] : null;
    }

    /// <summary>Whether a server can listen on the URL without looking up a name.</summary>
    public static bool HasAddress(Uri url) =>
        url.DnsSafeHost == "localhost" || IPAddress.TryParse(url.DnsSafeHost, out _);

    private static Uri Url(string text, string expected) =>
        !text.Contains("://", StringComparison.Ordinal)
            ? throw new FormatException($"'{text}' lacks its scheme; expected http://{text} or https://{text}")
            : OptionValue.ParseEtcdUrl(text.TrimEnd('/')) ?? throw Unusable(text, expected);
}
