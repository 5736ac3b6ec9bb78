using System.Net;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Http;

/// <summary>
/// Verifies the node that a request names. The agent's token must have write access to that node. It grants nothing
/// else: the request still runs with the client's own credentials.
/// </summary>
internal sealed class AgentAuthenticator(Authenticator authenticator)
{
    /// <summary>Returns null for a request that no agent forwarded.</summary>
    internal async ValueTask<AgentIdentity?> AuthenticateAsync(ConsulCall call)
    {
        var node = ConsulNames.CheckLength(call.Headers[AgentProtocol.NodeHeader].ToString());

        // A caller's own rights concern no node. An agent whose token is refused can thus still serve its host.
        if (node.Length == 0 || call.Path == AgentProtocol.RightsPath)
        {
            return null;
        }

        if (!IPAddress.TryParse(call.Headers[AgentProtocol.AddressHeader].ToString(), out var address))
        {
            throw ConsulException.BadRequest($"{AgentProtocol.AddressHeader} must be an IP address");
        }

        var agent = new AgentIdentity(node, address.ToString());
        var catalog = await AuthorizeAsync(call, node);
        var isAlive = AgentLease.Find(catalog, node) is { Status: CheckStatus.Passing };
        if (isAlive && catalog.Node(node)!.Record.Address is var holder && holder != agent.Address)
        {
            throw new ConsulException(
                StatusCodes.Status409Conflict,
                $"Node name \"{node}\" is in use by the agent at {holder}: choose another with --node"
            );
        }

        return agent;
    }

    private async ValueTask<CatalogView> AuthorizeAsync(ConsulCall call, string node)
    {
        // IsDefault makes fair queues and limits count this connection by its address instead of by the token's user.
        // Many hosts may use the same agent token, and all their clients would otherwise share one user's part.
        var credentials = new Credentials
        {
            Api = ClientApi.Consul,
            Secret = call.Headers[AgentProtocol.TokenHeader].ToString(),
            IsDefault = true,
        };
        try
        {
            var store = authenticator.For(
                ChangeSource.Consul,
                () => credentials,
                isLong: false,
                call.Account,
                call.Aborted
            );
            var state = await store.ReadAsync(ReadConsistency.Serializable, call.Aborted);
            var key = AclRule.KeyOf(AclResource.Node, node);
            Authenticator.ThrowIfError(state.View.Auth.Check(state.Caller, Access.Write, key));
            return new CatalogView(state.View);
        }
        catch (KvException e) when (ConsulException.From(e).Status == StatusCodes.Status403Forbidden)
        {
            throw ConsulException.Forbidden(
                $"{AgentProtocol.AgentDenied} with write access to node \"{node}\" in --token-file"
            );
        }
    }
}
