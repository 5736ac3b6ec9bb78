using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv;

namespace PaxosStore.Api.Consul.Model;

/// <summary>The members of the cluster, under the names of Consul's consensus protocol.</summary>
internal sealed record RaftConfiguration(RaftServer[] Servers, long Index = 0);

internal sealed class RaftServer(MemberInfo member, StoreStatus status)
{
    public string ID => ConsulIds.FormatServer(member.Id);
    public string Node => member.Name;
    public string Address => AddressOf(member);
    public bool Leader => member.Id == status.LeaderId;
    public string ProtocolVersion { get; } = "3";
    public bool Voter => !member.IsNonVoting;

    internal static string AddressOf(MemberInfo member) =>
        Uri.TryCreate(member.PeerUrls[0], UriKind.Absolute, out var url)
            ? $"{url.Host}:{url.Port}"
            : member.PeerUrls[0];

    /// <summary>Returns an empty string if there is no leader.</summary>
    internal static string LeaderAddress(StoreStatus status) =>
        status.Members.Where(member => member.Id == status.LeaderId).Select(AddressOf).FirstOrDefault("");
}

/// <summary>The reply of <c>/v1/operator/autopilot/health</c>.</summary>
internal sealed record ClusterHealth(bool Healthy, int FailureTolerance, ServerHealth[] Servers);

internal sealed class ServerHealth(MemberInfo member, StoreStatus status, bool acceptsWrites)
{
    public string ID => ConsulIds.FormatServer(member.Id);
    public string Name => member.Name;
    public string Address => RaftServer.AddressOf(member);
    public string SerfStatus => member.IsUnreachable ? "failed" : "alive";
    public string Version { get; } = ConsulApi.Version;
    public bool Leader => member.Id == status.LeaderId;
    public TimeSpan LastContact => member.Id == status.MemberId ? status.Staleness : TimeSpan.Zero;
    public ulong LastTerm => status.Term;
    public long LastIndex => status.AppliedSlot;
    public bool Healthy => acceptsWrites && member.IsHealthy;
    public bool Voter => !member.IsNonVoting;
    public DateTime StableSince { get; } = DateTime.UnixEpoch;

    internal bool IsReplica => member.IsReplica;
}

/// <summary>The reply of <c>/v1/operator/autopilot/state</c>: the same facts as the health, by server ID.</summary>
internal sealed class AutopilotState(ClusterHealth health)
{
    public bool Healthy => health.Healthy;
    public int FailureTolerance => health.FailureTolerance;
    public int OptimisticFailureTolerance => health.FailureTolerance;
    public Dictionary<string, AutopilotServer> Servers =>
        health.Servers.ToDictionary(server => server.ID, server => new AutopilotServer(server));
    public string Leader => Array.Find(health.Servers, server => server.Leader)?.ID ?? "";
    public string[] Voters => [.. health.Servers.Where(server => server.Voter).Select(server => server.ID)];

    [OmitEmpty]
    public string[] ReadReplicas => [.. health.Servers.Where(server => server.IsReplica).Select(server => server.ID)];
}

internal sealed class AutopilotServer(ServerHealth server)
{
    public string ID => server.ID;
    public string Name => server.Name;
    public string Address => server.Address;
    public string NodeStatus => server.SerfStatus;
    public string Version => server.Version;
    public TimeSpan LastContact => server.LastContact;
    public ulong LastTerm => server.LastTerm;
    public long LastIndex => server.LastIndex;
    public bool Healthy => server.Healthy;
    public DateTime StableSince => server.StableSince;
    public bool ReadReplica => server.IsReplica;
    public string Status =>
        server.Leader ? "leader"
        : server.Voter ? "voter"
        : "non-voter";
    public IReadOnlyDictionary<string, string> Meta { get; } = StringMaps.Empty;
    public string NodeType => server.IsReplica ? "read-replica" : "voter";
}

/// <summary>The file <c>meta.json</c> of a snapshot archive.</summary>
internal sealed record SnapshotMetadata(string ID, long Index, ulong Term, long Size)
{
    public int Version { get; } = 1;
    public RaftConfiguration Configuration { get; } = new([]);
}
