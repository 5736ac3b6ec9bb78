using System.CommandLine;
using System.CommandLine.Parsing;
using Spectre.Console;

namespace PaxosStore.Cli.Parsing;

/// <summary>Prints the generated help of a command, followed by its details.</summary>
internal static class HelpPage
{
    private const int MaxTextWidth = 100;

    private const string RootDetails = """
        Examples:
          paxosctl put greeting hello
          paxosctl get greeting
          paxosctl --endpoints 10.0.0.1:2379 doctor

        In the directory of 'init', every command talks to that cluster. Elsewhere, connection options default to the
        file in PAXOSCTL_CONFIG_FILE, or /etc/paxosstore/paxosctl.conf.
        Exit codes: 0 success, 1 failure, 2 invalid arguments.
        Run 'paxosctl COMMAND --help' for details.
        """;

    internal static void Print(CommandResult command, CommandContext context)
    {
        using var page = new StringWriter();
        CommandTree
            .Parse([.. CommandTree.GetPath(command).Split(' '), CommandTree.Help.Name])
            .Invoke(new InvocationConfiguration { Output = page });
        var text = page.ToString().ReplaceLineEndings("\n").TrimEnd();
        context.Output.Line(command.Parent is null ? text.Split("\n\nCommands:")[0] + ListSections() : text);
        var details = command.Parent is null ? RootDetails : (command.Command as CtlCommand)?.Details;
        if (details is { Length: > 0 })
        {
            context.Output.Line("");
            context.Output.Render(new Text(details), Math.Min(context.Terminal.Width ?? MaxTextWidth, MaxTextWidth));
        }
    }

    /// <summary>Takes the place of the library's list of commands, which has no headings.</summary>
    private static string ListSections()
    {
        var width = CommandTree.Sections.SelectMany(section => section.Commands).Max(command => command.Name.Length);
        return string.Concat(
            from section in CommandTree.Sections
            let lines = section
                .Commands.Where(command => !command.Hidden)
                .Select(command => $"\n  {command.Name.PadRight(width)}  {command.Description}")
            select $"\n\n{section.Heading}:{string.Concat(lines)}"
        );
    }
}
