using System.Collections.Immutable;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Acl;

/// <summary><c>/v1/acl/token</c>: tokens. As in Consul, only a caller with <c>acl = "write"</c> sees secrets.</summary>
internal sealed class AclTokenEndpoint(
    AclStore acl,
    ConsulStore store,
    CatalogIndex index,
    ConsulOptions options,
    TimeProvider time
) : IConsulEndpoint
{
    // Stands in for the anonymous token until the first ACL command stores it.
    private static readonly Recorded<AclToken> UnusedAnonymous = new(
        AclToken.Anonymous,
        CreateRevision: 1,
        ModRevision: 1
    );

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/bootstrap", BootstrapAsync),
            new("PUT", "/v1/acl/token", CreateAsync),
            new("GET", "/v1/acl/token/", call => acl.QueryAsync(call, Access.Read, state => Get(call, state))),
            new("PUT", "/v1/acl/token/", call =>
                call.Argument.Split('/') is [var accessor, "clone"] ? CloneAsync(call, accessor) : UpdateAsync(call)
            ),
            new("DELETE", "/v1/acl/token/", call => acl.DeleteAsync(call, isToken: true)),
            new("GET", "/v1/acl/token/self", call =>
                acl.QueryAsync(call, Access.None, state => GetSelf(call, state.View))
            ),
            new("GET", "/v1/acl/tokens", call => acl.QueryAsync(call, Access.Read, state => List(call, state))),
        ];

    private long NowUnixMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    private TokenInfo Get(ConsulCall call, CallerView state)
    {
        if (call.Boolean("expanded"))
        {
            throw ConsulException.BadRequest("?expanded is not supported by PaxosStore: read the policies one by one");
        }

        var token = Find(state.View, call.Argument);
        return Describe(state.View, token, state.CanReadSecretOf(token.Record));
    }

    private TokenInfo GetSelf(ConsulCall call, KvView view)
    {
        var token = call.Token.Length > 0 ? new CatalogView(view).TokenOf(call.Token) : null;
        return Describe(view, token ?? throw AclStore.NotFound(), showsSecret: true);
    }

    private TokenInfo[] List(ConsulCall call, CallerView state)
    {
        var links = new AclLinks(state.View, options.Datacenter);
        var records = new CatalogView(state.View, index);
        var tokens =
            records.Token(AclToken.Anonymous.Accessor) is null ? [UnusedAnonymous]
            : call.Parameter("policy") is { Length: > 0 } policy ? records.TokensWithPolicy(policy)
            : records.Tokens;
        return
        [
            .. tokens
                .Where(token => !token.Record.HasExpired(NowUnixMs))
                .Select(token => links.Describe(token, state.CanReadSecretOf(token.Record)))
                // A description omits the deleted policies.
                .Where(token => call.Selects("policy", token.Policies.Select(link => link.ID)))
                .Where(token => call.Selects("role", token.Roles.Select(role => role.ID)))
                .Where(token => call.Selects("servicename", token.ServiceIdentities.Select(id => id.ServiceName)))
                .Where(token => call.Selects("authmethod", [token.AuthMethod])),
        ];
    }

    /// <summary>
    /// Consul gives the first token to anybody. Here that would open a closed API, so the caller must be root.
    /// </summary>
    private async Task BootstrapAsync(ConsulCall call)
    {
        var (view, caller) = await store.ReadAsync(call, ReadConsistency.Linearizable);
        Authenticator.ThrowIfError(view.Auth.Enabled ? KvErrorCode.None : KvErrorCode.AuthNotEnabled);
        var revision = new CatalogView(view).BootstrapRevision;
        if (revision > 0)
        {
            throw ConsulException.Forbidden(
                $"Permission denied: ACL bootstrap no longer allowed (reset index: {revision})"
            );
        }

        if (view.Auth.CheckAdmin(caller) != KvErrorCode.None)
        {
            throw ConsulException.Forbidden(
                "Permission denied: ACL bootstrap needs the store's root: set CONSUL_HTTP_AUTH=root:PASSWORD"
            );
        }

        var body = await call.ReadOptionalJsonAsync<BootstrapRequest>();
        var secret = UuidOrNew(body?.BootstrapSecret ?? "", "BootstrapSecret");
        var token = NewToken(new TokenInfo { Description = "Bootstrap Token (Global Management)" }, secret) with
        {
            Policies = [AclPolicy.Management.Id],
        };
        await SaveAsync(call, new AclTokenCommand(AclTokenMode.Bootstrap, [], token));
    }

    private async Task CreateAsync(ConsulCall call)
    {
        var state = await acl.ReadAsync(call, Access.Write);
        var body = await call.ReadJsonAsync<TokenInfo>();
        var isMigration = AclStore.IsMigration(call);
        if (body.AuthMethod.Length > 0 && !isMigration)
        {
            throw ConsulException.ServerError("AuthMethod field is disallowed outside of Login");
        }

        // A secret must be a UUID, except in a migration: Consul accepts any text as the secret of the initial token in
        // its configuration, and that token must keep working.
        var secret = isMigration && IsSecret(body.SecretID) ? body.SecretID : UuidOrNew(body.SecretID, "SecretID");
        await SaveAsync(call, ToCommand(state, AclTokenMode.Create, NewToken(body, secret), body));
    }

    private async Task UpdateAsync(ConsulCall call)
    {
        var state = await acl.ReadAsync(call, Access.Write);
        var body = await call.ReadJsonAsync<TokenInfo>();
        var token = FindAny(state.View, call.Argument)?.Record
            ?? throw ConsulException.ServerError($"Cannot find token \"{call.Argument}\"");
        DemandRootFor(state, TokenRoles.FindStoreRoles(state.View, token));
        if (!ConsulNames.AreEqual(body.AccessorID.IfEmpty(token.Accessor), token.Accessor))
        {
            throw ConsulException.BadRequest("Bad request: Token Accessor ID in URL and payload do not match");
        }

        if (IsSecret(body.SecretID) && body.SecretID != token.Secret)
        {
            throw ConsulException.ServerError("Changing a tokens SecretID is not permitted");
        }

        if (body.Local != token.IsLocal)
        {
            throw ConsulException.ServerError($"cannot toggle local mode of {token.Accessor}");
        }

        if (body.AuthMethod.IfEmpty(token.AuthMethod) != token.AuthMethod)
        {
            throw ConsulException.ServerError($"Cannot change AuthMethod of {token.Accessor}");
        }

        var expiry = GetExpiry(body);
        if (expiry != 0 && expiry != token.ExpiresUnixMs)
        {
            throw ConsulException.ServerError($"Cannot change expiration time of {token.Accessor}");
        }

        await SaveAsync(call, ToCommand(state, AclTokenMode.Update, token, body));
    }

    private async Task CloneAsync(ConsulCall call, string accessor)
    {
        var state = await acl.ReadAsync(call, Access.Write);
        var original = Find(state.View, accessor).Record;
        var roles = TokenRoles.FindStoreRoles(state.View, original);
        DemandRootFor(state, roles);
        if (original.AuthMethod.Length > 0)
        {
            throw ConsulException.ServerError("Cannot clone a token created from an auth method");
        }

        var body = await call.ReadOptionalJsonAsync<TokenInfo>() ?? new TokenInfo();
        var clone = original with
        {
            Accessor = ConsulIds.NewUuid(),
            Secret = ConsulIds.NewUuid(),
            Description = body.Description.IfEmpty(original.Description),
            CreatedUnixMs = NowUnixMs,
            Grants = roles.Contains(AuthState.Root) ? original.Grants : original.Grants.Remove(TokenRoles.RootLink),
        };
        await SaveAsync(call, new AclTokenCommand(AclTokenMode.Create, roles, clone));
    }

    private async Task SaveAsync(ConsulCall call, AclTokenCommand command)
    {
        var errors = new Dictionary<KvErrorCode, string>
        {
            [KvErrorCode.UserExists] = "Invalid Token: AccessorID or SecretID is already in use",
            [KvErrorCode.UserNotFound] = $"Cannot find token \"{command.Token.Accessor}\"",
            [KvErrorCode.RoleNotFound] = $"No such ACL role with name \"{string.Join("\" or \"", command.Roles)}\"",
            [KvErrorCode.AuthMethodNotFound] = AclAuthMethodEndpoint.DescribeMissing(command.Token.AuthMethod),
            [KvErrorCode.InvalidAuthManagement] = "ACL bootstrap no longer allowed",
        };
        var view = await acl.ExecuteAsync(call, command, errors);
        var reply = Describe(view, Find(view, command.Token.Accessor), showsSecret: true);
        await call.WriteJsonAsync(command.Mode == AclTokenMode.Bootstrap ? reply with { ID = reply.SecretID } : reply);
    }

    /// <summary>The reply to a write shows the secret, so whoever writes such a token could use its roles.</summary>
    private static void DemandRootFor(CallerView state, ImmutableArray<string> storeRoles)
    {
        if (storeRoles is [var role, ..] && !state.IsStoreRoot())
        {
            throw ConsulException.Forbidden(
                $"Permission denied: \"{role}\" is a role of the store, so only the store's root may write this token: "
                    + "set CONSUL_HTTP_AUTH=root:PASSWORD instead of a token, or run 'paxosctl user grant-role'"
            );
        }
    }

    private AclTokenCommand ToCommand(CallerView state, AclTokenMode mode, AclToken token, TokenInfo body)
    {
        var links = new AclLinks(state.View, options.Datacenter);
        var (roles, storeRoles) = links.ResolveRoles(body.Roles);
        DemandRootFor(state, storeRoles);
        var changed = token with
        {
            Description = body.Description,
            Policies = links.ResolvePolicies(body.Policies),
            Grants = [.. roles, .. links.ResolveIdentities(body)],
        };
        return new AclTokenCommand(mode, storeRoles, changed);
    }

    private AclToken NewToken(TokenInfo body, string secret) =>
        new(
            Accessor: UuidOrNew(body.AccessorID, "AccessorID"),
            Secret: secret,
            Description: body.Description,
            Policies: [],
            IsLocal: body.Local,
            CreatedUnixMs: NowUnixMs,
            ExpiresUnixMs: GetExpiry(body)
        )
        {
            AuthMethod = body.AuthMethod,
        };

    private static bool IsSecret(string text) =>
        text is not ("" or TokenInfo.HiddenSecret or TokenInfo.AnonymousSecret);

    private static Recorded<AclToken>? FindAny(KvView view, string accessor) =>
        new CatalogView(view).Token(accessor) ?? (accessor == AclToken.Anonymous.Accessor ? UnusedAnonymous : null);

    private Recorded<AclToken> Find(KvView view, string accessor) =>
        FindAny(view, accessor) is { } token && !token.Record.HasExpired(NowUnixMs) ? token : throw AclStore.NotFound();

    /// <summary>Returns the expiry in Unix milliseconds, or 0 if the token never expires.</summary>
    private long GetExpiry(TokenInfo body)
    {
        var now = NowUnixMs;
        long expiry;
        if (body.ExpirationTTL != TimeSpan.Zero)
        {
            expiry = now + (long)body.ExpirationTTL.TotalMilliseconds;
        }
        else if (body.ExpirationTime is { Year: > 1 } date)
        {
            expiry = new DateTimeOffset(date.ToUniversalTime()).ToUnixTimeMilliseconds();
        }
        else
        {
            // Go's zero time, in the year 1, also means no expiry.
            return 0;
        }

        if (expiry > DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())
        {
            throw ConsulException.ServerError("ExpirationTime is too far in the future");
        }

        return expiry > now ? expiry : throw ConsulException.ServerError("ExpirationTime cannot be before CreateTime");
    }

    private static string UuidOrNew(string text, string field)
    {
        var id = text.IfEmpty(ConsulIds.NewUuid());
        return ConsulIds.IsUuid(id)
            ? id
            : throw ConsulException.ServerError($"Invalid Token: {field} is not a valid UUID");
    }

    private TokenInfo Describe(KvView view, Recorded<AclToken> token, bool showsSecret) =>
        new AclLinks(view, options.Datacenter).Describe(token, showsSecret);
}
