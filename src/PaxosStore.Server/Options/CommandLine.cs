namespace PaxosStore.Server.Options;

/// <summary>The parsed command line.</summary>
/// <param name="Values">The option values. If a flag is repeated, the last value wins.</param>
/// <param name="ShowHelp">Whether <c>--help</c> is given.</param>
/// <param name="ShowVersion">Whether <c>--version</c> is given.</param>
internal sealed record CommandLine(OptionValues Values, bool ShowHelp, bool ShowVersion)
{
    private const string HelpAll = "help-all";

    private static readonly string[] HelpWords = ["help", "h", "?", HelpAll];

    /// <summary>Gets whether <c>--help-all</c> is given.</summary>
    internal bool ShowAllOptions { get; private init; }

    /// <exception cref="MemberStartupException">A flag is unknown, or its value is missing or invalid.</exception>
    internal static CommandLine Parse(IReadOnlyList<string> arguments) => Parse(arguments, [], FindServerOption);

    /// <summary>Parses the flags of another mode. <paramref name="findOption"/> throws for an unknown name.</summary>
    internal static CommandLine Parse(
        IReadOnlyList<string> arguments,
        OptionValues values,
        Func<string, ConfigOption> findOption
    )
    {
        var help = false;
        var all = false;
        var version = false;
        string? previous = null;
        for (var i = 0; i < arguments.Count; i++)
        {
            var (name, value) = SplitFlag(arguments[i], previous);
            previous = name;
            if (HelpWords.Contains(name))
            {
                help = true;
                all |= name == HelpAll;
            }
            else if (name == "version")
            {
                version = true;
            }
            else
            {
                var option = findOption(name);
                if (
                    value is null
                    && option.Type.IsSwitch
                    && !(HasValueAfter(arguments, i) && GoSyntax.ParseBool(arguments[i + 1]) is not null)
                )
                {
                    value = "true";
                }

                value ??= HasValueAfter(arguments, i)
                    ? arguments[++i]
                    : throw new MemberStartupException($"--{name} needs a value: {option.Type.Expected}");
                values.Read(option, value, "--" + name);
            }
        }

        return new CommandLine(values, help, version) { ShowAllOptions = all };
    }

    private static ConfigOption FindServerOption(string name) =>
        OptionTable.Find(name)
        ?? throw new MemberStartupException($"unknown flag --{name}{OptionTable.Suggestion(name, "--")}");

    private static bool HasValueAfter(IReadOnlyList<string> arguments, int i) =>
        i + 1 < arguments.Count && !arguments[i + 1].StartsWith("--", StringComparison.Ordinal);

    private static (string Name, string? Value) SplitFlag(string argument, string? previous)
    {
        var name = argument switch
        {
            ['-', '-', ..] => argument[2..],
            ['-', ..] => argument[1..],
            _ => null,
        };
        if (string.IsNullOrEmpty(name))
        {
            // It may be the rest of a password or a connection string with a blank.
            var word = previous is null ? $"'{argument}'" : $"the word after --{previous} and its value";
            throw new MemberStartupException($"{word} is not a flag; options are written --flag value or --flag=value");
        }

        var equals = name.AsSpan().IndexOfAny("=: ");
        if (equals >= 0 && name[equals] != '=')
        {
            throw new MemberStartupException(
                $"--{name[..equals]} needs = before its value, or the value as the next argument"
            );
        }

        return equals < 0 ? (name, null) : (name[..equals], name[(equals + 1)..]);
    }
}
