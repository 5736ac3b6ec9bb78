using PaxosStore.Client;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Connections;

/// <summary>The reply of one endpoint to a status request.</summary>
/// <param name="Endpoint">The client URL.</param>
/// <param name="Client">A client for this endpoint alone.</param>
/// <param name="Status">The status; null if the endpoint is unavailable.</param>
/// <param name="Failure">The reason why the endpoint is unavailable; null if it answered.</param>
internal sealed record MemberProbe(
    Uri Endpoint,
    PaxosStoreClient Client,
    MemberStatus? Status,
    PaxosStoreException? Failure
)
{
    /// <exception cref="PaxosStoreException">The member refused the request.</exception>
    internal static async Task<MemberProbe> SendAsync(Session session, Uri endpoint)
    {
        var client = session.Cluster.Connect(endpoint);
        try
        {
            return new(endpoint, client, await client.Maintenance.GetStatusAsync(session.Cancellation), null);
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
        {
            return new(endpoint, client, null, e);
        }
    }

    /// <summary>Probes the endpoints concurrently. With <c>--cluster</c>, probes all members instead.</summary>
    internal static async Task<MemberProbe[]> SendToAllAsync(Session session) =>
        await Task.WhenAll((await GetEndpointsAsync(session)).Select(endpoint => SendAsync(session, endpoint)));

    /// <summary>Returns the endpoints, or with <c>--cluster</c> those of all members.</summary>
    internal static async Task<IReadOnlyList<Uri>> GetEndpointsAsync(Session session)
    {
        var endpoints = session.Cluster.Endpoints;
        if (session.Get(Parsing.CommonOptions.WholeCluster))
        {
            var directory = await MemberDirectory.ReadLocalAsync(session, endpoints);
            endpoints = [.. directory.Members.Select(MemberDirectory.GetEndpoint).OfType<Uri>()];
        }

        return endpoints;
    }

    /// <summary>Returns the first endpoint that votes and has a leader, or else the first that answers.</summary>
    /// <exception cref="CtlException">No endpoint answers.</exception>
    internal static async Task<MemberProbe> FindServingAsync(Session session)
    {
        var probes = new List<MemberProbe>();
        foreach (var endpoint in session.Cluster.Endpoints)
        {
            var probe = await SendAsync(session, endpoint);
            if (probe.Status is { LeaderId: not 0, IsVoting: true })
            {
                return probe;
            }

            probes.Add(probe);
        }

        return probes.Find(probe => probe.Status is not null) ?? throw CreateNoneAvailable(session, probes);
    }

    internal static CtlException CreateNoneAvailable(Session session, IReadOnlyList<MemberProbe> probes)
    {
        var reasons = probes
            .SkipLast(1)
            .Select(probe => probe.Failure!.Reason)
            .Append(Hints.Explain(probes[^1].Failure!, session.Cluster));
        return new CtlException($"no member is available: {string.Join("; ", reasons)}");
    }
}
