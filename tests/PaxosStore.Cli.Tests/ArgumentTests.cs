using System.Diagnostics;
using PaxosStore.Cli.History;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests argument errors and help output.</summary>
public sealed class ArgumentTests
{
    public static TheoryData<string> Commands =>
        [
            "get",
            "put",
            "del",
            "watch",
            "history",
            "lock",
            "akka",
            "doctor",
            "user add",
            "role grant-permission",
            "auth enable",
            "init",
            "deploy",
            "render",
            "tls issue",
            "tls revoke",
            "tls rotate-ca",
            "offline log",
            "migrate etcd",
            "migrate consul",
            "migrate zookeeper",
            "migrate thaw",
            "migrate switch",
            "migrate back",
            "restore",
            "status",
            "member list",
            "member add",
            "member promote",
            "member update",
            "member remove",
            "move-leader",
            "snapshot save",
            "snapshot status",
            "offline restore",
            "offline recover",
            "alarm list",
            "alarm disarm",
            "compact",
        ];

    [Theory]
    [InlineData("unknown command 'frobnicate'\n", "frobnicate")]
    [InlineData("unknown command 'stauts'; did you mean status?", "stauts")]
    [InlineData("unknown command 'lst'; did you mean list?", "member", "lst")]
    [InlineData("missing command; expected one of: list, add, promote", "member")]
    [InlineData("missing FILE", "snapshot", "save")]
    [InlineData("unexpected argument 'x'", "status", "x")]
    [InlineData("missing PEER-URL", "member", "update", "5")]
    [InlineData("unknown option --learner", "status", "--learner")]
    [InlineData("unknown option --prefx; did you mean --prefix?", "get", "--prefx", "a")]
    [InlineData("unknown option --colour; put -- before a value", "put", "key", "--colour")]
    [InlineData("unknown option --endpoints", "offline", "recover", "--endpoints=127.0.0.1:1")]
    [InlineData("--endpoints needs a value: Member addresses", "status", "--endpoints")]
    [InlineData("Argument 'xml' not recognized. Must be one of: 'table' 'json'", "status", "-w", "xml")]
    [InlineData("KEY must not be empty", "get", "")]
    [InlineData("argument 2 is not valid UTF-8", "put", "caf\uFFFD", "v")]
    [InlineData("--since: '1799212345' is invalid; expected an age", "changes", "--since", "1799212345")]
    [InlineData("an empty prefix selects all keys; to delete them, add --yes", "del", "", "--prefix")]
    [InlineData("NAME must not contain a colon", "user", "add", "ann:secret")]
    [InlineData(
        "--timeout: 'soon' is invalid; expected whole seconds from 1 to 86400",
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
    [InlineData("unknown option --cacert", "snapshot", "status", "f", "--cacert", "x.crt")]
    [InlineData("--endpoints: specify at least one address", "status", "--endpoints", ",")]
    [InlineData(
        "PEER-URL: '127.0.0.1:1' is invalid; expected an address such as http://10.0.0.4:2380",
        "member",
        "add",
        "127.0.0.1:1"
    )]
    [InlineData("REVISION: '-1' is invalid; expected an integer of at least 0", "compact", "-1")]
    [InlineData("--config-file or --data-dir is required", "offline", "restore", "f")]
    [InlineData("--revision-bump: '-5' is invalid", "offline", "restore", "f", "--data-dir=d", "--revision-bump", "-5")]
    [InlineData("--config-file or --data-dir is required", "offline", "recover")]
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
    [InlineData("2027-01-02T03:04:05.678901234Z", 1_798_859_045_678)]
    [InlineData("20270102T030405Z", 1_798_859_045_000)]
    [InlineData("20270102", null)]
    [InlineData("18.30", null)]
    public void A_time_may_come_from_a_log_or_a_backup_but_is_no_bare_number(string text, long? unixMs) =>
        Assert.Equal(unixMs, Stamps.ParseUnixMs(text));

    [Theory]
    [MemberData(nameof(Commands))]
    public async Task Every_command_is_listed_and_has_its_own_help(string command)
    {
        var words = command.Split(' ');
        var list = (await Run.Async([.. words[..^1], "--help"])).AssertSuccess().Output;
        Assert.Contains($"\n  {words[^1]} ", list, StringComparison.Ordinal);
        var own = (await Run.Async([.. words, "--help"])).AssertSuccess().Output;
        Assert.Contains($"Usage:\n  paxosctl {command} ", own, StringComparison.Ordinal);
        Assert.Contains("--write-out", own, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("-h")]
    [InlineData("help")]
    [InlineData("help", "member", "add")]
    [InlineData("status", "--timeout", "soon", "--help")]
    [InlineData("member", "--help")]
    public async Task Help_overrides_other_arguments(params string[] arguments) =>
        Assert.Contains(
            "Usage:\n  paxosctl",
            (await Run.Async(arguments)).AssertSuccess().Output,
            StringComparison.Ordinal
        );

    [Fact]
    public async Task The_help_groups_the_commands()
    {
        var help = (await Run.Async("--help")).AssertSuccess().Output;

        Assert.Contains("\nBackup and recovery:\n  snapshot ", help, StringComparison.Ordinal);
        Assert.DoesNotContain("Commands:", help, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_version_is_that_of_the_assembly()
    {
        var version = FileVersionInfo.GetVersionInfo(typeof(Ctl).Assembly.Location).ProductVersion;
        Assert.Equal($"paxosctl {version}\n", (await Run.Async("--version")).AssertSuccess().Output);
    }

    [Theory]
    [InlineData("paxosctl stat", "status")]
    [InlineData("./bin/paxosctl member re", "remove")]
    [InlineData("paxosctl --endpoints a:1 auth ", "disable enable status")]
    [InlineData("paxosctl get a --pre", "--prefix")]
    [InlineData("paxosctl status -w ", "json table")]
    [InlineData("paxosctl snapshot save ", "")]
    public async Task Completion_offers_the_words_that_fit(string line, string candidates) =>
        Assert.Equal(candidates, string.Join(' ', (await Run.Async("suggest", "--", line)).AssertSuccess().Lines));
}
