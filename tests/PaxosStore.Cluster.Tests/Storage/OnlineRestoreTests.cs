using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>Kills the leader during restores.</summary>
[Trait("Suite", "Long")]
public sealed class OnlineRestoreTests(ITestOutputHelper output)
{
    // Each key takes about one piece, and so one slot.
    private const int Keys = 40;
    private const int ValueBytes = 250_000;

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly Random _random = new(TestEnvironment.Seed ?? 1);

    [Fact]
    public async Task All_members_end_with_the_old_or_the_new_state()
    {
        var rounds = Profile.Choose(ci: 2, full: 20);
        await using var cluster = await TestCluster.StartAsync(
            new ClusterPlan("restore", 3) { Target = Target.PaxosStore }
        );
        await cluster.RunAsync(async () =>
        {
            await SaveAsync(cluster, state: 0);
            await SaveAsync(cluster, state: 1);
            var state = 1;
            for (var round = 0; round < rounds; round++)
            {
                state = await RestoreAsync(
                    cluster,
                    1 - state,
                    onlyThroughLeader: round % 2 == 1,
                    aimsAtCommit: round % 4 is 0 or 3
                );
            }
        });
    }

    private static string FileOf(TestCluster cluster, int state) =>
        Path.Combine(cluster.Directory, $"{state}.snapshot");

    private static Task<ProgramResult> PaxosctlAsync(IEnumerable<MemberProcess> members, params string[] arguments) =>
        Programs.RunAsync(
            Target.ControlProgram(),
            [
                .. arguments,
                "--timeout=60",
                $"--endpoints={string.Join(',', members.Select(member => member.ClientUrl))}",
            ],
            timeout: 2 * Limit
        );

    private static async Task SaveAsync(TestCluster cluster, int state)
    {
        var value = ByteString.CopyFrom([.. Enumerable.Repeat((byte)state, ValueBytes)]);
        for (var key = 0; key < Keys; key++)
        {
            await cluster.Clients[0].Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8($"{key}"), Value = value });
        }

        var saved = await PaxosctlAsync([cluster.Members[0]], "snapshot", "save", FileOf(cluster, state));
        Assert.True(saved.ExitCode == 0, saved.ToString());
    }

    private static bool IsClosedByRestore(Exception error) =>
        error is RpcException { StatusCode: StatusCode.Unavailable };

    private static async Task<int> ReadStateAsync(MemberClient member)
    {
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        var reply = await Poll.RetryAsync(
            () => member.Kv.RangeAsync(all, deadline: MemberClient.Within(Limit)).ResponseAsync,
            IsClosedByRestore
        );
        Assert.Equal(Keys, reply.Count);
        return Assert.Single(reply.Kvs.Select(pair => pair.Value[^1]).Distinct());
    }

    /// <summary>Returns the state that all members have afterwards.</summary>
    private async Task<int> RestoreAsync(TestCluster cluster, int wanted, bool onlyThroughLeader, bool aimsAtCommit)
    {
        var leader = await cluster.LeaderAsync(Limit);
        async Task<ulong> AppliedAsync() =>
            (await cluster.Clients[leader].Maintenance.StatusAsync(new())).RaftAppliedIndex;

        var slots = aimsAtCommit ? _random.Next(Keys - 2, Keys + 2) : _random.Next(1, Keys);
        var killAt = await AppliedAsync() + (ulong)slots;
        MemberProcess[] endpoints =
        [
            cluster.Members[leader],
            .. cluster.Members.Where((_, i) => i != leader && !onlyThroughLeader),
        ];
        var restore = PaxosctlAsync(endpoints, "restore", FileOf(cluster, wanted), "--yes", "--no-save");
        while (!restore.IsCompleted && await Poll.RetryAsync(AppliedAsync, IsClosedByRestore) < killAt)
        {
            // The status request paces this loop.
        }

        cluster.Members[leader].Kill();
        var result = await restore;
        await cluster.StartAllAsync();

        var state = Assert.Single((await Task.WhenAll(cluster.Clients.Select(ReadStateAsync))).Distinct());
        output.WriteLine(
            $"killed after {slots} slots: {(state == wanted ? "new" : "old")} state; exit {result.ExitCode} "
                + (result.ExitCode == 0 ? "" : result.Error.Split('\n')[^2])
        );
        Assert.True(result.ExitCode == 0 || onlyThroughLeader, result.ToString());
        Assert.True(result.ExitCode != 0 || state == wanted, result.ToString());
        Assert.False(
            result.Error.Contains("unchanged", StringComparison.Ordinal) && state == wanted,
            result.ToString()
        );
        return state;
    }
}
