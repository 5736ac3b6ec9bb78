using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

/// <summary>The members take a snapshot every few dozen writes, so a new member needs one to catch up.</summary>
public sealed class JoiningMemberSpec(ITestOutputHelper output) : StoreSpec(output, "snapshot-count = 40")
{
    private int _written;
    private volatile bool _isDone;

    protected override IReadOnlyList<RoleName> InitialParticipants => [First];

    [Fact]
    [Trait("Suite", "Long")]
    public Task One_member_grows_to_three_and_shrinks_to_one_while_a_client_writes() =>
        RunAsync(async () =>
        {
            var writing = RunOnAsync(KeepWritingAsync, First);
            await RunOnAsync(() => AwaitWritesAsync(writing), First);
            await EnterBarrierAsync("one member");

            await RunOnAsync(() => JoinAsync(via: First, voters: 2), Second);
            await RunOnAsync(() => AwaitWritesAsync(writing), First);
            await EnterBarrierAsync("two members");

            await RunOnAsync(() => JoinAsync(via: Second, voters: 3), Third);
            await RunOnAsync(() => AwaitWritesAsync(writing), First);
            await EnterBarrierAsync("three members");

            await ExpectAllWritesAsync();
            await ExpectNamesAsync();
            await EnterBarrierAsync("all have the data");

            await RunOnAsync(() => RemoveAsync(Second), First);
            await RunOnAsync(() => RemoveAsync(Third), First);
            await RunOnAsync(() => AwaitWritesAsync(writing), First);
            await EnterBarrierAsync("one member again");

            _isDone = true;
            await writing;
            await RunOnAsync(ExpectAllWritesAsync, First);
        });

    private async Task KeepWritingAsync()
    {
        Log("begins to write without a pause");
        while (!_isDone)
        {
            await Cluster.PutAsync(Myself.Name, $"w{_written}", $"{_written}");
            Interlocked.Increment(ref _written);
        }
    }

    /// <summary>Waits for a hundred more writes, and reports a failure of the writer.</summary>
    private async Task AwaitWritesAsync(Task writing)
    {
        var goal = Volatile.Read(ref _written) + 100;
        await Cluster.EventuallyAsync($"{goal} writes", () => Volatile.Read(ref _written) >= goal || writing.IsFaulted);
        Assert.Null(writing.Exception);
    }

    private async Task JoinAsync(RoleName via, int voters)
    {
        Log($"is added through {via}, and starts with an empty directory");
        await Cluster.JoinAsync(Myself.Name, via.Name);
        await Cluster.VotesAsync(Myself.Name, voters);
        Log($"has caught up, and is one of {voters} voters");
    }

    private async Task RemoveAsync(RoleName role)
    {
        await Member.Admin.RemoveMemberAsync(Cluster[role.Name].Store.Status.MemberId, Cluster.End);
        Assert.Contains(
            "was removed from the cluster",
            await Cluster.FailureAsync(role.Name),
            StringComparison.Ordinal
        );
        await StopNodeAsync(role);
        Log($"removes {role}, which stops by itself");
    }

    private Task ExpectNamesAsync() =>
        Cluster.EventuallyAsync("the member list has all names", () =>
            Member.Store.Status.Members.Select(member => new RoleName(member.Name)).ToHashSet().SetEquals(Roles)
        );

    private async Task ExpectAllWritesAsync()
    {
        var acknowledged = Volatile.Read(ref _written);
        await Cluster.GetAsync(Myself.Name, "w0");
        Assert.All(Enumerable.Range(0, acknowledged), i => Assert.Equal($"{i}", Cluster.Local(Myself.Name, $"w{i}")));
        Log($"has all {acknowledged} acknowledged writes");
    }
}
