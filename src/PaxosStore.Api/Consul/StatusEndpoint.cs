using PaxosStore.Kv;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/status/</c>: who leads; many programs ask it first. Open to all.</summary>
internal sealed class StatusEndpoint(IKvStore store) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [new("GET", "/v1/status/leader", LeaderAsync), new("GET", "/v1/status/peers", PeersAsync)];

    private Task LeaderAsync(ConsulCall call)
    {
        var status = store.Status;
        var leader = status.Members.FirstOrDefault(member => member.Id == status.LeaderId);
        return call.JsonAsync(json => json.WriteStringValue(leader is null ? "" : Address(leader)));
    }

    private Task PeersAsync(ConsulCall call) =>
        call.JsonAsync(json => json.List(store.Status.Members.Select(Address), json.WriteStringValue));

    internal static string Address(MemberInfo member) =>
        Uri.TryCreate(member.PeerUrls[0], UriKind.Absolute, out var url) ? url.Authority : member.PeerUrls[0];
}
