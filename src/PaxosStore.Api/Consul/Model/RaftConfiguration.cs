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
    public TimeSpan LastContact => member.Id == status.MemberId ? status.TimeSinceLeaderContact : TimeSpan.Zero;
    public ulong LastTerm => status.Term;
    public long LastIndex => status.AppliedSlot;
    public bool Healthy => acceptsWrites && member.IsHealthy;
    public bool Voter => !member.IsNonVoting;
    public DateTime StableSince { get; } = DateTime.UnixEpoch;
}

/// <summary>The file <c>meta.json</c> of a snapshot archive.</summary>
internal sealed record SnapshotMetadata(string ID, long Index, ulong Term, long Size)
{
    public int Version { get; } = 1;
    public RaftConfiguration Configuration { get; } = new([]);
}
