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
    EndpointStatus? Status,
    PaxosStoreException? Failure
)
{
    /// <summary>Gets whether <see cref="FindServingAsync"/> has made a linearizable read on the member.</summary>
    internal bool IsCurrent { get; private init; }

    /// <exception cref="PaxosStoreException">The member refused the request.</exception>
    internal static async Task<MemberProbe> SendAsync(CommandContext context, Uri endpoint)
    {
        var client = context.Cluster.Connect(endpoint);
        try
        {
            return new(endpoint, client, await client.Maintenance.GetStatusAsync(context.Cancellation), null);
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
        {
            return new(endpoint, client, null, e);
        }
    }

    /// <summary>
    /// Returns the first voter that has applied every acknowledged write, or else another such member, or else the
    /// first that answers. A member that has a leader can still lag, for example with a full disk.
    /// </summary>
    /// <exception cref="CtlException">No endpoint answers.</exception>
    internal static async Task<MemberProbe> FindServingAsync(CommandContext context)
    {
        var probes = new List<MemberProbe>();
        foreach (var endpoint in context.Cluster.Endpoints)
        {
            var probe = await SendAsync(context, endpoint);
            probe = probe with { IsCurrent = probe.Status is { LeaderId: not 0 } && await probe.TryReadAsync(context) };
            if (probe is { IsCurrent: true, Status.IsVoting: true })
            {
                return probe;
            }

            probes.Add(probe);
        }

        return probes.Find(probe => probe.IsCurrent)
            ?? probes.Find(probe => probe.Status is not null)
            ?? throw CreateNoneAvailable(context, probes.ConvertAll(probe => probe.Failure!));
    }

    internal static CtlException CreateNoneAvailable(
        CommandContext context,
        IReadOnlyList<PaxosStoreException> failures
    )
    {
        var reasons = failures
            .SkipLast(1)
            .Select(failure => failure.Reason)
            .Append(Hints.Explain(failures[^1], context.Cluster));
        return new CtlException($"no member is available: {string.Join("; ", reasons)}");
    }

    private async Task<bool> TryReadAsync(CommandContext context)
    {
        try
        {
            await Client.Members.ListAsync(serializable: false, context.Cancellation);
            return true;
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
        {
            return false;
        }
    }
}
