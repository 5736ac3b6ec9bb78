using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary>The routes that only agents call.</summary>
internal sealed class AgentSyncEndpoint(ConsulStore store, IKvStore unguarded) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", AgentProtocol.SyncPath, SyncAsync),
            new("PUT", AgentProtocol.ManifestPath, ReplaceManifestAsync),
            new("PUT", AgentProtocol.ReloadPath, AuthorizeReloadAsync),
        ];

    private async Task SyncAsync(ConsulCall call)
    {
        var (agent, catalog) = await AuthorizeAsync(call, AclResource.Node);
        var request = await ReadAsync(call, AgentJson.Default.SyncRequest);
        if (!request.Results.All(IsValid))
        {
            throw ConsulException.BadRequest("Invalid check result");
        }

        await store.ExecuteAsync(call, CreateRenewal(agent, catalog));
        var results = request.Results.DistinctBy(result => result.Id, StringComparer.OrdinalIgnoreCase);
        await Task.WhenAll(results.Select(result => WriteResultAsync(agent, catalog, result, call.Aborted)));

        var reply = CreateReply(agent, store.View, request.Version);
        var body = JsonSerializer.SerializeToUtf8Bytes(reply, AgentJson.Default.SyncReply);
        await call.WriteAsync(body, "application/json");

        static bool IsValid(CheckState? result) =>
            result is { Output.Length: <= AgentProtocol.MaxOutputLength } && Enum.IsDefined(result.Status);
    }

    /// <summary>Removes what the agent's files no longer define, then stores the new manifest.</summary>
    private async Task ReplaceManifestAsync(ConsulCall call)
    {
        var (agent, catalog) = await AuthorizeAsync(call, AclResource.Node);
        var manifest = await ReadAsync(call, AgentJson.Default.FileManifest);
        if (manifest.Services.Concat(manifest.Checks).Any(string.IsNullOrEmpty))
        {
            throw ConsulException.BadRequest("The manifest has an empty ID");
        }

        var stored = AgentLease.Find(catalog, agent.Node)?.Definition ?? "";
        if (stored.Length > 0)
        {
            var previous = JsonSerializer.Deserialize(stored, AgentJson.Default.FileManifest)!;
            foreach (var id in previous.Services.Except(manifest.Services, StringComparer.OrdinalIgnoreCase))
            {
                await store.ExecuteAsync(call, new CatalogDeregisterCommand(agent.Node, ServiceId: id, CheckId: ""));
            }

            foreach (var id in previous.Checks.Except(manifest.Checks, StringComparer.OrdinalIgnoreCase))
            {
                await store.ExecuteAsync(call, new CatalogDeregisterCommand(agent.Node, ServiceId: "", CheckId: id));
            }
        }

        var json = JsonSerializer.Serialize(manifest, AgentJson.Default.FileManifest);
        await store.ExecuteAsync(call, CreateRegistration(agent, catalog, json));
        await call.WriteEmptyAsync();
    }

    /// <summary>The agent reloads its files when the server allows the client to ask for that.</summary>
    private async Task AuthorizeReloadAsync(ConsulCall call)
    {
        if (call.Agent is null)
        {
            throw ConsulException.ServerError(
                "A PaxosStore server reads no service files: use consul services register, or run an agent"
            );
        }

        await AuthorizeAsync(call, AclResource.Agent);
        await call.WriteEmptyAsync();
    }

    /// <summary>Checks the client's own token, because an agent forwards these routes like any other.</summary>
    private async Task<(AgentIdentity Agent, CatalogView Catalog)> AuthorizeAsync(ConsulCall call, AclResource resource)
    {
        var agent = call.Agent ?? throw ConsulException.BadRequest("Only an agent may use this endpoint");
        var catalog = store.OpenCatalog(await store.ReadAsync(call, ReadConsistency.Linearizable));
        catalog.Demand(resource, agent.Node, Access.Write);
        return (agent, catalog.Records);
    }

    private async Task WriteResultAsync(
        AgentIdentity agent,
        CatalogView catalog,
        CheckState result,
        CancellationToken cancellation
    )
    {
        var check = catalog.Check(agent.Node, result.Id);
        if (check is null || check.ModRevision != result.Revision || !AgentLease.IsRunByAgent(catalog, check.Record))
        {
            return;
        }

        try
        {
            // Write as the member. The agent probes for every service on its node, but does not have their tokens.
            var command = new CheckStatusCommand(agent.Node, result.Id, result.Status, result.Output, result.Revision);
            await unguarded.ExecuteAsync(command with { Caller = Caller.Member }, cancellation);
        }
        catch (KvException e) when (e.Code == KvErrorCode.CheckNotFound)
        {
            // A client has just removed the check. The reply tells the agent.
        }
    }

    private static CatalogCommand CreateRenewal(AgentIdentity agent, CatalogView catalog)
    {
        var lease = AgentLease.Find(catalog, agent.Node);
        if (lease is null || catalog.Node(agent.Node)!.Record.Address != agent.Address)
        {
            return CreateRegistration(agent, catalog, lease?.Definition ?? "");
        }

        // Renew with a status update instead of a registration. A full store refuses registrations, so the agent's
        // lease would expire and its host would lose its locks.
        var alive = AgentLease.Create(agent.Node);
        return new CheckStatusCommand(agent.Node, alive.Id, alive.Status, alive.Output, Definition: 0);
    }

    private static CatalogRegisterCommand CreateRegistration(AgentIdentity agent, CatalogView catalog, string manifest)
    {
        var node = catalog.Node(agent.Node)?.Record ?? new NodeInfo { Node = agent.Node }.ToRecord();
        return new CatalogRegisterCommand(
            node with
            {
                Address = agent.Address,
                IsImplied = false,
            },
            KeepsNode: false,
            Service: null,
            Checks: [AgentLease.Create(node.Name) with { Definition = manifest }],
            KeepsStatus: false,
            ReplacesChecks: false
        );
    }

    private static SyncReply CreateReply(AgentIdentity agent, KvView view, string knownVersion)
    {
        var catalog = new CatalogView(view);
        var checks = catalog
            .ChecksOf(agent.Node)
            .Where(check => AgentLease.IsRunByAgent(catalog, check.Record))
            .Select(check => new AssignedCheck(
                check.Record.Definition,
                new CheckState(check.Record.Id, check.ModRevision, check.Record.Status, check.Record.Output)
            ))
            .ToArray();

        // The count and the highest revision identify the set of checks: a removal lowers the count, and any other
        // change raises the highest revision.
        var version = $"{checks.Length}-{checks.Select(check => check.Stored.Revision).DefaultIfEmpty().Max()}";
        var hasManifest = AgentLease.Find(catalog, agent.Node) is { Definition.Length: > 0 };
        return new SyncReply(version, version == knownVersion ? null : checks, hasManifest, view.Cluster.Incarnation);
    }

    private static async Task<T> ReadAsync<T>(ConsulCall call, JsonTypeInfo<T> type)
    {
        try
        {
            var body = await call.ReadBodyAsync();
            return JsonSerializer.Deserialize(body, type) ?? throw new JsonException("the body is null");
        }
        catch (JsonException e)
        {
            throw ConsulException.BadRequest("Request decode failed: " + e.Message);
        }
    }
}
