using System.Diagnostics;
using Etcdserverpb;
using Grpc.Core;

namespace PaxosStore.Testing.Processes;

/// <summary>Adds and removes members of a running cluster, with the calls that etcdctl makes.</summary>
internal sealed class Membership(TestCluster cluster)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(180);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Adds and starts a member, and waits until it votes and serves requests. PaxosStore promotes a new member
    /// automatically unless it is added as a learner. On etcd the member always joins as a learner, because etcd counts
    /// a voter toward the quorum before it has started.
    /// </summary>
    public async Task<MemberProcess> AddAsync(bool learner = false)
    {
        learner |= cluster.Target.IsEtcd;
        var ports = cluster.NewPorts();
        var members = await AddMemberAsync($"{cluster.PeerScheme}://127.0.0.1:{ports.Advertised}", learner);
        var node = cluster.NewNode(ports, members);
        node.Start();
        await node.WaitReadyAsync(Timeout);
        if (learner)
        {
            await PromoteAsync(node);
        }

        await WaitVoterAsync(node);
        await cluster.WaitServingAsync(node, Timeout);
        cluster.Enlist(node);
        return node;
    }

    /// <summary>
    /// Adds and starts a read replica, and waits until it serves requests. It is not in
    /// <see cref="TestCluster.Nodes"/>.
    /// </summary>
    public async Task<MemberProcess> AddReplicaAsync(params string[] flags)
    {
        var ports = cluster.NewPorts();
        var peerUrl = $"{cluster.PeerScheme}://127.0.0.1:{ports.Advertised}";
        var node = cluster.NewNode(ports, [.. await AddMemberAsync(peerUrl, learner: true, replica: true), .. flags]);
        node.Start();
        await cluster.WaitServingAsync(node, Timeout);
        return node;
    }

    /// <summary>Removes a member, waits for its process to exit if it was started, and returns the exit code.</summary>
    public async Task<int> RemoveAsync(MemberProcess node)
    {
        var id = (await MemberAsync(node)).ID;
        await RetryUntilAsync($"remove {node}", node, async client =>
        {
            try
            {
                await client.Cluster.MemberRemoveAsync(
                    new MemberRemoveRequest { ID = id },
                    deadline: MemberClient.Within(CallTimeout)
                );
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.NotFound)
            {
                Trace.WriteLine("an earlier attempt removed it");
            }

            return true;
        });
        if (cluster.Nodes.Contains(node))
        {
            cluster.Retire(node);
        }

        return node.WasStarted ? await node.WaitExitAsync(Timeout) : 0;
    }

    /// <summary>Waits until a node that has lost its directory votes under another ID than its old one.</summary>
    public async Task WaitReplacedAsync(MemberProcess node, ulong oldId)
    {
        await RetryUntilAsync($"see {node} replace itself", node, async _ =>
            await MemberAsync(node) is { Name.Length: > 0 } member && member.ID != oldId
        );
        await WaitVoterAsync(node);
    }

    /// <summary>Returns the node's entry in the list of members.</summary>
    public async Task<Member> MemberAsync(MemberProcess node) =>
        (await ListAsync(node)).Single(m => m.PeerURLs.Contains(node.PeerUrl));

    private async Task<IReadOnlyList<Member>> ListAsync(MemberProcess? avoid)
    {
        IReadOnlyList<Member> members = [];
        await RetryUntilAsync("list the members", avoid, async client =>
        {
            members =
            [
                .. (
                    await client.Cluster.MemberListAsync(
                        new MemberListRequest { Linearizable = true },
                        deadline: MemberClient.Within(CallTimeout)
                    )
                ).Members,
            ];
            return true;
        });
        return members;
    }

    /// <summary>
    /// Adds a member and returns the flags that it starts with. The list of members shows whether an attempt of unknown
    /// outcome has succeeded.
    /// </summary>
    private async Task<string[]> AddMemberAsync(string peerUrl, bool learner, bool replica = false)
    {
        IReadOnlyList<Member> members = [];
        await RetryUntilAsync("add a member", null, async client =>
        {
            members = await ListAsync(null);
            if (members.Any(m => m.PeerURLs.Contains(peerUrl)))
            {
                return true;
            }

            var request = new MemberAddRequest
            {
                PeerURLs = { peerUrl },
                IsLearner = learner,
                IsReplica = replica,
            };
            members =
            [
                .. (await client.Cluster.MemberAddAsync(request, deadline: MemberClient.Within(CallTimeout))).Members,
            ];
            return true;
        });
        var known = members.Where(m => m.Name.Length > 0).Select(m => $"{m.Name}={m.PeerURLs[0]}");
        return
        [
            "--initial-cluster-state",
            "existing",
            "--initial-cluster",
            string.Join(',', [.. known, $"{cluster.NextName}={peerUrl}"]),
        ];
    }

    private Task PromoteAsync(MemberProcess node) => RetryUntilAsync($"promote {node}", node, async client =>
        {
            var member = await MemberAsync(node);
            if (member.IsLearner)
            {
                await client.Cluster.MemberPromoteAsync(
                    new MemberPromoteRequest { ID = member.ID },
                    deadline: MemberClient.Within(CallTimeout)
                );
            }

            return true;
        });

    /// <summary>The list shows a promotion once it is chosen. The node is ready only when it is done.</summary>
    private async Task WaitVoterAsync(MemberProcess node)
    {
        await RetryUntilAsync($"see {node} vote", node, async _ => !(await MemberAsync(node)).IsLearner);
        if (!cluster.Target.IsEtcd)
        {
            await Poll.UntilAsync($"the promotion of {node} is done", () => cluster.IsReadyAsync(node), Timeout);
        }
    }

    /// <summary>
    /// Retries on each member in turn until the attempt succeeds. Members reject a change while another change is
    /// pending or a learner is catching up.
    /// </summary>
    private async Task RetryUntilAsync(string what, MemberProcess? avoid, Func<MemberClient, Task<bool>> attempt)
    {
        var attempts = 0;
        var reason = "";
        await Poll.UntilAsync($"the cluster can {what}", TryNextAsync, Timeout, () => reason);

        async Task<bool> TryNextAsync()
        {
            var candidates = cluster
                .Nodes.Zip(cluster.Clients)
                .Where(p => p.First != avoid && p.First.IsRunning)
                .Select(p => p.Second)
                .ToArray();
            reason = candidates.Length > 0 ? "not yet" : "no member is running";
            try
            {
                return candidates.Length > 0 && await attempt(candidates[attempts++ % candidates.Length]);
            }
            catch (RpcException e)
            {
                reason = e.Status.ToString();
                return false;
            }
        }
    }
}
