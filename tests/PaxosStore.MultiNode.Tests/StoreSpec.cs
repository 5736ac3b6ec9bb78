using System.Diagnostics.CodeAnalysis;
using Akka.Actor;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

/// <summary>
/// A scenario in which each role has a member of the store. Each step acts on the member of the calling role.
/// </summary>
/// <param name="output">Gets the story.</param>
/// <param name="commonConfig">The <c>paxosstore</c> HOCON section for every member.</param>
[SuppressMessage("Design", "CA1001", Justification = "RunAsync ends the cluster.")]
// A trait on a derived class would hide this one, so a scenario marks its method as long.
[Trait("Kind", "Scenario")]
public abstract class StoreSpec(ITestOutputHelper output, string commonConfig = "") : MultiNodeSpec(output.WriteLine)
{
    private protected InProcessCluster Cluster { get; } = new(commonConfig) { HasThrottler = true };

    /// <summary>The member of the calling role.</summary>
    protected PaxosMember Member => Cluster[Myself.Name];

    private string[] InitialNames => [.. InitialParticipants.Select(role => role.Name)];

    protected override async Task SetUpAsync()
    {
        Cluster.Journals = await Journals.StartAsync(Journals.Parse(TestEnvironment.Journal), InitialNames.Length);
        await Cluster.BootstrapAsync(InitialNames);
    }

    protected override async Task TearDownAsync()
    {
        await using (Cluster.Journals)
        {
            await Cluster.DisposeAsync();
        }
    }

    protected override ActorSystem? FindSystem(RoleName node) => Cluster.Find(node.Name)?.System;

    // The throttler compares only the host and the port.
    protected override Address AddressOf(RoleName node) =>
        new("akka", "paxosstore", "127.0.0.1", new Uri(Cluster.PeerUrl(node.Name)).Port);

    protected override Task StartNodeAsync(RoleName node) => Task.FromResult(Cluster.Start(node.Name, InitialNames));

    protected override Task StopNodeAsync(RoleName node) => Cluster.StopAsync(node.Name);

    protected override async Task CrashNodeAsync(RoleName node, Func<Task> killActors)
    {
        await killActors();
        await StopNodeAsync(node);
    }

    protected override string CollectLogs() => Cluster.CollectLogs();

    /// <summary>Starts the member again, with its old address and directory, and waits until it serves.</summary>
    protected async Task StartAgainAsync()
    {
        await TestConductor.StartAsync(Myself);
        await Cluster.ReadyAsync(Myself.Name);
        Log("has restarted from its directory, and serves again");
    }

    /// <summary>Has the leader hand over to this member.</summary>
    protected async Task BecomeLeaderAsync()
    {
        await Poll.RetryAsync(MoveAsync, error => error is KvException);
        Log("is the leader");

        async Task MoveAsync()
        {
            var leader = Cluster[await Cluster.LeaderAsync()];
            if (leader != Member)
            {
                await leader.Admin.MoveLeaderAsync(Member.Store.Status.MemberId, Cluster.End);
            }
        }
    }

    /// <summary>Writes, and retries until the write is acknowledged.</summary>
    protected async Task PutAsync(string key, string value)
    {
        await Cluster.PutAsync(Myself.Name, key, value);
        Log($"writes {key} = {value}");
    }

    /// <summary>Asserts the result of a linearizable read.</summary>
    protected async Task ExpectValueAsync(string key, string value)
    {
        Assert.Equal(value, await Cluster.GetAsync(Myself.Name, key));
        Log($"reads {key} = {value}");
    }

    /// <summary>Asserts that a linearizable read and a write both fail for lack of a quorum.</summary>
    protected async Task ExpectUnavailableAsync(string key)
    {
        Task[] requests =
        [
            Cluster.GetOnceAsync(Myself.Name, key),
            Member.Store.ExecuteAsync(Commands.Put("without-quorum", ""), Cluster.End).AsTask(),
        ];
        foreach (var request in requests)
        {
            var refusal = await Assert.ThrowsAsync<KvException>(() => request);
            Assert.True(
                refusal.Code
                    is KvErrorCode.Timeout
                        or KvErrorCode.NoLeader
                        or KvErrorCode.LeaderChanged
                        or KvErrorCode.OutOfService,
                refusal.Message
            );
        }

        Log($"has no quorum: it refuses to read {key}, and acknowledges no write");
    }

    /// <summary>Waits until all running members hold the same state.</summary>
    protected async Task ExpectEqualStatesAsync()
    {
        await Cluster.EqualDigestsAsync();
        Log("holds the same state as all other members");
    }
}
