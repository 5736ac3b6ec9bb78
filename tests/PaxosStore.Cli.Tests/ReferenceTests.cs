using System.CommandLine;
using PaxosStore.Cli.Parsing;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

public sealed class ReferenceTests
{
    [Fact]
    public void The_reference_page_has_the_table_of_the_commands()
    {
        var root = CommandTree.Parse([]).RootCommandResult.Command;
        string[] lines = ["| Command | Does | Options |", "|---|---|---|", .. GetRows(root, "")];

        GeneratedSection.Verify("docs/reference/paxosctl.md", "commands", string.Join('\n', lines) + "\n");
    }

    private static IEnumerable<string> GetRows(Command group, string path) =>
        group
            .Subcommands.Where(command => !command.Hidden)
            .SelectMany(command =>
                command is CtlCommand ? [FormatRow(command, path)] : GetRows(command, $"{path}{command.Name} ")
            );

    private static string FormatRow(Command command, string path)
    {
        var arguments = command.Arguments.Select(FormatArgument);
        var options = command.Options.Except(CommonOptions.Connection).Select(option => $"`{option.Name}`");
        var usage = string.Join(' ', [path + command.Name, .. arguments]);
        return $"| `{usage}` | {command.Description} | {string.Join(", ", options)} |";
    }

    private static string FormatArgument(Argument argument)
    {
        var name = argument.Arity.MaximumNumberOfValues > 1 ? $"{argument.Name}..." : argument.Name;
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
    }
}
