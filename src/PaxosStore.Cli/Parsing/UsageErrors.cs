using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;

namespace PaxosStore.Cli.Parsing;

/// <summary>Chooses the most useful error of a command line.</summary>
internal static class UsageErrors
{
    /// <exception cref="UsageException">The command line is invalid.</exception>
    internal static void ThrowIfAny(ParseResult parsed)
    {
        if (Find(parsed) is { } message)
        {
            throw new UsageException(message);
        }
    }

    private static string? Find(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        if (FindUnknownOption(parsed) is { } option)
        {
            var names = command.Options.Append(CommonOptions.WriteOut).Select(known => known.Name);
            var hint = Suggest(option, names);
            var canBeValue = hint.Length == 0 && command.Arguments.Count > 0;
            return $"unknown option {option}{(canBeValue ? "; put -- before a value that starts with a dash" : hint)}";
        }

        if (command is not CtlCommand)
        {
            string[] names = [.. command.Subcommands.Where(child => !child.Hidden).Select(child => child.Name)];
            return parsed.UnmatchedTokens is [var word, ..]
                ? $"unknown command '{word}'{Suggest(word, names)}"
                : $"missing command; expected one of: {string.Join(", ", names)}";
        }

        if (parsed.UnmatchedTokens is [var extra, ..])
        {
            return $"unexpected argument '{extra}'";
        }

        return parsed.Errors is [var error, ..] ? Describe(error) : null;
    }

    private static string Describe(ParseError error) =>
        error.SymbolResult switch
        {
            ArgumentResult { Tokens: [], Parent: OptionResult option } => DescribeMissing(option),
            ArgumentResult { Tokens: [], Argument: var argument } => $"missing {argument.Name}: {argument.Description}",
            OptionResult { Tokens: [] } option => DescribeMissing(option),
            _ => string.Join(
                ' ',
                error.Message.Split((char[])['\r', '\n', '\t'], StringSplitOptions.RemoveEmptyEntries)
            ),
        };

    private static string DescribeMissing(OptionResult result) =>
        $"{result.Option.Name} needs a value: {result.Option.Description}";

    // The parser takes an unknown option for an argument, so 'put key --typo' would store the typo.
    private static string? FindUnknownOption(ParseResult parsed)
    {
        var optionValues = parsed.CommandResult.Children.OfType<OptionResult>().SelectMany(option => option.Tokens);
        return parsed
            .Tokens.TakeWhile(token => token.Type != TokenType.DoubleDash)
            .Where(token => token.Type == TokenType.Argument && !optionValues.Contains(token))
            .Select(token => token.Value.Split('=')[0])
            .FirstOrDefault(word => word is ['-', var second, ..] && (second == '-' || char.IsAsciiLetter(second)));
    }

    /// <summary>Returns the library's typo corrections as the end of a sentence, or an empty string.</summary>
    private static string Suggest(string word, IEnumerable<string> names)
    {
        var command = new Command("paxosctl");
        foreach (var name in names)
        {
            command.Add(new Command(name));
        }

        var parsed = command.Parse([word], new ParserConfiguration { ResponseFileTokenReplacer = null });
        if (parsed.Action is not ParseErrorAction action)
        {
            return "";
        }

        using var corrections = new StringWriter();
        action.ShowHelp = false;
        parsed.Invoke(new InvocationConfiguration { Output = corrections, Error = TextWriter.Null });
        var similar = corrections.ToString().Split(Environment.NewLine).Intersect(names).Take(3).ToArray();
        return similar.Length > 0 ? $"; did you mean {string.Join(" or ", similar)}?" : "";
    }
}
