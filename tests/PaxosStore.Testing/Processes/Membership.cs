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
        var flags = await AddMemberAsync($"{cluster.PeerScheme}://127.0.0.1:{ports.Advertised}", learner);
        var member = cluster.NewMember(ports, flags);
        member.Start();
        await member.WaitReadyAsync(Timeout);
        if (learner)
        {
            await PromoteAsync(member);
        }

        await WaitVoterAsync(member);
        await cluster.WaitServingAsync(member, Timeout);
        cluster.Enlist(member);
        return member;
    }

    /// <summary>
    /// Adds and starts a read replica, and waits until it serves requests. It is not in
    /// <see cref="TestCluster.Members"/>.
    /// </summary>
    public async Task<MemberProcess> AddReplicaAsync(params string[] flags)
    {
        var ports = cluster.NewPorts();
        var peerUrl = $"{cluster.PeerScheme}://127.0.0.1:{ports.Advertised}";
        var member = cluster.NewMember(
            ports,
            [.. await AddMemberAsync(peerUrl, learner: true, replica: true), .. flags]
        );
        member.Start();
        await cluster.WaitServingAsync(member, Timeout);
        return member;
    }

    /// <summary>Removes a member, waits for its process to exit if it was started, and returns the exit code.</summary>
    public async Task<int> RemoveAsync(MemberProcess member)
    {
        var id = (await MemberAsync(member)).ID;
        await RetryUntilAsync($"remove {member}", member, async client =>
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
        if (cluster.Members.Contains(member))
        {
            cluster.Retire(member);
        }

        return member.WasStarted ? await member.WaitExitAsync(Timeout) : 0;
    }

    /// <summary>Waits until a member that has lost its directory votes under another ID than its old one.</summary>
    public async Task WaitReplacedAsync(MemberProcess member, ulong oldId)
    {
        await RetryUntilAsync($"see {member} replace itself", member, async _ =>
            await MemberAsync(member) is { Name.Length: > 0 } entry && entry.ID != oldId
        );
        await WaitVoterAsync(member);
    }

    /// <summary>Returns the member's entry in the list of members.</summary>
    public async Task<Member> MemberAsync(MemberProcess member) =>
        (await ListAsync(member)).Single(m => m.PeerURLs.Contains(member.PeerUrl));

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

    private Task PromoteAsync(MemberProcess member) => RetryUntilAsync($"promote {member}", member, async client =>
        {
            var entry = await MemberAsync(member);
            if (entry.IsLearner)
            {
                await client.Cluster.MemberPromoteAsync(
                    new MemberPromoteRequest { ID = entry.ID },
                    deadline: MemberClient.Within(CallTimeout)
                );
            }

            return true;
        });

    /// <summary>The list shows a promotion once it is chosen. The member is ready only when it is done.</summary>
    private async Task WaitVoterAsync(MemberProcess member)
    {
        await RetryUntilAsync($"see {member} vote", member, async _ => !(await MemberAsync(member)).IsLearner);
        if (!cluster.Target.IsEtcd)
        {
            await Poll.UntilAsync($"the promotion of {member} is done", () => cluster.IsReadyAsync(member), Timeout);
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
                .Members.Zip(cluster.Clients)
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
