using System.Text;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Acl;

/// <summary><c>/v1/acl/login</c> and <c>logout</c>: a workload exchanges a JWT for a token, and returns it.</summary>
internal sealed class AclLoginEndpoint(
    AclStore acl,
    ConsulStore store,
    Authenticator authenticator,
    JwtVerifiers verifiers,
    ConsulOptions options,
    TimeProvider time
) : IConsulEndpoint
{
    // These limits are small, because a login needs no token, and its metadata is stored in the token's description.
    private const int MaxBodyBytes = 64 << 10;
    private const int MaxDescriptionLength = 2 << 10;

    // An auth method may have one token for each 16 KiB of the store's memory limit. A token takes at most a quarter of
    // that, so a client that logs in over and over cannot fill the store.
    private const int LimitBytesPerToken = 16 << 10;

    private static readonly Credentials Anonymous = new() { Api = ClientApi.Consul, Secret = "" };

    public IEnumerable<ConsulRoute> Routes =>
        [new("POST", "/v1/acl/login", LoginAsync), new("POST", "/v1/acl/logout", LogoutAsync)];

    private static string Describe(IReadOnlyDictionary<string, string> meta) =>
        "token created via login"
        + (
            meta.Count == 0
                ? ""
                : ": "
                    + Encoding.UTF8.GetString(
                        ConsulJson.Serialize<IReadOnlyDictionary<string, string>>(StringMaps.ToStored(meta))
                    )
        );

    private async Task LoginAsync(ConsulCall call)
    {
        // Ignore the request's token. A client that logs in again may still send its expired one, which would get the
        // login refused.
        call.Store = authenticator.For(ChangeSource.Consul, () => Anonymous, isLong: false, call.Account, call.Aborted);
        await call.ReadBodyAsync(MaxBodyBytes);
        var body = await call.ReadJsonAsync<LoginRequest>();
        var description = Describe(body.Meta);
        if (description.Length > MaxDescriptionLength)
        {
            throw ConsulException.BadRequest(
                $"Meta is too large: it may take {MaxDescriptionLength} characters as JSON"
            );
        }

        var (method, verifier) = await FindMethodAsync(call, body.AuthMethod);
        var claims = await verifier.VerifyAsync(body.BearerToken, call.Aborted);
        var token = await BindAsync(call, method, verifier.Settings, claims) with { Description = description };
        await call.Store.ExecuteVerifiedAsync(new AclTokenCommand(AclTokenMode.Create, [], token), call.Aborted);
        var view = store.View;
        var stored = new CatalogView(view).Token(token.Accessor) ?? throw AclStore.NotFound();
        await call.WriteJsonAsync(new AclLinks(view, options.Datacenter).Describe(stored, showsSecret: true));
    }

    /// <summary>Returns no view, which the request would keep while it waits for the issuer's keys.</summary>
    private async Task<(AuthMethodInfo Method, JwtVerifier Verifier)> FindMethodAsync(ConsulCall call, string name)
    {
        var records = new CatalogView((await acl.ReadAsync(call, Access.None)).View);
        var method = records.AuthMethod(name)
            ?? throw ConsulException.Forbidden($"ACL not found: auth method \"{name}\" not found");
        return (AuthMethodInfo.From(method), verifiers.Get(records, method));
    }

    private async Task<AclToken> BindAsync(
        ConsulCall call,
        AuthMethodInfo method,
        JwtSettings settings,
        LoginClaims claims
    )
    {
        var view = (await store.ReadAsync(call, ReadConsistency.Serializable)).View;
        var records = new CatalogView(view);
        if (records.AuthMethod(method.Name)?.ModRevision != method.ModifyIndex)
        {
            throw ConsulException.ServerError("The auth method has changed during the login: try again");
        }

        var (policies, grants) = Bindings.Of(records, method.Name, settings, claims, options.Datacenter, call.Account);
        if (policies.IsEmpty && grants.IsEmpty)
        {
            throw ConsulException.Forbidden($"{ConsulException.Denied}: no binding rule gives this JWT anything");
        }

        var maxTokens = view.Cluster.Settings.Limit.MemoryBytes / LimitBytesPerToken;
        if (records.CountTokensOf(method.Name) >= maxTokens)
        {
            throw new ConsulException(
                StatusCodes.Status429TooManyRequests,
                $"The auth method has {maxTokens} tokens, the most for this store: log out or delete the unused ones, "
                    + "and set its MaxTokenTTL"
            );
        }

        var now = time.GetUtcNow().ToUnixTimeMilliseconds();
        return new AclToken(
            Accessor: ConsulIds.NewUuid(),
            Secret: ConsulIds.NewUuid(),
            Description: "",
            policies,
            IsLocal: method.TokenLocality != "global",
            CreatedUnixMs: now,
            ExpiresUnixMs: method.MaxTokenTTL == TimeSpan.Zero ? 0 : now + (long)method.MaxTokenTTL.TotalMilliseconds
        )
        {
            Grants = grants,
            AuthMethod = method.Name,
        };
    }

    private async Task LogoutAsync(ConsulCall call)
    {
        var command = new AclDeleteCommand(IsToken: true, await FindOwnAccessorAsync(call));
        await store.ForCaller(call).ExecuteVerifiedAsync(command, call.Aborted);
        await call.WriteJsonAsync(true);
    }

    private async Task<string> FindOwnAccessorAsync(ConsulCall call)
    {
        var records = new CatalogView((await acl.ReadAsync(call, Access.None)).View);
        var token = (call.Token.Length > 0 ? records.TokenOf(call.Token)?.Record : null) ?? throw AclStore.NotFound();
        return token.AuthMethod.Length > 0
            ? token.Accessor
            : throw ConsulException.Forbidden($"{ConsulException.Denied}: the token does not come from a login");
    }
}
