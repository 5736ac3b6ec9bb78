using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Tests.InProcessClusters;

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
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.PutAsync("a", "k", "v");
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"], existing: true);
        await cluster.ReadyAsync("a");
        Assert.Equal("v", cluster.Local("a", "k"));

        var refusal = Assert.Throws<MemberStartupException>(() => cluster.Start("b", ["b"], existing: true));
        Assert.Contains("knows no other member", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_follower_whose_snapshot_covers_the_whole_log_serves_in_an_idle_cluster()
    {
        string[] names = ["a", "b", "c"];
        await using var cluster = await InProcessCluster.FormAsync("snapshot-count = 1", names);
        var leader = await cluster.LeaderAsync();
        var follower = names.First(name => name != leader);
        do
        {
            await cluster.PutAsync(follower, "k", new string('v', 10_000));
            await Task.Delay(200, cluster.End);
        } while (
            !File.Exists(
                Path.Combine(
                    cluster.DirectoryOf(follower),
                    "snapshots",
                    $"{cluster[follower].Store.View.AppliedSlot}.state"
                )
            )
        );

        await cluster.StopAsync(follower);
        cluster.Start(follower, names);
        await cluster.ReadyAsync(follower);
    }

    /// <summary>The new member votes for a slot that is billions beyond the end of its log.</summary>
    [Fact]
    public async Task A_new_member_of_an_old_cluster_catches_up_from_a_snapshot_while_the_leader_moves()
    {
        string[] initialMembers = ["a", "b"];
        await using var cluster = new InProcessCluster(FrequentSnapshots);
        OldBackup.RestoreInto(initialMembers.Select(cluster.DirectoryOf));
        Array.ForEach(initialMembers, name => cluster.Start(name, initialMembers));
        await Task.WhenAll(initialMembers.Select(cluster.ReadyAsync));
        var count = await cluster.FillUntilTruncatedAsync("a");
        var leader = await cluster.LeaderAsync();

        await cluster.JoinAsync("c", "a");
        await cluster.LogsAsync("c", "this is the new member");
        await cluster[leader].HandOverAsync();

        await cluster.VotesAsync("c", voters: 3);
        Assert.Contains(cluster.LogOf("c"), l => l.StartsWith("caught up from a snapshot", StringComparison.Ordinal));
        await cluster.PutAsync("c", "last", "1");
        await cluster.EqualDigestsAsync();
        Assert.True(cluster["c"].Store.View.AppliedSlot > OldBackup.Age);
        for (var i = 0; i < count; i++)
        {
            Assert.Equal($"{i}", cluster.Local("c", $"k{i}"));
        }
    }

    [Fact]
    public async Task A_voter_forms_a_quorum_with_a_member_that_it_has_never_heard_of()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        await cluster.StopAsync("c");
        await cluster.JoinAsync("d", "b");
        await cluster.VotesAsync("d", voters: 4);
        await cluster["b"].Admin.RemoveMemberAsync(Id(cluster, "a"), cluster.End);
        await cluster.PutAsync("d", "k", "v");
        await cluster.StopAsync("a");
        await cluster.StopAsync("b");

        cluster.Start("c", Three);

        await cluster.PutAsync("c", "after", "1");
        await cluster.ReadyAsync("c");
        Assert.Equal("v", cluster.Local("c", "k"));
    }

    [Theory]
    [InlineData("auth-off.json", "{}")]
    [InlineData("root-password", "new hash")]
    public async Task A_request_for_lost_access_needs_a_majority_and_does_not_outlive_a_restart(
        string file,
        string text
    )
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        KvCommand[] commands =
        [
            new UserAddCommand("root", "old hash"),
            new RoleAddCommand("root"),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(Enable: true),
        ];
        foreach (var command in commands)
        {
            await cluster["a"].Store.ExecuteAsync(command, cluster.End);
        }

        await RestartAsync("a", asks: true);
        await cluster.LogsAsync("a", "run it on 1 more of the voters b, c");
        await RestartAsync("a", asks: false);
        await RestartAsync("b", asks: true);
        Assert.Equal((true, "old hash"), Read("b"));

        await RestartAsync("c", asks: true);

        var expected = file == "root-password" ? (true, text) : (false, "old hash");
        await cluster.EventuallyAsync("the request has taken effect", () => Read("a") == expected);

        (bool IsEnabled, string? Hash) Read(string name) =>
            (cluster[name].Store.View.Auth.Enabled, cluster[name].Store.View.Auth.Users["root"].PasswordHash);

        async Task RestartAsync(string name, bool asks)
        {
            await cluster.StopAsync(name);
            if (asks)
            {
                await File.WriteAllTextAsync(Path.Combine(cluster.DirectoryOf(name), file), text, cluster.End);
            }

            cluster.Start(name, Three);
            await cluster.ReadyAsync(name);
        }
    }

    [Fact]
    public async Task A_removed_leader_transfers_leadership_and_stops()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        var leader = await cluster.LeaderAsync();
        var other = Others(leader)[0];
        await cluster[other].Admin.RemoveMemberAsync(Id(cluster, leader), cluster.End);
        Assert.Contains("was removed from the cluster", await cluster.FailureAsync(leader), StringComparison.Ordinal);
        await cluster.StopAsync(leader);
        Assert.NotEqual(leader, await cluster.LeaderAsync());
        await WaitForVotersAsync(cluster, other, 2);
        await cluster.PutAsync(other, "after", "1");

        // After a restart, the member learns of its removal from its data directory or from the other members.
        cluster.Start(leader, Three);
        Assert.Contains("was removed from the cluster", await cluster.FailureAsync(leader), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Leadership_moves_only_to_the_requested_member()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        var leader = await cluster.LeaderAsync();
        var others = Others(leader);
        Assert.Equal(
            KvErrorCode.NotLeader,
            await CodeAsync(() => cluster[others[0]].Admin.MoveLeaderAsync(Id(cluster, others[0]), cluster.End))
        );
        Assert.Equal(
            KvErrorCode.BadLeaderTarget,
            await CodeAsync(() => cluster[leader].Admin.MoveLeaderAsync(99, cluster.End))
        );
        await cluster[leader].Admin.MoveLeaderAsync(Id(cluster, others[1]), cluster.End);
        Assert.Equal(others[1], await cluster.LeaderAsync());
    }

    [Fact]
    public async Task A_graceful_shutdown_causes_at_most_one_write_retry()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        var leader = await cluster.LeaderAsync();
        var other = Others(leader)[0];
        var handedOver = false;
        var writing = Task.Run(async () =>
        {
            var retries = 0;
            for (var i = 0; !Volatile.Read(ref handedOver) || i < 20; i++)
            {
                retries += await cluster.PutAsync(other, $"h{i}", $"{i}");
            }

            return retries;
        });
        var earlierLines = cluster.LogOf(leader).Count;
        await cluster[leader].HandOverAsync();
        Assert.DoesNotContain("no leader", cluster.LogOf(leader).Skip(earlierLines));
        Assert.NotEqual(Id(cluster, leader), cluster[leader].Store.Status.LeaderId);
        Volatile.Write(ref handedOver, true);
        Assert.InRange(await writing, 0, 1);
    }

    /// <summary>
    /// No remaining initial member knows this member. Two initial members with empty data directories could otherwise
    /// form a second cluster.
    /// </summary>
    [Fact]
    public async Task Newer_members_replace_an_initial_member_that_lost_its_directory()
    {
        string[] initialMembers = ["a", "b"];
        await using var cluster = await InProcessCluster.FormAsync("", initialMembers);
        foreach (var name in (string[])["c", "d"])
        {
            await cluster.JoinAsync(name, "b");
            await cluster.ReadyAsync(name);
            await WaitForVotersAsync(cluster, "b", name == "c" ? 3 : 4);
        }

        await cluster["b"].Admin.RemoveMemberAsync(Id(cluster, "a"), cluster.End);
        Assert.Contains("was removed", await cluster.FailureAsync("a"), StringComparison.Ordinal);
        await cluster.StopAsync("a");
        await cluster.StopAsync("b");
        cluster.Wipe("b");
        cluster.Start("b", initialMembers);
        await cluster.PutAsync("c", "after", "1");
        await cluster.ReadyAsync("b");
        await cluster.EventuallyAsync("b has the write", () => cluster.Local("b", "after") == "1");
    }

    /// <summary>A 64th voter would stop each leader that promotes it, and huge URLs would outgrow a promise.</summary>
    [Fact]
    public async Task The_member_list_has_a_bounded_size()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var admin = cluster["a"].Admin;
        var longUrl = $"http://{string.Join('.', Enumerable.Repeat('a', 500))}:2380";
        Assert.Equal(
            KvErrorCode.InvalidPeerUrl,
            await CodeAsync(async () => await admin.AddReplicaAsync(longUrl, cluster.End))
        );

        for (var port = 1; port < Configuration.MaxMembers; port++)
        {
            await admin.AddReplicaAsync($"http://127.0.0.9:{port}", cluster.End);
        }

        Assert.Equal(
            KvErrorCode.TooManyNonVoting,
            await CodeAsync(async () => await admin.AddMemberAsync("http://127.0.0.1:1", false, cluster.End))
        );
    }

    [Theory]
    [InlineData("http://n1:80")]
    [InlineData("https://n1:443")]
    [InlineData("https://[::1]:443")]
    public void A_peer_url_keeps_a_default_port_so_that_other_members_can_parse_it(string url) =>
        Assert.Equal(url, MemberSettings.FormatUrl(OptionValue.ParseUrl(url)!));

    [Fact]
    public async Task A_non_voting_member_votes_only_after_promotion()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var id = await cluster.JoinAsync("o", "a", nonVoting: true);
        await cluster.ReadyAsync("o");
        await cluster.FillAsync("o", "k", 100);
        Assert.True(cluster["o"].Store.Status.IsNonVoting);
        await WaitForVotersAsync(cluster, "a", 1);
        Assert.Equal(
            KvErrorCode.TooManyNonVoting,
            await CodeAsync(async () =>
                await cluster["a"].Admin.AddMemberAsync("http://127.0.0.1:1", true, cluster.End)
            )
        );
        Assert.Equal(
            KvErrorCode.PeerUrlExists,
            await CodeAsync(async () =>
                await cluster["a"].Admin.AddMemberAsync(cluster.PeerUrl("a"), false, cluster.End)
            )
        );
        Assert.Equal(
            KvErrorCode.MemberNotFound,
            await CodeAsync(() => cluster["a"].Admin.PromoteMemberAsync(99, cluster.End))
        );

        await cluster["o"].Admin.PromoteMemberAsync(id, cluster.End);
        await WaitForVotersAsync(cluster, "a", 2);
        Assert.Equal(
            KvErrorCode.MemberAlreadyVoting,
            await CodeAsync(() => cluster["a"].Admin.PromoteMemberAsync(id, cluster.End))
        );
        await cluster.EventuallyAsync("the member is a voter", () => !cluster["o"].Store.Status.IsNonVoting);
        await cluster.PutAsync("o", "after", "1");
    }

    [Fact]
    public async Task A_non_voting_member_that_never_started_cannot_be_promoted()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var id = (await cluster["a"].Admin.AddMemberAsync(cluster.PeerUrl("o"), true, cluster.End)).Id;
        Assert.Equal(
            KvErrorCode.NonVotingNotReady,
            await CodeAsync(() => cluster["a"].Admin.PromoteMemberAsync(id, cluster.End))
        );
        await cluster.PutAsync("a", "key", "1");
    }

    [Fact]
    public async Task Two_concurrent_membership_changes_both_succeed()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        var added = cluster["a"].Admin.AddMemberAsync(cluster.PeerUrl("d"), true, cluster.End).AsTask();
        var removed = cluster["b"].Admin.RemoveMemberAsync(Id(cluster, "c"), cluster.End).AsTask();
        await Task.WhenAll(added, removed);
        await cluster.EventuallyAsync("both changes are applied", () =>
            cluster["a"]
                .Store.Status.Members.Select(m => m.Id)
                .Order()
                .SequenceEqual(((ulong[])[Id(cluster, "a"), Id(cluster, "b"), added.Result.Id]).Order())
        );
        Assert.Contains("was removed", await cluster.FailureAsync("c"), StringComparison.Ordinal);
    }

    /// <summary>None of the new members runs yet. The permanent non-voting member counts towards the limit.</summary>
    [Fact]
    public async Task Concurrent_additions_through_different_members_all_succeed()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        var adding = Enumerable
            .Range(0, 6)
            .Select(i =>
                cluster[Three[i % 3]]
                    .Admin.AddMemberAsync($"http://127.0.0.1:{i + 1}", nonVoting: i == 0, cluster.End)
                    .AsTask()
            )
            .ToArray();
        var added = await Task.WhenAll(adding);
        await cluster.EventuallyAsync("each member is listed once", () =>
            cluster["a"]
                .Store.Status.Members.Where(m => m.Name.Length == 0)
                .Select(m => m.Id)
                .Order()
                .SequenceEqual(added.Select(m => m.Id).Order())
        );
    }

    [Fact]
    public async Task A_promotion_succeeds_during_a_concurrent_member_addition()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var id = await cluster.JoinAsync("o", "a", nonVoting: true);
        await cluster.ReadyAsync("o");
        var promoting = cluster["o"].Admin.PromoteMemberAsync(id, cluster.End).AsTask();
        var adding = cluster["a"].Admin.AddMemberAsync("http://127.0.0.1:1", nonVoting: false, cluster.End).AsTask();
        await Task.WhenAll(promoting, adding);
        await WaitForVotersAsync(cluster, "a", 2);
        Assert.Equal(3, cluster["a"].Store.Status.Members.Count);
    }

    [Fact]
    public async Task A_member_keeps_its_data_after_an_address_change()
    {
        await using var cluster = await InProcessCluster.FormAsync(FrequentSnapshots, Three);
        await cluster.FillUntilTruncatedAsync("a");
        var id = Id(cluster, "c");
        await cluster.StopAsync("c");
        await cluster["a"].Admin.UpdateMemberAsync(id, cluster.Move("c"), cluster.End);
        await cluster.FillAsync("a", "m", 10);
        cluster.Start("c", Three, existing: true);
        await cluster.ReadyAsync("c");
        Assert.Equal(id, Id(cluster, "c"));
        Assert.Contains(cluster.LogOf("c"), l => l.StartsWith("snapshot loaded", StringComparison.Ordinal));
        await cluster.EqualDigestsAsync();
        Assert.Equal(cluster.PeerUrl("c"), cluster["a"].Store.Status.Members.Single(m => m.Id == id).PeerUrls[0]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_single_member_keeps_its_data_after_an_address_change(bool truncateLog)
    {
        await using var cluster = await InProcessCluster.FormAsync(FrequentSnapshots, "a");
        await cluster.PutAsync("a", "k0", "0");
        if (truncateLog)
        {
            await cluster.FillUntilTruncatedAsync("a");
        }

        await cluster["a"].Admin.UpdateMemberAsync(Id(cluster, "a"), cluster.Move("a"), cluster.End);
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        await cluster.ReadyAsync("a");
        Assert.Equal("0", cluster.Local("a", "k0"));
    }

    private static ulong Id(InProcessCluster cluster, string name) => cluster[name].Store.Status.MemberId;

    private static string[] Others(string name) => [.. Three.Where(n => n != name)];

    private static Task WaitForVotersAsync(InProcessCluster cluster, string name, int count) =>
        cluster.EventuallyAsync($"{count} voters", () =>
            cluster[name].Store.Status.Members.Count(m => !m.IsNonVoting) == count
        );

    private static async Task<KvErrorCode> CodeAsync(Func<ValueTask> action) =>
        (await Assert.ThrowsAsync<KvException>(async () => await action())).Code;
}
