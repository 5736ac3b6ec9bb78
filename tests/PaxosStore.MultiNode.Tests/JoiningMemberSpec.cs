using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

/// <summary>The members take a snapshot every few dozen writes, so a new member needs one to catch up.</summary>
public sealed class JoiningMemberSpec(ITestOutputHelper output) : StoreSpec(output, ("snapshot-count", "40"))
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
            await RequestAsync(new Put($"w/{_written:D9}", $"{_written}"));
            Interlocked.Increment(ref _written);
        }
    }

    /// <summary>Waits for a hundred more writes, and reports a failure of the writer.</summary>
    private async Task AwaitWritesAsync(Task writing)
    {
        var goal = Volatile.Read(ref _written) + 100;
        await Poll.UntilAsync($"{goal} writes", () => Volatile.Read(ref _written) >= goal || writing.IsFaulted);
        Assert.Null(writing.Exception);
    }

    private async Task JoinAsync(RoleName via, int voters)
    {
        Log($"is added through {via}, and starts with an empty directory");
        await MemberOf(via).Admin.AddMemberAsync(PeerUrlOf(Myself), false, CancellationToken.None);
        await TestConductor.StartAsync(Myself);
        await AwaitStoreAsync();
        await AwaitConditionAsync($"it is one of {voters} voters", () =>
            Member.Store.Status.Members.Count(member => !member.IsNonVoting) == voters
        );
    }

    private async Task RemoveAsync(RoleName role)
    {
        var id = MemberOf(role).Store.Status.MemberId;
        Log($"removes {role}");
        var death = await ExpectDeathAsync(role, async () =>
            await Member.Admin.RemoveMemberAsync(id, CancellationToken.None)
        );
        Assert.Contains("was removed from the cluster", death.Message, StringComparison.Ordinal);
    }

    private Task ExpectNamesAsync() =>
        Poll.UntilAsync("the member list has all names", () =>
            Member.Store.Status.Members.Select(member => new RoleName(member.Name)).ToHashSet().SetEquals(Roles)
        );

    private async Task ExpectAllWritesAsync()
    {
        var acknowledged = Volatile.Read(ref _written);
        var list = await RequestAsync(new ListEntries(KeyRange.Prefix("w/"), Limit: acknowledged));
        Assert.Equal(
            Enumerable.Range(0, acknowledged).Select(i => $"{i}"),
            list.Entries.Select(entry => entry.Value.ToString())
        );
        Log($"has all {acknowledged} acknowledged writes");
    }
}
