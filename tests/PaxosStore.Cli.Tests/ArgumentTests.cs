namespace PaxosStore.Cli.Tests;

/// <summary>Tests argument errors and help output.</summary>
public sealed class ArgumentTests
{
    public static TheoryData<string> Commands =>
        [
            "status",
            "member list",
            "member add",
            "member promote",
            "member update",
            "member remove",
            "move-leader",
            "snapshot save",
            "snapshot status",
            "snapshot restore",
            "recover",
            "alarm list",
            "alarm disarm",
            "compact",
            "defrag",
            "hashkv",
        ];

    [Theory]
    [InlineData("missing command")]
    [InlineData("unknown command 'frobnicate'", "frobnicate")]
    [InlineData("'member' needs one of: member list, member add", "member")]
    [InlineData("'snapshot' needs one of: snapshot save, snapshot status, snapshot restore", "snapshot", "take")]
    [InlineData("'snapshot save' takes one operand (FILE), not 0", "snapshot", "save")]
    [InlineData("'status' takes no operands, not 1", "status", "x")]
    [InlineData("'member update' takes 2 operands (ID PEER-URL), not 1", "member", "update", "5")]
    [InlineData("unknown option --colour", "status", "--colour")]
    [InlineData("'status' has no option --learner", "status", "--learner")]
    [InlineData("'recover' has no option --endpoints", "recover", "--endpoints=127.0.0.1:1")]
    [InlineData("--endpoints needs a value: Member addresses", "status", "--endpoints")]
    [InlineData("--learner takes no value", "member", "add", "http://127.0.0.1:1", "--learner=yes")]
    [InlineData("--write-out: 'xml' is neither table nor json", "snapshot", "status", "f", "-w", "xml")]
    [InlineData(
        "--timeout: 'soon' is invalid; expected an integer from 1 to 86400",
        "member",
        "list",
        "--timeout",
        "soon"
    )]
    [InlineData(
        "--endpoints: '127.0.0.1' is invalid; expected addresses such as 10.0.0.1:2379",
        "member",
        "list",
        "--endpoints",
        "127.0.0.1"
    )]
    [InlineData(
        "--endpoints: 'ftp://127.0.0.1:1' is invalid; expected addresses such as",
        "status",
        "--endpoints",
        "ftp://127.0.0.1:1"
    )]
    [InlineData("--cert requires --key", "member", "list", "--endpoints", "https://127.0.0.1:1", "--cert", "x.crt")]
    [InlineData("'snapshot status' has no option --cacert", "snapshot", "status", "f", "--cacert", "x.crt")]
    [InlineData("--endpoints: specify at least one address", "status", "--endpoints", ",")]
    [InlineData(
        "ID: 'n1' is not a member ID; expected hexadecimal digits, see 'paxosctl member list'",
        "member",
        "remove",
        "n1"
    )]
    [InlineData("ID: '0' is not a member ID", "move-leader", "0")]
    [InlineData(
        "PEER-URL: '127.0.0.1:1' is invalid; expected an address such as http://10.0.0.4:2380",
        "member",
        "add",
        "127.0.0.1:1"
    )]
    [InlineData("REVISION: '-1' is invalid; expected an integer of at least 0", "compact", "-1")]
    [InlineData("--data-dir is required", "snapshot", "restore", "f")]
    [InlineData(
        "--revision-bump: '-5' is invalid",
        "snapshot",
        "restore",
        "f",
        "--data-dir=d",
        "--revision-bump",
        "-5"
    )]
    [InlineData(
        "--initial-cluster: 'n1' is invalid; expected members as name=http://host:port",
        "snapshot",
        "restore",
        "f",
        "--data-dir=d",
        "--initial-cluster=n1"
    )]
    [InlineData("--data-dir is required", "recover")]
    public async Task Invalid_arguments_give_a_descriptive_error_and_exit_code_2(
        string message,
        params string[] arguments
    )
    {
        var run = await Run.Async(arguments);
        run.AssertFailure(Ctl.Usage, $"error: {message}");
        Assert.Empty(run.Output);
        Assert.Matches(@"\nRun 'paxosctl [a-z -]*--help' for usage\.\n$", run.Error);
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public async Task Every_command_is_listed_and_has_its_own_help(string command)
    {
        Assert.Contains(
            $"\n  {command} ",
            (await Run.Async("--help")).AssertSuccess().Output,
            StringComparison.Ordinal
        );
        var own = (await Run.Async([.. command.Split(' '), "--help"])).AssertSuccess().Output;
        Assert.StartsWith($"Usage: paxosctl {command}", own, StringComparison.Ordinal);
        Assert.Contains("\nOptions:\n", own, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("-h")]
    [InlineData("help")]
    [InlineData("status", "--endpoints", "x", "--help")]
    [InlineData("member", "--help")]
    public async Task Help_overrides_other_arguments_and_fits_the_terminal_width(params string[] arguments)
    {
        var help = (await Run.Async(arguments)).AssertSuccess().Output;
        Assert.Contains("paxosctl", help, StringComparison.Ordinal);
        Assert.DoesNotContain(help.Split('\n'), line => line.Length > 130);
    }
}
