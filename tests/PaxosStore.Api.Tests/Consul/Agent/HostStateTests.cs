using PaxosStore.Api.Consul.Agent;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Tests.Consul.Agent;

/// <summary>The timers that an agent runs for its checks.</summary>
public sealed class HostStateTests
{
    private static readonly ProbeResult Pass = new(CheckStatus.Passing, "fine");

    private static readonly EntryRegistration Web = new(
        new NodeService { Service = "web" }.ToRecord("app"),
        [new("app", "beat", "", "web", Kind: CheckKind.Ttl, Ttl: Seconds(10), DeregisterAfter: Seconds(60))],
        ReplacesChecks: false
    );

    [Fact]
    public void A_ttl_runs_from_the_last_update_and_the_deregistration_from_the_failure()
    {
        var state = HostState.Create("", [], []).Register(Web, Registrant.Anybody, Seconds(0));
        state = state.WithResult("BEAT", Pass, Seconds(1)).WithResult("beat", Pass, Seconds(5));
        Assert.Same(state, state.Expire(Seconds(14)));

        state = state.Expire(Seconds(15));
        Assert.Equal("TTL expired (last output before timeout follows): fine", state.FindCheck("beat")!.Record.Output);

        // Neither a repeated registration nor a repeated failure keeps a dead service.
        state = state.Register(Web, Registrant.Anybody, Seconds(30));
        state = state.WithResult("beat", new ProbeResult(CheckStatus.Critical, ""), Seconds(40));
        Assert.Single(state.Expire(Seconds(74)).Services);
        Assert.Empty(state.Expire(Seconds(75)).Services);
        Assert.Empty(state.Expire(Seconds(75)).Checks);
    }

    [Fact]
    public void A_ttl_that_ended_while_the_agent_was_down_stays_critical_until_an_update()
    {
        var saved = HostState
            .Create("", [], [])
            .Register(Web, Registrant.Anybody, Seconds(0))
            .WithResult("beat", Pass, Seconds(0));
        var expired = Web.Checks[0] with { Output = CatalogCheck.DescribeExpiry("fine") };
        var entries = new NodeEntries("", "", new([], []), [Web.Service!], [new(expired, Revision: 1)]);

        Assert.Equal(CheckStatus.Critical, LearnStatus(saved));
        Assert.Equal(CheckStatus.Passing, LearnStatus(saved.WithResult("beat", Pass, Seconds(1))));

        CheckStatus LearnStatus(HostState state) =>
            state.Learn(entries, state, Seconds(2)).FindCheck("beat")!.Record.Status;
    }

    [Fact]
    public void A_result_that_does_not_fit_into_a_sync_holds_back_no_other()
    {
        CatalogCheck[] checks = [Web.Checks[0] with { Id = new string('a', 510_000) }, Web.Checks[0]];
        var entries = new NodeEntries("", "", new([], []), [Web.Service!], [new(checks[0], 1), new(checks[1], 1)]);
        var state = checks.Aggregate(HostState.Adopt(entries, Seconds(0)), (next, check) =>
            next.WithResult(check.Id, Pass, Seconds(1))
        );

        Assert.Equal("beat", Assert.Single(FindResults(state, entries)).Id);
    }

    [Fact]
    public void An_agent_compares_a_long_output_by_its_digest()
    {
        var page = new ProbeResult(CheckStatus.Passing, new string('<', 4_000));
        var state = HostState.Create("", [], []).Register(Web, Registrant.Anybody, Seconds(0));
        var stored = new StoredCheck(Web.Checks[0] with { Status = page.Status, Output = page.Output }, Revision: 1);
        var entries = new NodeEntries("", "", new([], []), [Web.Service!], [stored.WithShortOutput()]);

        Assert.InRange(entries.Checks[0].Record.Output.Length, 1, 44);
        Assert.Empty(FindResults(state.WithResult("beat", page, Seconds(1)), entries));
        Assert.Single(
            FindResults(state.WithResult("beat", page with { Output = page.Output + "!" }, Seconds(1)), entries)
        );
    }

    [Fact]
    public void A_check_whose_stored_definition_is_outdated_still_reports_its_failure()
    {
        var state = HostState.Create("", [], []).Register(Web, Registrant.Anybody, Seconds(0));
        var outdated = Web.Checks[0] with { Status = CheckStatus.Passing, Ttl = Seconds(99) };
        var entries = new NodeEntries("", "", new([], []), [Web.Service!], [new(outdated, Revision: 1)]);

        Assert.Equal(CheckStatus.Critical, Assert.Single(FindResults(state, entries)).Status);
    }

    private static IEnumerable<CheckState> FindResults(HostState state, NodeEntries entries) =>
        new CatalogDifference("app", state, entries).FindResults(includesOutputs: true);

    private static TimeSpan Seconds(int seconds) => TimeSpan.FromSeconds(seconds);
}
