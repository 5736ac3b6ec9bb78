using System.Collections.Immutable;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/status/</c> and <c>/v1/operator/</c>: the leader, the members and their health.</summary>
internal sealed class OperatorEndpoint(ConsulStore store, ConsulOptions options, HealthMonitor monitor)
    : IConsulEndpoint
{
    private const int MaxImportedKeys = 128;

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/status/leader", GetLeaderAsync),
            new("GET", "/v1/status/peers", ListPeersAsync),
            new("GET", "/v1/operator/raft/configuration", GetConfigurationAsync),
            new("GET", "/v1/operator/autopilot/health", GetHealthAsync),
            new("GET", "/v1/operator/autopilot/state", GetStateAsync),
            new("PUT", "/v1/operator/migration", BeginMigrationAsync),
            new("PUT", "/v1/operator/keys", ImportKeysAsync),
            new("PUT", "/v1/operator/check", ImportCheckAsync),
        ];

    /// <summary>Agents choose a server by this route, so a member that is still catching up names no leader.</summary>
    private Task GetLeaderAsync(ConsulCall call) =>
        call.WriteJsonAsync(store.HasState ? RaftServer.LeaderAddress(store.Status) : "");

    private Task ListPeersAsync(ConsulCall call) =>
        call.WriteJsonAsync(store.Status.Members.Select(RaftServer.AddressOf).ToArray());

    private async Task GetConfigurationAsync(ConsulCall call)
    {
        var catalog = await store.ReadLocalCatalogAsync(call);
        catalog.Demand(AclResource.Operator);
        var status = store.Status;
        var servers = status.Members.Select(member => new RaftServer(member, status));
        await call.WriteJsonAsync(new RaftConfiguration([.. servers]));
    }

    private async Task GetHealthAsync(ConsulCall call)
    {
        var health = await ExamineAsync(call);
        await call.WriteJsonAsync(
            health,
            health.Healthy ? StatusCodes.Status200OK : StatusCodes.Status429TooManyRequests
        );
    }

    private async Task GetStateAsync(ConsulCall call) =>
        await call.WriteJsonAsync(new AutopilotState(await ExamineAsync(call)));

    /// <summary>
    /// A healthy cluster has a quorum and no alarm, and all members are reachable and have disk space. Read
    /// replicas do not count, because rolling restarts wait for this result.
    /// </summary>
    private async Task<ClusterHealth> ExamineAsync(ConsulCall call)
    {
        var catalog = await store.ReadLocalCatalogAsync(call);
        catalog.Demand(AclResource.Operator);
        var hasQuorum = await HasQuorumAsync(call);
        var acceptsWrites = hasQuorum && store.View.RaisedAlarms.Count == 0;
        var status = store.Status;
        return new ClusterHealth(
            Healthy: acceptsWrites && status.Members.All(member => member.IsHealthy || member.IsReplica),
            FailureTolerance: hasQuorum ? monitor.Diagnose(withNames: false).Tolerance : 0,
            Servers: [.. status.Members.Select(member => new ServerHealth(member, status, acceptsWrites))]
        );
    }

    /// <summary>
    /// Not one of Consul's routes: <c>paxosctl migrate</c> calls it, so that no index goes back and no session is
    /// refused that Consul would grant.
    /// </summary>
    private async Task BeginMigrationAsync(ConsulCall call)
    {
        var index = call.Number("above") ?? throw ConsulException.BadRequest("Invalid value for ?above");
        if (call.Duration("session-ttl-min") is not { Ticks: >= 0 } minTtl)
        {
            throw ConsulException.BadRequest("Invalid value for ?session-ttl-min");
        }

        var minTtlMs = (long)Math.Ceiling(minTtl.TotalMilliseconds);
        await store.ExecuteAsync(call, new ConsulMigrationCommand(long.CreateSaturating(index), minTtlMs));
        await call.WriteJsonAsync(true);
    }

    /// <summary>
    /// Not one of Consul's routes: <c>paxosctl migrate</c> writes keys with their lock index. Each gets a revision of
    /// its own, so that they keep their order of creation.
    /// </summary>
    private async Task ImportKeysAsync(ConsulCall call)
    {
        var (view, caller) = await store.ReadAsync(call, ReadConsistency.Linearizable);
        Authenticator.ThrowIfError(view.Auth.CheckAdmin(caller));

        // Allow twice the usual size. The values are in base64, so one that is just within the limit needs a larger
        // body.
        await call.ReadBodyAsync(2 * options.MaxRequestBytes);
        var keys = await call.ReadJsonAsync<ImportedKey[]>();
        if (keys.Length > MaxImportedKeys || Array.Exists(keys, key => key is not { Key: [not '/', ..] }))
        {
            throw ConsulException.BadRequest($"Send at most {MaxImportedKeys} keys, whose names begin with no slash");
        }

        if (Array.Find(keys, key => key.Value.Length > options.MaxRequestBytes) is { } large)
        {
            throw ConsulException.TooLarge($"The value of {large.Key} is too large; raise --max-request-bytes");
        }

        ImmutableArray<KvCommand> rest = [.. keys.Select(key => new ConsulTxnCommand([key.ToOp()]))];
        while (!rest.IsEmpty)
        {
            var results = ((SequenceResult)await store.ExecuteAsync(call, new SequenceCommand(rest))).Results;
            if (results.Any(result => result.OrThrow(store.View) is not ConsulTxnResult { Failures.IsEmpty: true }))
            {
                throw ConsulException.Forbidden(ConsulException.Denied);
            }

            rest = rest[results.Length..];
        }

        await call.WriteJsonAsync(true);
    }

    /// <summary>
    /// Not one of Consul's routes: <c>paxosctl migrate</c> registers a check as the agent of <c>?node</c> would.
    /// </summary>
    private async Task ImportCheckAsync(ConsulCall call)
    {
        var state = await store.ReadAsync(call, ReadConsistency.Linearizable);
        var (view, caller) = state;
        Authenticator.ThrowIfError(view.Auth.CheckAdmin(caller));
        var node = store.OpenCatalog(state).FindAnyNode(call.Parameter("node"))?.Record
            ?? throw ConsulException.BadRequest("Invalid value for ?node: register the node first");
        var check = (await call.ReadJsonAsync<CheckRegistration>()).ToRecord(node.Name, "Bad check status");
        if (check.Id.Length == 0)
        {
            throw ConsulException.BadRequest("Missing check name");
        }

        await store.ExecuteAsync(
            call,
            new CatalogRegisterCommand(
                node,
                KeepsNode: true,
                Service: null,
                [check],
                KeepsStatus: true,
                ReplacesChecks: false
            )
        );
        await call.WriteJsonAsync(true);
    }

    private async ValueTask<bool> HasQuorumAsync(ConsulCall call)
    {
        try
        {
            await store.ReadAsync(call, ReadConsistency.Linearizable);
            return true;
        }
        catch (KvException e)
            when (e.Code
                    is KvErrorCode.Timeout
                        or KvErrorCode.NoLeader
                        or KvErrorCode.LeaderChanged
                        or KvErrorCode.OutOfService
            )
        {
            return false;
        }
    }
}
