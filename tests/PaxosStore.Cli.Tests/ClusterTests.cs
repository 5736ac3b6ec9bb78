using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests the commands that need a running cluster.</summary>
public sealed class ClusterTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task Status_includes_unreachable_endpoints()
    {
        var lines = (await Run.Async(_api, "status")).AssertSuccess().Lines;
        var version = (await Run.Async("--version", "-w", "json")).Json.GetProperty("version").GetString()!.Split('+')[
            0
        ];
        Assert.Equal($"127.0.0.1:{_api.Port} one {version} leader one 7 1 1 1 1 KiB - -", lines[1]);

        var down = FreePorts.One();
        var run = await Run.Async("status", "--endpoints", $"127.0.0.1:{down},127.0.0.1:{_api.Port}");
        Assert.Equal(Ctl.Failure, run.Code);
        Assert.StartsWith($"127.0.0.1:{down} - - unreachable", run.Lines[1], StringComparison.Ordinal);
        Assert.Contains("leader", run.Lines[2], StringComparison.Ordinal);

        await AlarmAsync();
        run = await Run.Async(_api, "status", "-w", "json");
        Assert.Equal(Ctl.Failure, run.Code);
        var row = Assert.Single(JsonDocument.Parse(run.Output).RootElement.EnumerateArray());
        Assert.Equal(("22", 1L), (row.GetProperty("id").GetString(), row.GetProperty("revision").GetInt64()));
        Assert.Equal("alarm NOSPACE: the store refuses new data", row.GetProperty("errors")[0].GetString());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Unreachable_and_non_voting_endpoints_are_skipped()
    {
        await using var nonVoting = await ApiHost.StartAsync();
        nonVoting.Store.IsNonVoting = true;
        var endpoints = $"127.0.0.1:{FreePorts.One()},http://127.0.0.1:{nonVoting.Port},127.0.0.1:{_api.Port}";
        var environment = new Dictionary<string, string> { ["PAXOSCTL_ENDPOINTS"] = endpoints };
        Assert.Equal(
            "22 one http://127.0.0.1:2380 http://127.0.0.1:2379 yes yes",
            (await Run.WithAsync(environment, null, "member", "list")).AssertSuccess().Lines[1]
        );
        (await Run.Async(nonVoting, "member", "list", "--timeout=5")).AssertFailure(
            Ctl.Failure,
            "this member is non-voting: specify a voting member with --endpoints"
        );
    }

    [Fact]
    public async Task The_error_lists_each_endpoint_when_all_are_unreachable()
    {
        var ports = FreePorts.Take(2);
        var run = await Run.Async("member", "list", "--endpoints", $"127.0.0.1:{ports[0]},127.0.0.1:{ports[1]}");
        run.AssertFailure(
            Ctl.Failure,
            $"can't connect to 127.0.0.1:{ports[0]} (Connection refused), 127.0.0.1:{ports[1]} "
                + "(Connection refused): check that the members are running"
        );
    }

    [Theory]
    [InlineData(false, "It is promoted to a voting member automatically once it has caught up")]
    [InlineData(true, "It stays non-voting until you run: paxosctl member promote 100")]
    public async Task Member_add_says_how_to_start_the_member(bool learner, string then)
    {
        string[] flag = learner ? ["--learner"] : [];
        var output = (await Run.Async(_api, ["member", "add", "http://127.0.0.1:2390", .. flag]))
            .AssertSuccess()
            .Output;
        Assert.StartsWith("added member 100 at http://127.0.0.1:2390", output, StringComparison.Ordinal);
        Assert.Contains("paxosctl init --add", output, StringComparison.Ordinal);
        Assert.Contains(then, output, StringComparison.Ordinal);
        Assert.Equal(
            "100 - http://127.0.0.1:2390 - no no",
            (await Run.Async(_api, "member", "list")).AssertSuccess().Lines[2]
        );
    }

    [Fact]
    public async Task A_replica_is_listed_as_one_and_cannot_be_promoted()
    {
        string[] add = ["member", "add", "http://127.0.0.1:2390", "--replica"];
        (await Run.Async(_api, [.. add, "--learner"])).AssertFailure(Ctl.Failure, "use --learner or --replica");
        var output = (await Run.Async(_api, add)).AssertSuccess().Output;
        Assert.Contains("it is a read replica", output, StringComparison.Ordinal);
        Assert.Equal(
            "100 - http://127.0.0.1:2390 - replica no",
            (await Run.Async(_api, "member", "list")).AssertSuccess().Lines[2]
        );

        (await Run.Async(_api, "member", "add", "http://127.0.0.1:2391", "--standby")).AssertSuccess();
        Assert.Contains("101 - http://127.0.0.1:2391 - standby no", (await Run.Async(_api, "member", "list")).Lines);
    }

    [Theory]
    [InlineData(KvErrorCode.VotersNotCaughtUp, "have caught up, try again when they have: 'paxosctl doctor'")]
    [InlineData(KvErrorCode.LeaderTargetNotReady, "try again when it has caught up: 'paxosctl doctor'")]
    [InlineData(KvErrorCode.ChangeNotDone, "keep all members running: 'paxosctl doctor'")]
    public async Task A_change_that_waits_for_lagging_voters_says_so(KvErrorCode error, string advice)
    {
        _api.Store.Fault = new KvException(error);

        (await Run.Async(_api, "member", "add", "http://127.0.0.1:2390")).AssertFailure(Ctl.Failure, advice);
    }

    [Fact]
    public async Task Member_commands_succeed_or_suggest_the_next_step()
    {
        (await Run.Async(_api, "member", "add", "http://127.0.0.1:2390")).AssertSuccess();
        (await Run.Async(_api, "member", "update", "0x100", "http://127.0.0.1:2391/")).AssertSuccess();
        Assert.Equal("http://127.0.0.1:2391", _api.Store.Members[1].PeerUrls[0]);
        (await Run.Async(_api, "member", "promote", "100")).AssertFailure(
            Ctl.Failure,
            "which is in sync with leader: make sure that the member is running, and wait until"
        );
        (await Run.Async(_api, "member", "add", "http://127.0.0.1:2392")).AssertFailure(
            Ctl.Failure,
            "too many learner members in cluster: promote or remove an existing non-voting member"
        );
        (await Run.Async(_api, "member", "remove", "one")).AssertFailure(
            Ctl.Failure,
            "not enough started members: start the members that are down"
        );
        (await Run.Async(_api, "member", "remove", "5")).AssertFailure(
            Ctl.Failure,
            "member not found: 'paxosctl member list' shows the members"
        );
        (await Run.Async(_api, "member", "remove", "two")).AssertFailure(
            Ctl.Failure,
            "no member is named two; the members are one, 100"
        );
        _api.Store.Members = [.. _api.Store.Members.Select(m => m with { Name = "started" })];
        (await Run.Async(_api, "member", "promote", "100")).AssertSuccess();
        (await Run.Async(_api, "member", "remove", "started")).AssertFailure(Ctl.Failure, "several members are named");
        (await Run.Async(_api, "member", "remove", "100")).AssertSuccess();
        Assert.Single(_api.Store.Members);
    }

    [Fact]
    public async Task Move_leader_sends_the_request_to_the_current_leader()
    {
        await using var leader = await ApiHost.StartAsync();
        leader.Store.Members =
        [
            .. leader.Store.Members,
            new MemberInfo(0x44, "four", ["http://127.0.0.1:1"], [], false),
        ];
        _api.Store.LeaderId = 0x33;
        _api.Store.Members =
        [
            .. _api.Store.Members,
            new MemberInfo(0x33, "lead", ["http://127.0.0.1:2"], [leader.Endpoint], false),
        ];
        Assert.Equal(
            "leadership moved from lead to 44\n",
            (await Run.Async(_api, "move-leader", "44")).AssertSuccess().Output
        );
        Assert.Equal(0x44ul, leader.Store.LeaderId);
        Assert.Equal(
            "lead is already the leader\n",
            (await Run.Async(_api, "move-leader", "lead")).AssertSuccess().Output
        );
        (await Run.Async(leader, "move-leader", "55")).AssertFailure(Ctl.Failure, "has not published a client URL");
        leader.Store.LeaderId = InMemoryKvStore.Self;
        (await Run.Async(leader, "move-leader", "55")).AssertFailure(
            Ctl.Failure,
            "bad leader transferee: only a voting member can become the leader"
        );
    }

    [Fact]
    public async Task Alarms_are_shown_and_disarmed()
    {
        Assert.Equal("no active alarms\n", (await Run.Async(_api, "alarm", "list")).AssertSuccess().Output);
        await AlarmAsync();
        Assert.Equal(["member alarm", "one NOSPACE"], (await Run.Async(_api, "alarm", "list")).AssertSuccess().Lines);
        Assert.Equal("disarmed NOSPACE of one\n", (await Run.Async(_api, "alarm", "disarm")).AssertSuccess().Output);
        Assert.Empty(_api.Store.View.Alarms);
        Assert.Equal("[]\n", (await Run.Async(_api, "alarm", "list", "-w", "json")).AssertSuccess().Output);
    }

    [Fact]
    public async Task Compact_reaches_the_store()
    {
        await PutAsync(_api, "a");
        (await Run.Async(_api, "compact", "2")).AssertSuccess();
        Assert.Equal(2, _api.Store.View.CompactRevision);
        (await Run.Async(_api, "compact", "2")).AssertFailure(
            Ctl.Failure,
            "has been compacted: 'paxosctl status' shows the current revision"
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_request_without_a_response_times_out()
    {
        _api.Store.Stall = new TaskCompletionSource();
        (await Run.Async(_api, "compact", "1", "--timeout", "1")).AssertFailure(Ctl.Failure, "may have been applied");
        _api.Store.Stall.SetResult();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_is_down_does_not_hide_the_error_of_one_that_runs()
    {
        _api.Store.Stall = new TaskCompletionSource();
        var endpoints = $"--endpoints=127.0.0.1:{_api.Port},127.0.0.1:{FreePorts.One()}";
        (await Run.Async("put", "k", "v", endpoints, "--timeout=3")).AssertFailure(Ctl.Failure, "no reply in time");
        _api.Store.Stall.SetResult();
    }

    [Fact]
    public async Task A_table_is_wrapped_only_on_a_terminal()
    {
        var name = new string('n', 100);
        _api.Store.Members = [_api.Store.Members[0] with { Name = name }];
        var piped = (await Run.Async(_api, "member", "list")).AssertSuccess();
        Assert.Equal($"22 {name} http://127.0.0.1:2380 http://127.0.0.1:2379 yes yes", piped.Lines[1]);
        Assert.DoesNotContain('\e', piped.Output);

        _api.Store.Members = [_api.Store.Members[0] with { Name = "[red]\e]0;" }];
        var shown = (await Run.OnTerminalAsync(_api, "status")).AssertSuccess();
        Assert.Contains(@"[red]\x1b]0;", shown.Output, StringComparison.Ordinal);
        Assert.InRange(shown.Output.Split('\n')[1].Length, 1, 80);
    }

    [Theory]
    [InlineData("put a b")]
    [InlineData("get a")]
    [InlineData("get a --prefix")]
    [InlineData("get a --count-only")]
    [InlineData("watch a --rev 2 --count 1")]
    [InlineData("history a")]
    [InlineData("del a")]
    [InlineData("member list")]
    [InlineData("member add http://127.0.0.1:1")]
    [InlineData("member update one http://127.0.0.1:1")]
    [InlineData("move-leader one")]
    [InlineData("user add ann --no-password")]
    [InlineData("user list")]
    [InlineData("role add app")]
    [InlineData("role list")]
    [InlineData("auth status")]
    [InlineData("alarm disarm")]
    [InlineData("compact 2")]
    public async Task A_command_prints_one_json_value(string command)
    {
        await PutAsync(_api, "a");
        var run = (await Run.Async(_api, [.. command.Split(' '), "-w", "json"])).AssertSuccess();
        Assert.True(run.Json.ValueKind is JsonValueKind.Object or JsonValueKind.Array);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Doctor_reports_cleartext_and_passes_no_check_that_it_could_not_make()
    {
        _api.Store.Members =
        [
            new MemberInfo(InMemoryKvStore.Self, "one", ["http://10.0.0.1:2380"], [_api.Endpoint], false),
        ];
        var run = await Run.Async(_api, "doctor");
        Assert.Equal(Ctl.Failure, run.Code);
        Assert.Contains("PROBLEM access the peer port accepts any unencrypted connection at one", run.Lines);
        Assert.Contains("PROBLEM backup no member has a backup schedule", run.Lines);

        // The host has no journal, so it reports no flushes.
        run = await Run.Async(_api, "doctor", "--skip", "access", "backup");
        Assert.Equal(Ctl.Inconclusive, run.Code);
        Assert.Contains("unknown flush not checked on one: no data", run.Lines);

        var endpoints = $"{Run.GetEndpoints(_api)},127.0.0.1:{FreePorts.One()}";
        run = await Run.Async("doctor", endpoints, "--skip", "access", "backup");
        Assert.Contains("is the client URL of no member", run.Output, StringComparison.Ordinal);

        run = await Run.Async("doctor", $"--endpoints=127.0.0.1:{FreePorts.One()}");
        Assert.Equal(Ctl.Failure, run.Code);
        Assert.StartsWith("PROBLEM quorum no member answers: can't connect", run.Lines[0], StringComparison.Ordinal);
        Assert.DoesNotContain(run.Lines, line => line.StartsWith("ok", StringComparison.Ordinal));
    }

    private async Task AlarmAsync() =>
        await _api.Client.Maintenance.AlarmAsync(
            new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Activate,
                Alarm = AlarmType.Nospace,
                MemberID = InMemoryKvStore.Self,
            }
        );

    private static async Task PutAsync(ApiHost api, string key) =>
        await api.Client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(key) });
}
