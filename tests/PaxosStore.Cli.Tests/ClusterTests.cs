using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Kv;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests the commands that need a running cluster.</summary>
public sealed class ClusterTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task Status_shows_every_endpoint_also_one_that_is_down()
    {
        var lines = (await Run.Async(_api, "status")).Done().Lines;
        Assert.Equal($"127.0.0.1:{_api.Port} 22 3.5.21 leader 22 7 1 1 1 4096 4096 -1 -", lines[1]);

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
        Assert.Equal("memberID:34 alarm:NOSPACE", row.GetProperty("errors").GetString());
    }

    [Fact]
    public async Task An_endpoint_that_is_down_or_has_no_vote_is_passed_over()
    {
        await using var nonVoting = await ApiHost.StartAsync();
        nonVoting.Store.IsNonVoting = true;
        var endpoints = $"127.0.0.1:{FreePorts.One()},http://127.0.0.1:{nonVoting.Port},127.0.0.1:{_api.Port}";
        var environment = new Dictionary<string, string> { ["PAXOSCTL_ENDPOINTS"] = endpoints };
        Assert.Equal(
            "22 one http://127.0.0.1:2380 http://127.0.0.1:2379 yes yes",
            (await Run.WithAsync(environment, null, "member", "list")).Done().Lines[1]
        );
        (await Run.Async(nonVoting, "member", "list")).Failed(
            Ctl.Failure,
            "this member is non-voting: specify a voting member with --endpoints"
        );
    }

    [Fact]
    public async Task When_nobody_answers_each_reason_is_told()
    {
        var ports = FreePorts.Take(2);
        var run = await Run.Async("member", "list", "--endpoints", $"127.0.0.1:{ports[0]},127.0.0.1:{ports[1]}");
        run.Failed(
            Ctl.Failure,
            $"no member is reachable (127.0.0.1:{ports[0]}: Connection refused; 127.0.0.1:{ports[1]}: "
                + "Connection refused): check that the members are running."
        );
    }

    [Theory]
    [InlineData(false, "It is promoted to a voting member automatically once it has caught up")]
    [InlineData(true, "It stays non-voting until you run: paxosctl member promote 100")]
    public async Task A_member_is_added_with_the_command_that_starts_it(bool learner, string then)
    {
        string[] flag = learner ? ["--learner"] : [];
        var output = (await Run.Async(_api, ["member", "add", "http://127.0.0.1:2390", .. flag])).Done().Output;
        Assert.StartsWith("added member 100 at http://127.0.0.1:2390", output, StringComparison.Ordinal);
        Assert.Contains("--initial-cluster-state existing", output, StringComparison.Ordinal);
        Assert.Contains(
            "--initial-cluster one=http://127.0.0.1:2380,<NAME>=http://127.0.0.1:2390",
            output,
            StringComparison.Ordinal
        );
        Assert.Contains(then, output, StringComparison.Ordinal);
        Assert.Equal("100 - http://127.0.0.1:2390 - no no", (await Run.Async(_api, "member", "list")).Done().Lines[2]);
    }

    [Fact]
    public async Task A_member_changes_and_goes_and_refusals_name_the_next_step()
    {
        (await Run.Async(_api, "member", "add", "http://127.0.0.1:2390")).Done();
        (await Run.Async(_api, "member", "update", "0x100", "http://127.0.0.1:2391/")).Done();
        Assert.Equal("http://127.0.0.1:2391", _api.Store.Members[1].PeerUrls[0]);
        (await Run.Async(_api, "member", "promote", "100")).Failed(
            Ctl.Failure,
            "which is in sync with leader: make sure that the member is running, and wait until"
        );
        (await Run.Async(_api, "member", "add", "http://127.0.0.1:2392")).Failed(
            Ctl.Failure,
            "too many learner members in cluster: promote or remove an existing non-voting member"
        );
        (await Run.Async(_api, "member", "remove", "22")).Failed(
            Ctl.Failure,
            "not enough started members: start the members that are down"
        );
        (await Run.Async(_api, "member", "remove", "5")).Failed(
            Ctl.Failure,
            "member not found: 'paxosctl member list' shows the member IDs"
        );
        _api.Store.Members = [.. _api.Store.Members.Select(m => m with { Name = "started" })];
        (await Run.Async(_api, "member", "promote", "100")).Done();
        (await Run.Async(_api, "member", "remove", "100")).Done();
        Assert.Single(_api.Store.Members);
    }

    [Fact]
    public async Task The_leader_is_found_to_hand_over()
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
        Assert.Equal("leadership moved from 33 to 44\n", (await Run.Async(_api, "move-leader", "44")).Done().Output);
        Assert.Equal(0x44ul, leader.Store.LeaderId);
        Assert.Equal("33 is already the leader\n", (await Run.Async(_api, "move-leader", "33")).Done().Output);
        (await Run.Async(leader, "move-leader", "55")).Failed(Ctl.Failure, "has not published a client URL");
        leader.Store.LeaderId = InMemoryKvStore.Self;
        (await Run.Async(leader, "move-leader", "55")).Failed(
            Ctl.Failure,
            "bad leader transferee: only a voting member can become the leader"
        );
    }

    [Fact]
    public async Task Alarms_are_shown_and_disarmed()
    {
        Assert.Equal("no active alarms\n", (await Run.Async(_api, "alarm", "list")).Done().Output);
        await AlarmAsync();
        Assert.Equal(["member alarm", "22 NOSPACE"], (await Run.Async(_api, "alarm", "list")).Done().Lines);
        Assert.Equal("disarmed NOSPACE of 22\n", (await Run.Async(_api, "alarm", "disarm")).Done().Output);
        Assert.Empty(_api.Store.View.Alarms);
        Assert.Equal("[]\n", (await Run.Async(_api, "alarm", "list", "-w", "json")).Done().Output);
    }

    [Fact]
    public async Task History_is_compacted_and_free_space_given_back()
    {
        await PutAsync(_api, "a");
        (await Run.Async(_api, "compact", "2")).Done();
        Assert.Equal(2, _api.Store.View.CompactRevision);
        (await Run.Async(_api, "compact", "2")).Failed(
            Ctl.Failure,
            "has been compacted: 'paxosctl status' shows the current revision"
        );
        var down = FreePorts.One();
        var run = await Run.Async("defrag", "--endpoints", $"127.0.0.1:{down},127.0.0.1:{_api.Port}");
        run.Failed(Ctl.Failure, $"error: 127.0.0.1:{down}:");
        Assert.Equal($"127.0.0.1:{_api.Port}: done\n", run.Output);
        Assert.Equal(1, _api.Store.Defragmentations);
    }

    [Fact]
    public async Task Members_that_differ_are_told_apart_from_members_that_are_behind()
    {
        await using var other = await ApiHost.StartAsync();
        var endpoints = $"--endpoints=127.0.0.1:{_api.Port},127.0.0.1:{other.Port}";
        await PutAsync(_api, "a");
        await PutAsync(_api, "b");
        await PutAsync(other, "a");
        (await Run.Async("hashkv", endpoints, "--rev", "1")).Done();
        (await Run.Async("hashkv", endpoints, "--rev", "3")).Failed(Ctl.Failure, "");
        await PutAsync(other, "c");
        (await Run.Async("hashkv", endpoints)).Failed(Ctl.Failure, "members differ at the same revision");
        (await Run.Async(other, "compact", "3")).Done();
        (await Run.Async("hashkv", endpoints)).Failed(Ctl.Failure, "a compaction ran during the check");
    }

    [Fact]
    public async Task An_answer_that_does_not_come_is_not_waited_for_for_ever()
    {
        _api.Store.Stall = new TaskCompletionSource();
        (await Run.Async(_api, "compact", "1", "--timeout", "1")).Failed(Ctl.Failure, "request timed out");
        _api.Store.Stall.SetResult();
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
