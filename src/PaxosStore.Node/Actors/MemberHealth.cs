using System.Collections.Concurrent;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Actors;

/// <summary>This node's view of the members' health. Only health checks use it; quorums never do.</summary>
internal sealed class MemberHealth
{
    private readonly ConcurrentDictionary<NodeId, bool> _unreachable = new();
    private readonly ConcurrentDictionary<NodeId, bool> _diskFull = new();

    public bool IsUnreachable(NodeId member) => _unreachable.GetValueOrDefault(member);

    public bool IsDiskFull(NodeId member) => _diskFull.GetValueOrDefault(member);

    public void SetUnreachable(NodeId member, bool value) => _unreachable[member] = value;

    public void SetDiskFull(NodeId member, bool value) => _diskFull[member] = value;
}
