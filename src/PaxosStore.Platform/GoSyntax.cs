using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;

namespace PaxosStore.Platform;

/// <summary>Parses and formats values as Go's standard library does.</summary>
public static partial class GoSyntax
{
    /// <summary>Returns null if the text is not a Boolean.</summary>
    public static bool? ParseBool(string text) =>
        text switch
        {
            "1" or "t" or "T" or "true" or "TRUE" or "True" => true,
            "0" or "f" or "F" or "false" or "FALSE" or "False" => false,
            _ => null,
        };

    /// <summary>
    /// Returns null if the text is not an IP address. Unlike .NET, Go rejects short forms such as "1".
    /// </summary>
    public static IPAddress? ParseIP(string text)
    {
        var isComplete = text.Contains(':', StringComparison.Ordinal) || text.AsSpan().Count('.') == 3;
        return isComplete && IPAddress.TryParse(text, out var address) ? address : null;
    }

    /// <summary>Parses a duration, or returns null if it is invalid. Every value except zero needs a unit.</summary>
    public static TimeSpan? ParseDuration(string text)
    {
        if (text == "0")
        {
            return TimeSpan.Zero;
        }

        var match = DurationPattern().Match(text);
        if (!match.Success)
        {
            return null;
        }

        var ticks = 0m;
        for (var i = 0; i < match.Groups["number"].Captures.Count; i++)
        {
            var number = decimal.Parse(
                match.Groups["number"].Captures[i].Value,
                NumberStyles.AllowDecimalPoint,
                CultureInfo.InvariantCulture
            );
            ticks +=
                number
                * match.Groups["unit"].Captures[i].Value switch
                {
                    "ns" => 0.01m,
                    "us" or "µs" or "μs" => TimeSpan.TicksPerMicrosecond,
                    "ms" => TimeSpan.TicksPerMillisecond,
                    "s" => TimeSpan.TicksPerSecond,
                    "m" => TimeSpan.TicksPerMinute,
                    _ => TimeSpan.TicksPerHour,
                };
            if (ticks > long.MaxValue / 2)
            {
                return null;
            }
        }

        return new TimeSpan((long)(text[0] == '-' ? -ticks : ticks));
    }

    /// <summary>Formats a duration as Go does: <c>1m30s</c>, <c>1h0m0s</c>, <c>1.5s</c>, <c>100ms</c>.</summary>
    public static string FormatDuration(TimeSpan duration)
    {
        if (duration < TimeSpan.Zero)
        {
            return "-" + FormatDuration(-duration);
        }

        if (duration == TimeSpan.Zero)
        {
            return "0s";
        }

        if (duration < TimeSpan.FromMilliseconds(1))
        {
            return Number((decimal)duration.Ticks / TimeSpan.TicksPerMicrosecond) + "µs";
        }

        if (duration < TimeSpan.FromSeconds(1))
        {
            return Number((decimal)duration.Ticks / TimeSpan.TicksPerMillisecond) + "ms";
        }

        var (minutes, ticks) = Math.DivRem(duration.Ticks, TimeSpan.TicksPerMinute);
        var seconds = Number((decimal)ticks / TimeSpan.TicksPerSecond) + "s";
        if (minutes == 0)
        {
            return seconds;
        }

        return minutes < 60 ? $"{minutes}m{seconds}" : $"{minutes / 60}h{minutes % 60}m{seconds}";
    }

    private static string Number(decimal number) => number.ToString("0.#######", CultureInfo.InvariantCulture);

    [GeneratedRegex(
        @"^[+-]?((?<number>[0-9]{1,18}(\.[0-9]{0,9})?|\.[0-9]{1,9})(?<unit>ns|us|µs|μs|ms|s|m|h))+$",
        RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture
    )]
    private static partial Regex DurationPattern();
}
