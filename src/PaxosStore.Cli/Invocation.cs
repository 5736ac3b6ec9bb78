using PaxosStore.Cli.Commands;

namespace PaxosStore.Cli;

/// <summary>A parsed command line.</summary>
/// <param name="Command">The command.</param>
/// <param name="Operands">The operands. Their count has been validated.</param>
/// <param name="Options">Values by option name; a switch has the value <c>true</c>.</param>
internal sealed record Invocation(
    Command Command,
    IReadOnlyList<string> Operands,
    IReadOnlyDictionary<string, string> Options
)
{
    private static readonly string[] FromEnvironment = ["endpoints", "user", "cacert", "cert", "key"];

    /// <exception cref="UsageException">The arguments are invalid.</exception>
    internal static Invocation Parse(IReadOnlyList<string> arguments, IReadOnlyDictionary<string, string> environment)
    {
        var words = new List<string>();
        var options = new List<(string Name, string? Value)>();
        for (var i = 0; i < arguments.Count; i++)
        {
            if (!IsOption(arguments[i]))
            {
                words.Add(arguments[i]);
                continue;
            }

            var (name, value) = Split(arguments[i]);
            var takesValue = CommandTable.Option(name) is { Placeholder: not null };
            if (takesValue && value is null && i + 1 < arguments.Count && !IsOption(arguments[i + 1]))
            {
                value = arguments[++i];
            }

            options.Add((name, value));
        }

        var command = CommandTable.Find(words) ?? throw Unknown(words);
        var operands = words.Skip(command.Words.Split(' ').Length).ToArray();
        if (operands.Length != command.Operands.Count)
        {
            throw new UsageException($"'{command.Words}' takes {Expected(command)}, not {operands.Length}", command);
        }

        var given = options.ToDictionary(command);
        foreach (var name in FromEnvironment)
        {
            if (environment.TryGetValue("PAXOSCTL_" + name.ToUpperInvariant(), out var value) && value.Length > 0)
            {
                given.TryAdd(name, value);
            }
        }

        return new Invocation(command, operands, given);
    }

    private static bool IsOption(string argument) =>
        argument.Length > 1 && argument[0] == '-' && !char.IsDigit(argument[1]);

    private static (string Name, string? Value) Split(string argument)
    {
        var name = argument.TrimStart('-');
        var equals = name.IndexOf('=', StringComparison.Ordinal);
        return equals < 0 ? (name, null) : (name[..equals], name[(equals + 1)..]);
    }

    private static string Expected(Command command) =>
        command.Operands.Count switch
        {
            0 => "no operands",
            1 => $"one operand ({command.Operands[0]})",
            var count => $"{count} operands ({string.Join(' ', command.Operands)})",
        };

    private static UsageException Unknown(List<string> words)
    {
        if (words.Count == 0)
        {
            return new UsageException("missing command");
        }

        var group = CommandTable
            .All.Where(c => c.Words.StartsWith(words[0] + " ", StringComparison.Ordinal))
            .Select(c => c.Words)
            .ToArray();
        return new UsageException(
            group.Length > 0
                ? $"'{words[0]}' needs one of: {string.Join(", ", group)}"
                : $"unknown command '{string.Join(' ', words)}'"
        );
    }
}

/// <summary>Checks options against their command.</summary>
internal static class InvocationOptions
{
    internal static Dictionary<string, string> ToDictionary(
        this List<(string Name, string? Value)> options,
        Command command
    )
    {
        var given = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var (name, value) in options)
        {
            if (CommandTable.Option(name) is not { } option)
            {
                throw new UsageException($"unknown option --{name}", command);
            }

            if (!command.Accepts(option))
            {
                throw new UsageException($"'{command.Words}' has no option --{option.Name}", command);
            }

            if (option.Placeholder is null && value is not null)
            {
                throw new UsageException($"--{option.Name} takes no value", command);
            }

            if (option.Placeholder is not null && string.IsNullOrEmpty(value))
            {
                throw new UsageException($"--{option.Name} needs a value: {option.Help}", command);
            }

            given[option.Name] = value ?? "true";
        }

        return given;
    }
}
