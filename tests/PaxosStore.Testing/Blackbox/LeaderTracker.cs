using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Records when a member became the leader.</summary>
internal readonly record struct LeaderChange(long Time, string Member, ulong Term);

/// <summary>Polls all members and records leader changes.</summary>
internal sealed class LeaderTracker
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);
    private readonly List<LeaderChange> _changes = [];
    private readonly Lock _gate = new();

    /// <summary>Gets the name of the last known leader, or an empty string.</summary>
    public string Current
    {
        get
        {
            lock (_gate)
            {
                return _changes.Count == 0 ? "" : _changes[^1].Member;
            }
        }
    }

    /// <summary>Gets all changes so far.</summary>
    public IReadOnlyList<LeaderChange> Changes
    {
        get
        {
            lock (_gate)
            {
                return [.. _changes];
            }
        }
    }

    /// <summary>Polls until canceled.</summary>
    public async Task RunAsync(TestCluster cluster, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var answers = await Task.WhenAll(
                cluster.Members.Zip(cluster.Clients).Where(p => p.First.IsRunning).Select(p => AskAsync(p.Second))
            );
            if (answers.Where(a => a.Leads).DefaultIfEmpty().MaxBy(a => a.Term) is { Leads: true } leader)
            {
                RecordLeader(leader.Name, leader.Term);
            }

            await Task.WhenAny(Task.Delay(Interval, stop));
        }
    }

    private void RecordLeader(string name, ulong term)
    {
        lock (_gate)
        {
            var last = _changes.LastOrDefault();
            var isNewLeader = term > last.Term || (term == last.Term && name != last.Member);
            if (_changes.Count == 0 || isNewLeader)
            {
                _changes.Add(new LeaderChange(HistoryRecorder.Now, name, term));
            }
        }
    }

    private static async Task<(string Name, bool Leads, ulong Term)> AskAsync(MemberClient client)
    {
        try
        {
            var status = await client.Maintenance.StatusAsync(
                new StatusRequest(),
                deadline: MemberClient.Within(TimeSpan.FromSeconds(1))
            );
            return (client.Name, status.Leader != 0 && status.Leader == status.Header.MemberId, status.RaftTerm);
        }
        catch (RpcException)
        {
            return (client.Name, false, 0);
        }
    }
}
