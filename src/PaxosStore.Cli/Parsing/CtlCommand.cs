using System.CommandLine;

namespace PaxosStore.Cli.Parsing;

/// <summary>A command that can run, as opposed to a group of commands.</summary>
internal sealed class CtlCommand : Command
{
    private CtlCommand(string name, string summary, Func<CommandContext, Task<int>> run, Symbol[] symbols)
        : base(name, summary)
    {
        Run = run;
        foreach (var argument in symbols.OfType<Argument>())
        {
            Add(argument);
        }

        foreach (var option in symbols.OfType<Option>())
        {
            Add(option);
        }
    }

    /// <summary>Gets the action, which returns the exit code.</summary>
    internal Func<CommandContext, Task<int>> Run { get; }

    /// <summary>Gets the text that follows the options in the command's help.</summary>
    internal string Details { get; private init; } = "";

    /// <summary>Whether the command connects to a cluster.</summary>
    internal bool IsOnline { get; private init; }

    /// <summary>Creates a command that has the connection options in addition to its own.</summary>
    internal static CtlCommand Online(
        string name,
        string summary,
        Func<CommandContext, Task<int>> run,
        Symbol[] symbols,
        string details = ""
    ) => new(name, summary, run, [.. symbols, .. CommonOptions.Connection]) { Details = details, IsOnline = true };

    /// <summary>Creates a command that does not connect to a cluster.</summary>
    internal static CtlCommand Offline(
        string name,
        string summary,
        Func<CommandContext, Task<int>> run,
        Symbol[] symbols,
        string details = ""
    ) => new(name, summary, run, symbols) { Details = details };

    /// <summary>Creates a group. The connection options may precede the name of an online command.</summary>
    internal static Command Group(string name, string summary, params CtlCommand[] commands)
    {
        var group = new Command(name, summary);
        foreach (var command in commands)
        {
            group.Add(command);
        }

        foreach (var option in commands.Any(command => command.IsOnline) ? CommonOptions.Connection : [])
        {
            group.Add(option);
        }

        return group;
    }
}
