using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>
/// Reads and writes ACL records. While the Consul API is open, ACLs are disabled for all but the store's
/// administrators, who can prepare tokens before they close it.
/// </summary>
internal sealed class AclStore(ConsulStore store)
{
    internal static ConsulException NotFound() => ConsulException.Forbidden("ACL not found");

    /// <exception cref="KvException">ACLs are disabled, or the caller lacks the access to them.</exception>
    internal async ValueTask<CallerView> ReadAsync(ConsulCall call, Access access)
    {
        var state = await store.ReadAsync(call, ReadConsistency.Linearizable);
        Demand(state, access);
        return state;
    }

    /// <summary>Whether <c>paxosctl migrate</c> sends a record with the IDs that it had in Consul.</summary>
    internal static bool IsMigration(ConsulCall call) => call.Has("keep-id");

    /// <summary>Returns the ID under which a request writes a policy, a role or a binding rule.</summary>
    internal static string ChooseId(ConsulCall call, string kind, string idInBody, bool isNew)
    {
        var newId = IsMigration(call) && ConsulIds.IsUuid(idInBody) ? idInBody : ConsulIds.NewUuid();
        var id = isNew ? newId : call.Argument;
        return ConsulNames.AreEqual(idInBody.IfEmpty(id), id)
            ? id.ToLowerInvariant()
            : throw ConsulException.BadRequest($"Bad request: {kind} ID in URL and payload do not match");
    }

    /// <summary>Answers a query that blocks until any ACL record changes.</summary>
    internal Task QueryAsync<T>(ConsulCall call, Access access, Func<CallerView, T> query)
    {
        return store.QueryAsync(call, state =>
        {
            Demand(state, access);
            var index = new CatalogView(state.View).LastChange(CatalogTopic.Acl);
            return new BlockingResult(index, CatalogTopic.Acl.Range, () => call.WriteJsonAsync(query(state)));
        });
    }

    /// <summary>Executes a command and returns a state that includes it.</summary>
    /// <param name="call">The request.</param>
    /// <param name="command">The command.</param>
    /// <param name="errors">Consul's messages for the errors that the command can cause.</param>
    internal async ValueTask<KvView> ExecuteAsync(
        ConsulCall call,
        AclCommand command,
        Dictionary<KvErrorCode, string> errors
    )
    {
        try
        {
            await store.ExecuteAsync(call, command);
            return store.View;
        }
        catch (KvException e) when (errors.TryGetValue(e.Code, out var message))
        {
            throw ConsulException.ServerError(message);
        }
    }

    internal async Task DeleteAsync(ConsulCall call, bool isToken)
    {
        var builtIn = isToken ? "anonymous token" : "builtin policy";
        var command = new AclDeleteCommand(isToken, call.Argument.ToLowerInvariant());
        await ExecuteAsync(
            call,
            command,
            new() { [KvErrorCode.InvalidAuthManagement] = $"Delete operation not permitted on the {builtIn}" }
        );
        await call.WriteJsonAsync(true);
    }

    /// <summary>Validates the name of a policy, a role or an auth method.</summary>
    internal static void ValidateName(string kind, string name, int maxLength)
    {
        if (name.Length == 0)
        {
            throw ConsulException.ServerError($"Invalid {kind}: no Name is set");
        }

        if (name.Length > maxLength || !ConsulNames.IsIdentifier(name))
        {
            throw ConsulException.ServerError(
                $"Invalid {kind}: invalid Name. Only alphanumeric characters, '-' and '_' are allowed"
            );
        }
    }

    private static void Demand(CallerView state, Access access)
    {
        if (state.IsUnrestricted)
        {
            throw new KvException(KvErrorCode.AuthNotEnabled);
        }

        if (access != Access.None)
        {
            Authenticator.ThrowIfError(state.View.Auth.Check(state.Caller, access, AclRule.KeyOf(AclResource.Acl, "")));
        }
    }
}
