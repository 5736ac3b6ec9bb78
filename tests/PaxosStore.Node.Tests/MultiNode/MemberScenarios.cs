using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Members join and leave while clients write.</summary>
[Trait("Suite", "Long")]
public sealed class MemberScenarios
{
    // A snapshot every few dozen slots, so that the log is truncated often.
    private const string FrequentSnapshots = "snapshot-count = 40";

    private static readonly string[] Three = ["a", "b", "c"];

    /// <summary>Operators change the state to 'existing' once their cluster has formed, as with etcd.</summary>
    [Fact]
    public async Task The_initial_cluster_state_applies_only_to_the_first_start()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        await fleet.PutAsync("a", "k", "v");
        await fleet.StopAsync("a");
        fleet.Start("a", ["a"], existing: true);
        await fleet.ReadyAsync("a");
        Assert.Equal("v", fleet.Local("a", "k"));

        var refusal = Assert.Throws<NodeStartupException>(() => fleet.Start("b", ["b"], existing: true));
        Assert.Contains("knows no other member", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_follower_whose_snapshot_covers_the_whole_log_serves_in_an_idle_cluster()
    {
        string[] names = ["a", "b", "c"];
        await using var fleet = await InProcessCluster.FormAsync("snapshot-count = 1", names);
        var leader = await fleet.LeaderAsync();
        var follower = names.First(name => name != leader);
        do
        {
            await fleet.PutAsync(follower, "k", new string('v', 10_000));
            await Task.Delay(200, fleet.End);
        } while (
            !File.Exists(
                Path.Combine(
                    fleet.DirectoryOf(follower),
                    "snapshots",
                    $"{fleet[follower].Store.View.AppliedSlot}.snapshot"
                )
            )
        );

        await fleet.StopAsync(follower);
        fleet.Start(follower, names);
        await fleet.ReadyAsync(follower);
    }

    [Fact]
    public async Task One_node_grows_to_three_and_shrinks_to_one_while_a_client_writes()
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        using var cancellation = new CancellationTokenSource();
        var writing = WriteAsync(fleet, "a", cancellation.Token);
        await fleet.JoinAsync("b", "a");
        await fleet.ReadyAsync("b");
        await WaitForVotersAsync(fleet, "a", 2);
        await WaitForWritesAsync(30);
        await fleet.JoinAsync("c", "b");
        await fleet.ReadyAsync("c");
        await WaitForVotersAsync(fleet, "a", 3);
        await WaitForWritesAsync(60);
        Assert.Equal(Three, fleet["a"].Store.Status.Members.Select(m => m.Name).Order());

        foreach (var name in (string[])["b", "c"])
        {
            await fleet["a"].Admin.RemoveMemberAsync(Id(fleet, name), fleet.End);
            Assert.Contains("was removed from the cluster", await fleet.FailureAsync(name), StringComparison.Ordinal);
            await fleet.StopAsync(name);
        }

        await WaitForVotersAsync(fleet, "a", 1);
        await WaitForWritesAsync(101);
        await cancellation.CancelAsync();
        var written = await writing;
        Assert.True(written > 100, $"only {written} writes");
        var view = await fleet["a"].Store.ReadAsync(ReadConsistency.Linearizable, fleet.End);
        for (var i = 0; i < written; i++)
        {
            Assert.Equal($"{i}", Commands.Text(view.Range(Commands.Range($"w{i}"))));
        }

        Task WaitForWritesAsync(int writes) =>
            fleet.EventuallyAsync($"{writes} writes", () => fleet.Local("a", $"w{writes}") == $"{writes}");
    }

    /// <summary>The new member votes for a slot that is billions beyond the end of its log.</summary>
    [Fact]
    public async Task A_new_member_of_an_old_cluster_catches_up_from_a_snapshot_while_the_leader_moves()
    {
        string[] founders = ["a", "b"];
        await using var fleet = new InProcessCluster(FrequentSnapshots);
        OldBackup.RestoreInto(founders.Select(fleet.DirectoryOf));
        Array.ForEach(founders, name => fleet.Start(name, founders));
        await Task.WhenAll(founders.Select(fleet.ReadyAsync));
        var count = await fleet.FillUntilTruncatedAsync("a");
        var leader = await fleet.LeaderAsync();

        await fleet.JoinAsync("c", "a");
        await fleet.LogsAsync("c", "this is the new member");
        await fleet[leader].HandOverAsync();

        await fleet.VotesAsync("c", voters: 3);
        Assert.Contains(fleet.LogOf("c"), l => l.StartsWith("caught up from a snapshot", StringComparison.Ordinal));
        await fleet.PutAsync("c", "last", "1");
        await fleet.EqualDigestsAsync();
        Assert.True(fleet["c"].Store.View.AppliedSlot > OldBackup.Age);
        for (var i = 0; i < count; i++)
        {
            Assert.Equal($"{i}", fleet.Local("c", $"k{i}"));
        }
    }

