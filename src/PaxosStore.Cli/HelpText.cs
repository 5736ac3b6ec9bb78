using System.Text;
using PaxosStore.Cli.Commands;

namespace PaxosStore.Cli;

/// <summary>Creates the help from the tables of commands and options.</summary>
internal static class HelpText
{
    private const int Width = 100;
    private static readonly string[] HelpWords = ["--help", "-h", "help", "-help"];

    /// <summary>
    /// Returns the help for a command, a command group or the program, or null if no help was requested.
    /// </summary>
    internal static string? ForArguments(IReadOnlyList<string> arguments)
    {
        if (!arguments.Any(a => HelpWords.Contains(a)))
        {
            return null;
        }

        string[] words = [.. arguments.Where(a => !a.StartsWith('-') && !HelpWords.Contains(a))];
        if (CommandTable.Find(words) is { } command)
        {
            return FormatCommand(command);
        }

        var group = CommandTable
            .All.Where(c => words.Length > 0 && c.Words.StartsWith(words[0] + " ", StringComparison.Ordinal))
            .ToArray();
        return group.Length > 0 ? string.Concat(group.Select(FormatCommand)) : All();
    }

    private static string All()
    {
        var text = new StringBuilder();
        text.Append(
            """
            paxosctl: manages a PaxosStore cluster.

            Usage: paxosctl COMMAND [--option value]...

            Show the state of a cluster, save a backup, and check it:

              paxosctl --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 status
              paxosctl snapshot save backup.snapshot
              paxosctl snapshot status backup.snapshot

            Commands:

            """
        );
        var width = CommandTable.All.Max(command => FormatSynopsis(command).Length);
        foreach (var command in CommandTable.All)
        {
            text.Append("  ").Append(FormatSynopsis(command).PadRight(width + 2)).Append(command.Summary).Append('\n');
        }

        text.Append("\nOptions (not every command accepts every option):\n");
        foreach (var option in CommandTable.Options)
        {
            AppendOption(text, option);
        }

        text.Append(
            """

            Member IDs are hexadecimal. paxosctl tries the endpoints in the given order. Most commands use one member;
            status, defrag and hashkv use all.

            Exit codes: 0 success, 1 failure, 2 invalid arguments.
            Run 'paxosctl COMMAND --help' for details. See docs/operations.md for the operations guide.

            """
        );
        return text.ToString();
    }

    private static string FormatCommand(Command command)
    {
        var text = new StringBuilder($"Usage: paxosctl {FormatSynopsis(command)} [--option value]...\n\n");
        AppendWrapped(text, command.Summary);
        if (command.Details.Length > 0)
        {
            text.Append('\n');
            AppendWrapped(text, command.Details);
        }

        var options = CommandTable.Options.Where(command.Accepts).ToArray();
        if (options.Length > 0)
        {
            text.Append("\nOptions:\n");
        }

        foreach (var option in options)
        {
            AppendOption(text, option);
        }

        return text.Append('\n').ToString();
    }

    private static string FormatSynopsis(Command command) => string.Join(' ', command.Operands.Prepend(command.Words));

    private static void AppendOption(StringBuilder text, CtlOption option)
    {
        var flag =
            $"--{option.Name}{(option.Placeholder is null ? "" : " " + option.Placeholder)}"
            + $"{(option.Short is null ? "" : $", -{option.Short}")}";
        text.Append("  ").Append(flag.PadRight(28)).Append(' ').Append(option.Help).Append('\n');
    }

    private static void AppendWrapped(StringBuilder text, string sentence)
    {
        var column = 0;
        foreach (var word in sentence.Split(' '))
        {
            if (column > 0 && column + 1 + word.Length > Width)
            {
                text.Append('\n');
                column = 0;
            }

            if (column > 0)
            {
                text.Append(' ');
            }

            text.Append(word);
            column += (column > 0 ? 1 : 0) + word.Length;
        }

        text.Append('\n');
    }
}
