using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul.Acl;

/// <summary><c>/v1/acl/auth-method</c>: the issuers whose JWTs a login accepts.</summary>
internal sealed class AclAuthMethodEndpoint(AclStore acl, TimeProvider time) : IConsulEndpoint
{
    private const int MaxNameLength = 128;
    private static readonly TimeSpan MinTokenTtl = TimeSpan.FromMinutes(1);

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/auth-method", PutAsync),
            new("GET", "/v1/acl/auth-method/", call =>
                acl.QueryAsync(call, Access.Read, state => Get(state.View, call.Argument))
            ),
            new("PUT", "/v1/acl/auth-method/", PutAsync),
            new("DELETE", "/v1/acl/auth-method/", DeleteAsync),
            new("GET", "/v1/acl/auth-methods", call => acl.QueryAsync(call, Access.Read, List)),
        ];

    internal static string DescribeMissing(string name) => $"cannot find auth method with name \"{name}\"";

    private static AuthMethodInfo Get(KvView view, string name) =>
        AuthMethodInfo.From(new CatalogView(view).AuthMethod(name) ?? throw ConsulException.NotFound(""));

    private static AuthMethodInfo[] List(CallerView state) =>
        [
            .. new CatalogView(state.View).AuthMethods.Select(method =>
                AuthMethodInfo.From(method) with
                {
                    Config = null,
                }
            ),
        ];

    private static void Validate(AuthMethodInfo method)
    {
        AclStore.ValidateName("Auth Method", method.Name, MaxNameLength);
        var error = method switch
        {
            { Type: not "jwt" } => "Type should be one of: [jwt]. PaxosStore supports no other",
            { TokenLocality: not ("" or "local" or "global") } => "TokenLocality should be one of 'local' or 'global'",
            { MaxTokenTTL: { Ticks: not 0 } ttl } when ttl < MinTokenTtl =>
                $"MaxTokenTTL {GoSyntax.FormatDuration(ttl)} cannot be less than a minute",
            _ => null,
        };
        if (error is not null)
        {
            throw JwtSettings.Invalid(error);
        }
    }

    /// <summary>As in Consul, both routes create a missing method and replace an existing one.</summary>
    private async Task PutAsync(ConsulCall call)
    {
        var (view, _) = await acl.ReadAsync(call, Access.Write);
        var body = await call.ReadJsonAsync<AuthMethodInfo>();
        var name = call.Argument.IfEmpty(body.Name);
        if (!ConsulNames.AreEqual(body.Name.IfEmpty(name), name))
        {
            throw ConsulException.BadRequest("Bad request: AuthMethod Name in URL and payload do not match");
        }

        var exists = new CatalogView(view).AuthMethod(name) is not null;
        var method = body with { Name = body.Name.IfEmpty(name), Type = body.Type.IfEmpty(exists ? "jwt" : "") };
        Validate(method);
        var verifier = new JwtVerifier(JwtSettings.Parse(method.Config), time);

        // Check that the issuer's keys can be fetched, except in a migration from Consul, during which the issuer may
        // be stopped.
        if (!AclStore.IsMigration(call) && await verifier.FindKeyProblemAsync(call.Aborted) is { } problem)
        {
            throw JwtSettings.Invalid(problem);
        }

        view = await acl.ExecuteAsync(call, new AclAuthMethodCommand(method.ToRecord()), errors: []);
        await call.WriteJsonAsync(Get(view, name));
    }

    private async Task DeleteAsync(ConsulCall call)
    {
        var command = new AclAuthMethodDeleteCommand(call.RequireArgument("Bad request: Missing auth method name"));
        KvView view;
        do
        {
            view = await acl.ExecuteAsync(call, command, errors: []);
        } while (new CatalogView(view).AuthMethod(command.Name) is not null);

        await call.WriteJsonAsync(true);
    }
}
