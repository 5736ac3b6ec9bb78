using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.AgentSupport;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Applies a program's change to the catalog, if a server answers, and then to the host's state.</summary>
internal sealed class HostWriter(
    HostStore host,
    ServerClient client,
    SyncLoop sync,
    AgentOptions options,
    TimeProvider time
)
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Makes a change. If the servers refuse it, the program gets their error and nothing changes. If no server
    /// answers, the change takes effect on this host, and a later sync writes it to the catalog. So does a withdrawal
    /// that the store can't take: a full store must not keep traffic on a service that is shutting down. An agent
    /// without a data directory confirms only what the catalog has, because it would forget the rest at a restart.
    /// </summary>
    /// <param name="write">The change in the catalog.</param>
    /// <param name="change">Checks the caller's rights, and returns the next state. It may run more than once.</param>
    /// <param name="aborted">Signals that the program has left.</param>
    /// <exception cref="ConsulException">The agent or a server has refused the change.</exception>
    internal async Task WriteAsync(CatalogWrite write, Func<HostState, HostState> change, CancellationToken aborted)
    {
        await host.CatalogTurn.WaitAsync(aborted);
        try
        {
            var before = host.Current;
            if (!ReferenceEquals(change(before), before))
            {
                await PutAndCommitAsync(write, change, aborted);
            }
        }
        finally
        {
            host.CatalogTurn.Release();
        }
    }

    /// <summary>Waits for a sync, so that the program finds its change in the catalog if a server answers.</summary>
    internal async Task FlushAsync(CancellationToken aborted)
    {
        Task synced = sync.RequestAsync();
        await synced
            .WaitAsync(client.Shorten(Patience), time, aborted)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task PutAndCommitAsync(
        CatalogWrite write,
        Func<HostState, HostState> change,
        CancellationToken aborted
    )
    {
        ConsulException? refusal = null;
        try
        {
            var reply = await client.TryPutAsync(write.Path, write.Body, write.By, client.Shorten(Patience), aborted);
            if (reply is null && options.DataDirectory is null)
            {
                throw ConsulException.ServerError(
                    "No member answers, and the agent can't keep the change: retry, or start the agent with --data-dir"
                );
            }
        }
        catch (ConsulException e) when (write.IsWithdrawal && !RefusesCaller(e))
        {
            refusal = e;
        }

        host.Commit(change, mayGrow: write.IsRegistration, write.IsWithdrawal);
        if (refusal is not null)
        {
            throw new ConsulException(
                refusal.Status,
                $"{refusal.Message}; the change is in effect on this host, but not in the catalog"
            );
        }
    }

    /// <summary>A refusal of the agent itself, like a full store, must not keep traffic on a service.</summary>
    private static bool RefusesCaller(ConsulException e) =>
        e.Status is < StatusCodes.Status500InternalServerError and not StatusCodes.Status409Conflict
        && !e.Message.Contains(AgentProtocol.AgentDenied, StringComparison.Ordinal);
}
