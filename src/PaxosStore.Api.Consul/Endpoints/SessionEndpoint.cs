using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/session/</c>: the sessions that hold locks.</summary>
internal sealed class SessionEndpoint(ConsulStore store, ClientNodes nodes, MemberLease lease, ConsulOptions options)
    : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/session/create", CreateAsync),
            new("PUT", "/v1/session/destroy/", DestroyAsync),
            new("PUT", "/v1/session/renew/", RenewAsync),
            new("GET", "/v1/session/info/", GetAsync),
            new("GET", "/v1/session/node/", ListByNodeAsync),
            new("GET", "/v1/session/list", ListAsync),
        ];

    private async Task CreateAsync(ConsulCall call)
    {
        var body = await call.ReadOptionalJsonAsync<SessionInfo>() ?? new SessionInfo();
        var command = await CreateCommandAsync(call, body);
        var session = command.Session;
        try
        {
            var result = (SessionResult)
                await lease.CoverAsync(session.Node, () => store.ExecuteAsync(call, command), call.Aborted);
            await call.WriteJsonAsync(new CreatedId(ConsulIds.FormatSession(result.Session.Id)));
        }
        catch (KvException e) when (e.Code == KvErrorCode.NodeNotFound)
        {
            throw ConsulException.ServerError("Missing node registration");
        }
        catch (KvException e) when (e.Code == KvErrorCode.CheckNotFound)
        {
            throw ConsulException.ServerError($"Missing check '{FindCheck(session, status: null)}' registration");
        }
        catch (KvException e) when (e.Code == KvErrorCode.CheckCritical)
        {
            var check = FindCheck(session, CheckStatus.Critical);
            throw ConsulException.ServerError($"Check '{check}' is in critical state");
        }
    }

    private async Task RenewAsync(ConsulCall call)
    {
        var id = ConsulIds.ParseSession(call.Argument);
        try
        {
            await store.ExecuteAsync(call, new SessionRenewCommand(id));
        }
        catch (KvException e) when (e.Code == KvErrorCode.SessionNotFound)
        {
            throw ConsulException.NotFound($"Session id '{call.Argument}' not found");
        }

        await call.WriteJsonAsync(Array.ConvertAll(Find(new CatalogView(store.View), id), SessionInfo.From));
    }

    private async Task DestroyAsync(ConsulCall call)
    {
        await store.ExecuteAsync(call, new SessionDestroyCommand(ConsulIds.ParseSession(call.Argument)));
        await call.WriteJsonAsync(true);
    }

    private Task GetAsync(ConsulCall call)
    {
        var id = ConsulIds.ParseSession(call.Argument);
        return store.QueryAsync(call, CatalogTopic.Sessions, catalog =>
            Find(catalog.Records, id)
                .Where(session => catalog.CanRead(AclResource.Session, session.Record.Node))
                .Select(SessionInfo.From)
                .ToArray()
        );
    }

    private Task ListByNodeAsync(ConsulCall call)
    {
        var node = call.RequireArgument("Missing node name");
        return store.QueryAsync(call, CatalogTopic.Sessions, catalog =>
            catalog
                .Records.SessionsOf(node, session => catalog.CanRead(AclResource.Session, session.Node))
                .Select(SessionInfo.From)
                .ToArray()
        );
    }

    private Task ListAsync(ConsulCall call) =>
        store.QueryAsync(call, CatalogTopic.Sessions, catalog =>
            catalog
                .Records.SessionsWhere(session => catalog.CanRead(AclResource.Session, session.Node))
                .Select(SessionInfo.From)
                .ToArray()
        );

    /// <summary>Resolves the session's node, by default the client's, and adds it unless its record lasts.</summary>
    private async ValueTask<SessionCreateCommand> CreateCommandAsync(ConsulCall call, SessionInfo body)
    {
        var session = body.ToRecord(new CatalogView(store.View).GetMinSessionTtl(options.MinSessionTtl));
        var catalog = await store.ReadLocalCatalogAsync(call);
        var own = nodes.Find(catalog, call);
        var isOwn = ConsulNames.AreEqual(body.Node.IfEmpty(own.Name), own.Name);
        if ((isOwn ? own : catalog.FindAnyNode(body.Node)?.Record) is not { } node)
        {
            return new SessionCreateCommand(session);
        }

        if (isOwn)
        {
            await lease.NoteAliveAsync(node.Name, call.Aborted);
        }

        var isLasting = !node.IsImplied && catalog.Records.Node(node.Name) is not null;
        return new SessionCreateCommand(session with { Node = node.Name }, isLasting ? null : node);
    }

    /// <summary>
    /// Finds the check that prevented the session's creation: one with the given status, or a missing one if the status
    /// is null.
    /// </summary>
    private string FindCheck(CatalogSession session, CheckStatus? status)
    {
        var records = new CatalogView(store.View);
        var checks = session.DistinctChecks().Where(id => id != CatalogCheck.NodeAlive);
        return checks.FirstOrDefault(
            id => records.Check(session.Node, id)?.Record.Status == status,
            CatalogCheck.NodeAlive
        );
    }

    private static Recorded<CatalogSession>[] Find(CatalogView records, long id) =>
        records.Session(id) is { } session ? [session] : [];
}