    [Fact]
    public async Task A_voter_forms_a_quorum_with_a_member_that_it_has_never_heard_of()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.StopAsync("c");
        await fleet.JoinAsync("d", "b");
        await fleet.VotesAsync("d", voters: 4);
        await fleet["b"].Admin.RemoveMemberAsync(Id(fleet, "a"), fleet.End);
        await fleet.PutAsync("d", "k", "v");
        await fleet.StopAsync("a");
        await fleet.StopAsync("b");

        fleet.Start("c", Three);

        await fleet.PutAsync("c", "after", "1");
        Assert.Equal("v", fleet.Local("c", "k"));
    }

    [Fact]
    public async Task Auth_off_needs_a_majority_and_does_not_outlive_a_restart()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        KvCommand[] commands =
        [
            new UserAddCommand("root", default),
            new RoleAddCommand("root"),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(Enable: true),
        ];
        foreach (var command in commands)
        {
            await fleet["a"].Store.ExecuteAsync(command, fleet.End);
        }

        await RestartAsync("a", asks: true);
        await fleet.LogsAsync("a", "run it on 1 more of the voters b, c");
        await RestartAsync("a", asks: false);
        await RestartAsync("b", asks: true);
        Assert.True(fleet["b"].Store.View.Auth.Enabled);

        await RestartAsync("c", asks: true);

        await fleet.EventuallyAsync("authentication is off", () => !fleet["a"].Store.View.Auth.Enabled);

        async Task RestartAsync(string name, bool asks)
        {
            await fleet.StopAsync(name);
            if (asks)
            {
                await File.WriteAllTextAsync(Path.Combine(fleet.DirectoryOf(name), "auth-off.json"), "{}", fleet.End);
            }

            fleet.Start(name, Three);
            await fleet.ReadyAsync(name);
        }
    }

    [Fact]
    public async Task A_restart_after_snapshots_and_log_truncation_restores_the_same_state()
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, Three);
        for (var round = 0; round < 3; round++)
        {
            await fleet.FillAsync("a", $"r{round}-", 80);
            await fleet.StopAsync("c");
            await fleet.FillAsync("a", $"s{round}-", 5);
            fleet.Start("c", Three);
            await fleet.ReadyAsync("c");
        }

        Assert.True(fleet.IsTruncated("c"));
        Assert.Contains(fleet.LogOf("c"), l => l.StartsWith("snapshot loaded", StringComparison.Ordinal));
        await fleet.EqualDigestsAsync();
    }

    [Fact]
    public async Task A_removed_leader_transfers_leadership_and_stops()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        var leader = await fleet.LeaderAsync();
        var other = Others(leader)[0];
        await fleet[other].Admin.RemoveMemberAsync(Id(fleet, leader), fleet.End);
        Assert.Contains("was removed from the cluster", await fleet.FailureAsync(leader), StringComparison.Ordinal);
        await fleet.StopAsync(leader);
        Assert.NotEqual(leader, await fleet.LeaderAsync());
        await WaitForVotersAsync(fleet, other, 2);
        await fleet.PutAsync(other, "after", "1");

        // After a restart, the node learns of its removal from its data directory or from the other members.
        fleet.Start(leader, Three);
        Assert.Contains("was removed from the cluster", await fleet.FailureAsync(leader), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Leadership_moves_only_to_the_requested_member()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        var leader = await fleet.LeaderAsync();
        var others = Others(leader);
        Assert.Equal(
            KvErrorCode.NotLeader,
            await CodeAsync(() => fleet[others[0]].Admin.MoveLeaderAsync(Id(fleet, others[0]), fleet.End))
        );
        Assert.Equal(
            KvErrorCode.BadLeaderTarget,
            await CodeAsync(() => fleet[leader].Admin.MoveLeaderAsync(99, fleet.End))
        );
        await fleet[leader].Admin.MoveLeaderAsync(Id(fleet, others[1]), fleet.End);
        Assert.Equal(others[1], await fleet.LeaderAsync());
    }

    [Fact]
    public async Task A_graceful_shutdown_causes_at_most_one_write_retry()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        var leader = await fleet.LeaderAsync();
        var other = Others(leader)[0];
        var handedOver = false;
        var writing = Task.Run(async () =>
        {
            var retries = 0;
            for (var i = 0; !Volatile.Read(ref handedOver) || i < 20; i++)
            {
                retries += await fleet.PutAsync(other, $"h{i}", $"{i}");
            }

            return retries;
        });
        var earlierLines = fleet.LogOf(leader).Count;
        await fleet[leader].HandOverAsync();
        Assert.DoesNotContain("no leader", fleet.LogOf(leader).Skip(earlierLines));
        Assert.NotEqual(Id(fleet, leader), fleet[leader].Store.Status.LeaderId);
        Volatile.Write(ref handedOver, true);
        Assert.InRange(await writing, 0, 1);
    }

    /// <summary>
    /// No remaining founding member knows this member. Two founding members with empty data directories could otherwise
    /// form a second cluster.
    /// </summary>
    [Fact]
    public async Task Newer_members_replace_a_founding_member_that_lost_its_directory()
    {
        string[] founders = ["a", "b"];
        await using var fleet = await InProcessCluster.FormAsync("", founders);
        foreach (var name in (string[])["c", "d"])
        {
            await fleet.JoinAsync(name, "b");
            await fleet.ReadyAsync(name);
            await WaitForVotersAsync(fleet, "b", name == "c" ? 3 : 4);
        }

        await fleet["b"].Admin.RemoveMemberAsync(Id(fleet, "a"), fleet.End);
        Assert.Contains("was removed", await fleet.FailureAsync("a"), StringComparison.Ordinal);
        await fleet.StopAsync("a");
        await fleet.StopAsync("b");
        fleet.Wipe("b");
        fleet.Start("b", founders);
        await fleet.PutAsync("c", "after", "1");
        await fleet.ReadyAsync("b");
        await fleet.EventuallyAsync("b has the write", () => fleet.Local("b", "after") == "1");
    }

    [Fact]
    public async Task A_non_voting_member_votes_only_after_promotion()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        var id = await fleet.JoinAsync("o", "a", nonVoting: true);
        await fleet.ReadyAsync("o");
        await fleet.FillAsync("o", "k", 100);
        Assert.True(fleet["o"].Store.Status.IsNonVoting);
        await WaitForVotersAsync(fleet, "a", 1);
        Assert.Equal(
            KvErrorCode.TooManyNonVoting,
            await CodeAsync(async () => await fleet["a"].Admin.AddMemberAsync("http://127.0.0.1:1", true, fleet.End))
        );
        Assert.Equal(
            KvErrorCode.PeerUrlExists,
            await CodeAsync(async () => await fleet["a"].Admin.AddMemberAsync(fleet.PeerUrl("a"), false, fleet.End))
        );
        Assert.Equal(
            KvErrorCode.MemberNotFound,
            await CodeAsync(() => fleet["a"].Admin.PromoteMemberAsync(99, fleet.End))
        );

        await fleet["o"].Admin.PromoteMemberAsync(id, fleet.End);
        await WaitForVotersAsync(fleet, "a", 2);
        Assert.Equal(
            KvErrorCode.MemberAlreadyVoting,
            await CodeAsync(() => fleet["a"].Admin.PromoteMemberAsync(id, fleet.End))
        );
        await fleet.EventuallyAsync("the member is a voter", () => !fleet["o"].Store.Status.IsNonVoting);
        await fleet.PutAsync("o", "after", "1");
    }

    [Fact]
    public async Task A_non_voting_member_that_never_started_cannot_be_promoted()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        var id = (await fleet["a"].Admin.AddMemberAsync(fleet.PeerUrl("o"), true, fleet.End)).Id;
        Assert.Equal(
            KvErrorCode.NonVotingNotReady,
            await CodeAsync(() => fleet["a"].Admin.PromoteMemberAsync(id, fleet.End))
        );
        await fleet.PutAsync("a", "key", "1");
    }

    [Fact]
    public async Task Two_concurrent_membership_changes_both_succeed()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        var added = fleet["a"].Admin.AddMemberAsync(fleet.PeerUrl("d"), true, fleet.End).AsTask();
        var removed = fleet["b"].Admin.RemoveMemberAsync(Id(fleet, "c"), fleet.End).AsTask();
        await Task.WhenAll(added, removed);
        await fleet.EventuallyAsync("both changes are applied", () =>
            fleet["a"]
                .Store.Status.Members.Select(m => m.Id)
                .Order()
                .SequenceEqual(((ulong[])[Id(fleet, "a"), Id(fleet, "b"), added.Result.Id]).Order())
        );
        Assert.Contains("was removed", await fleet.FailureAsync("c"), StringComparison.Ordinal);
    }

    /// <summary>None of the new members runs yet. The permanent non-voting member counts towards the limit.</summary>
    [Fact]
    public async Task Concurrent_member_additions_through_different_nodes_all_succeed()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        var adding = Enumerable
            .Range(0, 6)
            .Select(i =>
                fleet[Three[i % 3]]
                    .Admin.AddMemberAsync($"http://127.0.0.1:{i + 1}", nonVoting: i == 0, fleet.End)
                    .AsTask()
            )
            .ToArray();
        var added = await Task.WhenAll(adding);
        await fleet.EventuallyAsync("each member is listed once", () =>
            fleet["a"]
                .Store.Status.Members.Where(m => m.Name.Length == 0)
                .Select(m => m.Id)
                .Order()
                .SequenceEqual(added.Select(m => m.Id).Order())
        );
    }

    [Fact]
    public async Task A_promotion_succeeds_during_a_concurrent_member_addition()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        var id = await fleet.JoinAsync("o", "a", nonVoting: true);
        await fleet.ReadyAsync("o");
        var promoting = fleet["o"].Admin.PromoteMemberAsync(id, fleet.End).AsTask();
        var adding = fleet["a"].Admin.AddMemberAsync("http://127.0.0.1:1", nonVoting: false, fleet.End).AsTask();
        await Task.WhenAll(promoting, adding);
        await WaitForVotersAsync(fleet, "a", 2);
        Assert.Equal(3, fleet["a"].Store.Status.Members.Count);
    }

    [Fact]
    public async Task A_member_keeps_its_data_after_an_address_change()
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, Three);
        await fleet.FillUntilTruncatedAsync("a");
        var id = Id(fleet, "c");
        await fleet.StopAsync("c");
        await fleet["a"].Admin.UpdateMemberAsync(id, fleet.Move("c"), fleet.End);
        await fleet.FillAsync("a", "m", 10);
        fleet.Start("c", Three, existing: true);
        await fleet.ReadyAsync("c");
        Assert.Equal(id, Id(fleet, "c"));
        Assert.Contains(fleet.LogOf("c"), l => l.StartsWith("snapshot loaded", StringComparison.Ordinal));
        await fleet.EqualDigestsAsync();
        Assert.Equal(fleet.PeerUrl("c"), fleet["a"].Store.Status.Members.Single(m => m.Id == id).PeerUrls[0]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_single_node_keeps_its_data_after_an_address_change(bool truncateLog)
    {
        await using var fleet = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        await fleet.PutAsync("a", "k0", "0");
        if (truncateLog)
        {
            await fleet.FillUntilTruncatedAsync("a");
        }

        await fleet["a"].Admin.UpdateMemberAsync(Id(fleet, "a"), fleet.Move("a"), fleet.End);
        await fleet.StopAsync("a");
        fleet.Start("a", ["a"]);
        await fleet.ReadyAsync("a");
        Assert.Equal("0", fleet.Local("a", "k0"));
    }

    private static ulong Id(InProcessCluster fleet, string name) => fleet[name].Store.Status.MemberId;

    private static string[] Others(string name) => [.. Three.Where(n => n != name)];

    private static Task WaitForVotersAsync(InProcessCluster fleet, string name, int count) =>
        fleet.EventuallyAsync($"{count} voters", () =>
            fleet[name].Store.Status.Members.Count(m => !m.IsNonVoting) == count
        );

    private static async Task<KvErrorCode> CodeAsync(Func<ValueTask> action) =>
        (await Assert.ThrowsAsync<KvException>(async () => await action())).Code;

    private static async Task<int> WriteAsync(InProcessCluster fleet, string name, CancellationToken cancellation)
    {
        for (var i = 0; ; i++)
        {
            if (cancellation.IsCancellationRequested)
            {
                return i;
            }

            await fleet.PutAsync(name, $"w{i}", $"{i}");
        }
    }
}
