using Microsoft.Extensions.Time.Testing;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul.Agent;

public sealed class ScriptCheckTests : AgentTestBase
{
    public ScriptCheckTests() => Skip.IfNot(OperatingSystem.IsLinux(), "the scripts need Linux");

    [SkippableTheory]
    [InlineData("echo fine", CheckStatus.Passing, "fine\n")]
    [InlineData("echo slow >&2; exit 1", CheckStatus.Warning, "slow\n")]
    [InlineData("cat; exit 2", CheckStatus.Critical, "exit status 2")]
    [InlineData("kill -9 $$", CheckStatus.Critical, "exit status 137")]
    [InlineData("seq 100000", CheckStatus.Passing, "Captured 7 of 588895 bytes\n...\n100000\n")]
    public async Task The_exit_code_is_the_status_and_the_end_of_the_output_is_kept(
        string script,
        CheckStatus status,
        string output
    )
    {
        var check = new ScriptCheck(["sh", "-c", script], new CheckDefinition { OutputMaxSize = 7 });

        Assert.Equal(new ProbeResult(status, output), await check.RunAsync(TimeProvider.System, default));
    }

    [SkippableFact]
    public async Task A_timeout_kills_children_and_orphans()
    {
        var time = new FakeTimeProvider();
        var ids = Path.Combine(Files, "ids");
        var script =
            $"(sleep 600 & echo $! > {ids}.new); sleep 600 & echo $! $$ >> {ids}.new; mv {ids}.new {ids}; wait";
        var running = new ScriptCheck(["sh", "-c", script], CheckDefinition.Empty).RunAsync(time, default);
        await Poll.UntilAsync("the script has started its children", () => File.Exists(ids));
        var processes = (await File.ReadAllTextAsync(ids)).Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(3, processes.Count(IsRunning));

        time.Advance(TimeSpan.FromSeconds(30));

        Assert.Equal(new ProbeResult(CheckStatus.Critical, "Timed out (30s) running check"), await running);
        await Poll.UntilAsync("all processes have ended", () => !processes.Any(IsRunning));

        // A process that has ended has no working directory, even before its parent has noticed.
        static bool IsRunning(string id) => Directory.Exists($"/proc/{id}/cwd/.");
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Only_the_files_of_the_agent_can_name_a_program()
    {
        var planted = Path.Combine(Files, "planted");
        WriteFile(
            "db.hcl",
            """
            service {
              name = "db"
              check { ttl = "1h" }
              check { args = ["sh", "-c", "echo $0 | tr a-z A-Z", "primary"], interval = "1s" }
            }
            """
        );
        var agent = await StartAgentAsync(runsScripts: true);

        await agent.FailsAsync(
            $$"""PUT agent/check/register {"Name":"a","Args":["touch","{{planted}}"],"Interval":"1s"}""",
            500,
            "Scripts are disabled"
        );
        await agent.OkAsync("""PUT agent/check/register {"Name":"b","LocalScript":true,"Interval":"1s"}""");
        await Server.OkAsync(
            $$$"""
            PUT catalog/register {"Node":"app","SkipNodeUpdate":true,"Check":{"Name":"c",
            "Definition":{"ScriptArgs":["touch","{{{planted}}}"],"LocalScript":true,"Interval":"1s"} } }
            """
        );

        await UntilAsync(Server, "health/node/app", "PRIMARY");
        await UntilAsync(Server, "health/node/app", "define no script");
        Assert.Equal(["ttl", "script"], (await Server.OkAsync("GET health/checks/db")).Column("Type"));
        Assert.DoesNotContain(new CatalogView(Host.Store.View).Checks, check =>
            check.Record.Definition.Contains("primary", StringComparison.Ordinal)
        );
        Assert.False(File.Exists(planted));

        // A program that takes the ID of a file's check does not get the output of its script.
        await agent.OkAsync("PUT agent/service/deregister/db");
        await agent.OkAsync(
            """PUT agent/check/register {"ID":"service:db:2","Name":"b","LocalScript":true,"Interval":"1s"}"""
        );
        await UntilAsync(agent, "agent/checks?filter=CheckID+matches+db", "define no script");
    }
}
