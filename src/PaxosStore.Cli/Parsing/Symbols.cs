using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Parsing;

/// <summary>Creates options and arguments whose errors name the expected value.</summary>
internal static class Symbols
{
    internal static Option<bool> Switch(string name, string description) =>
        new(name) { Description = description, Arity = ArgumentArity.Zero };

    internal static Option<string> Text(string name, string placeholder, string description) =>
        new(name)
        {
            Description = description,
            HelpName = placeholder,
            CustomParser = result => ParseText(result, name),
        };

    internal static Option<long?> Integer(
        string name,
        string placeholder,
        string description,
        long min,
        long max = long.MaxValue
    ) =>
        new(name)
        {
            Description = description,
            HelpName = placeholder,
            CustomParser = result => ParseInteger(result, name, min, max),
        };

    /// <summary>Creates an option for whole seconds, which may have a unit as in the server's options.</summary>
    internal static Option<long?> Seconds(string name, string description, long min, long max) =>
        new(name)
        {
            Description = description,
            HelpName = "SECONDS",
            CustomParser = result => ParseSeconds(result, name, min, max),
        };

    /// <summary>Creates a mandatory argument that must not be empty.</summary>
    internal static Argument<string> Operand(string name, string description) =>
        new(name) { Description = description, CustomParser = result => ParseText(result, name) };

    internal static Argument<string?> OptionalOperand(string name, string description) =>
        new(name) { Description = description, Arity = ArgumentArity.ZeroOrOne };

    internal static Argument<long> IntegerOperand(string name, string description, long min) =>
        new(name)
        {
            Description = description,
            CustomParser = result => ParseInteger(result, name, min, long.MaxValue),
        };

    /// <summary>Creates an option for a number of bytes, with a unit.</summary>
    internal static Option<long?> Size(string name, string description) =>
        new(name)
        {
            Description = description,
            HelpName = "SIZE",
            CustomParser = result => ParseSize(result, name),
        };

    internal static Argument<long> SizeOperand(string name, string description) =>
        new(name) { Description = description, CustomParser = result => ParseSize(result, name) };

    internal static Argument<string?> PeerUrl(string description) =>
        new("PEER-URL")
        {
            Description = description,
            Arity = ArgumentArity.ExactlyOne,
            CustomParser = result => ParseUrl(result, "PEER-URL", "http://10.0.0.4:2380"),
        };

    /// <summary>Parses a URL with a host and a port, and removes a trailing slash.</summary>
    internal static string ParseUrl(ArgumentResult result, string name, string example)
    {
        var text = result.Tokens[0].Value;
        if (OptionValue.ParseUrl(text.TrimEnd('/')) is null)
        {
            result.AddError(
                $"{name}: {OptionValue.QuoteAddress(text)} is invalid; expected an address such as {example}"
            );
        }

        return text.TrimEnd('/');
    }

    private static string ParseText(ArgumentResult result, string name)
    {
        var text = result.Tokens[0].Value;
        if (text.Length == 0)
        {
            result.AddError($"{name} must not be empty");
        }

        return text;
    }

    /// <summary>Requires a unit, because a quota of 500 that was meant as MiB would stop an application.</summary>
    private static long ParseSize(ArgumentResult result, string name)
    {
        var text = result.Tokens[0].Value;
        var digits = text.TakeWhile(letter => char.IsAsciiDigit(letter) || letter == '.').Count();
        var unit = text[digits..].Trim().ToUpperInvariant() switch
        {
            "B" => 1,
            "KB" => 1e3,
            "MB" => 1e6,
            "GB" => 1e9,
            "KI" or "KIB" => 1 << 10,
            "MI" or "MIB" => 1 << 20,
            "GI" or "GIB" => 1 << 30,
            _ => 0,
        };
        var bytes = double.TryParse(text.AsSpan(0, digits), CultureInfo.InvariantCulture, out var number)
            ? number * unit
            : 0;
        if (bytes is not (>= 1 and <= 1L << 50))
        {
            result.AddError($"{name}: '{text}' is invalid; expected a size such as 512KiB, 200MiB or 1.5GiB");
        }

        return (long)bytes;
    }

    private static long ParseSeconds(ArgumentResult result, string name, long min, long max)
    {
        var text = result.Tokens[0].Value;
        var seconds = OptionValue.ParseDuration(text.All(char.IsAsciiDigit) ? text + "s" : text)?.TotalSeconds ?? 0;
        if (!double.IsInteger(seconds) || seconds < min || seconds > max)
        {
            result.AddError(
                $"{name}: '{text}' is invalid; expected whole seconds from {min} to {max}, such as 30, 30s or 5m"
            );
        }

        return (long)seconds;
    }

    private static long ParseInteger(ArgumentResult result, string name, long min, long max)
    {
        var text = result.Tokens[0].Value;
        var isNumber = long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number);
        if (!isNumber || number < min || number > max)
        {
            var range = max == long.MaxValue ? $"of at least {min}" : $"from {min} to {max}";
            result.AddError($"{name}: '{text}' is invalid; expected an integer {range}");
        }

        return number;
    }
}
