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

    /// <summary>Creates a mandatory argument that must not be empty.</summary>
    internal static Argument<string> Operand(string name, string description) =>
        new(name) { Description = description, CustomParser = result => ParseText(result, name) };

    internal static Argument<long> IntegerOperand(string name, string description, long min) =>
        new(name)
        {
            Description = description,
            CustomParser = result => ParseInteger(result, name, min, long.MaxValue),
        };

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
            result.AddError($"{name}: '{text}' is invalid; expected an address such as {example}");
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
