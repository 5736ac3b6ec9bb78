using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using System.Reflection;
using PaxosStore.Cli.AkkaState;
using PaxosStore.Cli.Commands;
using PaxosStore.Cli.Doctor;
using PaxosStore.Cli.History;
using PaxosStore.Cli.Migration;
using PaxosStore.Cli.Offline;
using PaxosStore.Cli.Restores;
using PaxosStore.Cli.Setup;
using PaxosStore.Cli.Setup.Deploy;
using PaxosStore.Cli.Setup.Tls;

namespace PaxosStore.Cli.Parsing;

/// <summary>All commands of <c>paxosctl</c>, in the order of the help.</summary>
internal static class CommandTree
{
    // The default aliases /h and /? are valid keys.
    internal static readonly HelpOption Help = new("--help", "-h") { Description = "Show help." };

    internal static readonly Option<bool> Version = Symbols.Switch("--version", "Show the version of paxosctl.");

    // A value may start with @, so that must not name a response file.
    private static readonly ParserConfiguration Configuration = new()
    {
        EnablePosixBundling = false,
        ResponseFileTokenReplacer = null,
    };

    /// <summary>The commands under the headings of the help.</summary>
    internal static readonly (string Heading, Command[] Commands)[] Sections = CreateSections();

    private static readonly Command Root = CreateRoot();

    internal static string ProgramVersion =>
        typeof(CommandTree).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion;

    internal static ParseResult Parse(IReadOnlyList<string> arguments) =>
        Root.Parse(arguments is ["help", ..] ? [.. arguments.Skip(1), Help.Name] : arguments, Configuration);

    internal static ParseResult Parse(string commandLine) => Root.Parse(commandLine, Configuration);

    /// <summary>Returns the words that name a command, such as <c>paxosctl member list</c>.</summary>
    internal static string GetPath(CommandResult command) =>
        command.Parent is CommandResult parent ? $"{GetPath(parent)} {command.Command.Name}" : command.Command.Name;

    private static (string, Command[])[] CreateSections() =>
        [
            (
                "Keys and locks",
                [
                    KeyCommands.CreateGet(),
                    KeyCommands.CreatePut(),
                    KeyCommands.CreateDelete(),
                    ChangeCommands.CreateWatch(),
                    LockCommand.Create(),
                    LeaseCommands.Create(),
                    AkkaCommand.Create(),
                ]
            ),
            (
                "History",
                [
                    ChangeCommands.CreateHistory(),
                    ChangesCommand.Create(),
                    RevertCommands.Create(),
                    EraseCommand.Create(),
                    CompactCommand.Create(),
                ]
            ),
            (
                "Installation",
                [
                    InitCommand.Create(),
                    DeployCommand.Create(),
                    RenderCommand.Create(),
                    MigrateCommands.Create(),
                    ConsulCommands.Create(),
                    CompletionCommands.Create(),
                    CompletionCommands.CreateSuggest(),
                ]
            ),
            (
                "Health and members",
                [
                    StatusCommand.Create(),
                    DoctorCommand.Create(),
                    TopCommand.Create(),
                    AlarmCommands.Create(),
                    MemberCommands.Create(),
                    MoveLeaderCommand.Create(),
                ]
            ),
            (
                "Access",
                [
                    AppCommands.Create(),
                    QuotaCommands.Create(),
                    UserCommands.Create(),
                    RoleCommands.Create(),
                    AuthCommands.Create(),
                    TlsCommands.Create(),
                ]
            ),
            (
                "Backup and recovery",
                [
                    SnapshotCommands.Create(),
                    OnlineRestoreCommand.Create(),
                    WithoutStandbyCommand.Create(),
                    CtlCommand.Group(
                        "offline",
                        "Work on the data directory of a stopped member.",
                        BootstrapCommand.Create(),
                        RestoreCommand.Create(),
                        RecoverCommand.Create(),
                        RootPasswordCommand.Create(),
                        AuthOffCommand.Create(),
                        LogCommands.CreateList(),
                        LogCommands.CreateExport()
                    ),
                ]
            ),
        ];

    private static Command CreateRoot()
    {
        var root = new Command("paxosctl", "Reads and writes keys, and operates a PaxosStore cluster.");
        foreach (var command in Sections.SelectMany(section => section.Commands))
        {
            root.Add(command);
        }

        foreach (var option in (Option[])[.. CommonOptions.Connection, CommonOptions.WriteOut, Help, Version])
        {
            root.Add(option);
        }

        return root;
    }
}
