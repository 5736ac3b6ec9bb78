using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>
/// <c>/v1/acl/token</c>: long-lived tokens. The store keeps the digest of a secret, so it tells the secret only when it
/// makes the token.
/// </summary>
internal sealed class AclTokenEndpoint(ConsulReads reads, TimeProvider time) : IConsulEndpoint
{
    // Consul shows this to a client that may not see the secret.
    private const string Hidden = "<hidden>";

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/bootstrap", BootstrapAsync),
            new("PUT", "/v1/acl/token", CreateAsync),
            new("GET", "/v1/acl/token/", call =>
                reads.AnswerAclAsync(call, Access.Read, (json, view) =>
                    Write(json, view, Find(view, call.RestText), Hidden)
                )
            ),
            new("PUT", "/v1/acl/token/", call =>
                call.RestText.Split('/') is [var accessor, "clone"] ? CloneAsync(call, accessor) : UpdateAsync(call)
            ),
            new("DELETE", "/v1/acl/token/", call => reads.DeleteAclAsync(call, isToken: true)),
            new("GET", "/v1/acl/token/self", SelfAsync),
            new("GET", "/v1/acl/tokens", ListAsync),
        ];

    private long Now => time.GetUtcNow().ToUnixTimeMilliseconds();

    private Task SelfAsync(ConsulCall call) =>
        reads.AnswerAclAsync(call, Access.None, (json, view) =>
            Write(
                json,
                view,
                new CatalogView(view).TokenOf(Tokens.Id(call.Token ?? "")) ?? throw AclCalls.NotFound,
                call.Token
            )
        );

    private Task ListAsync(ConsulCall call) => reads.AnswerAclAsync(call, Access.Read, (json, view) =>
        {
            var tokens = new CatalogView(view).Tokens.Where(token =>
                !token.Record.HasExpired(Now) && call.All("policy").All(token.Record.Policies.Contains)
            );
            json.List(tokens, token => Write(json, view, token, secret: null));
        });

    /// <summary>
    /// Consul gives the first token to anybody. Here it would open the data of all APIs, so the caller must prove that
    /// it is root.
    /// </summary>
    private async Task BootstrapAsync(ConsulCall call)
    {
        var (view, caller) = await reads.For(call).ReadAsync(ReadConsistency.Linearizable, call.Gone);
        if (!view.Auth.Enabled)
        {
            throw new KvException(KvErrorCode.AuthNotEnabled);
        }

        if (new CatalogView(view).BootstrapRevision is > 0 and var revision)
        {
            throw Denied($"ACL bootstrap no longer allowed (reset index: {revision})");
        }

        if (view.Auth.CheckAdmin(caller) != KvErrorCode.None)
        {
            throw Denied("ACL bootstrap needs the store's root: set CONSUL_HTTP_AUTH=root:PASSWORD");
        }

        var token = new AclToken(
            AclCalls.NewId(),
            "",
            "Bootstrap Token (Global Management)",
            [AclPolicy.Management.Id],
            false,
            Now,
            0
        );
        await PutAsync(call, AclTokenMode.Bootstrap, token, [], AclCalls.NewId());

        static ConsulException Denied(string reason) =>
            new(StatusCodes.Status403Forbidden, "Permission denied: " + reason);
    }

    private async Task CreateAsync(ConsulCall call)
    {
        var view = await reads.AclAsync(call, Access.Write);
        var body = await CatalogBodies.ObjectAsync(call);
        var accessor = Id(body, "AccessorID").ToLowerInvariant();
        var token = new AclToken(
            accessor,
            "",
            body.Text("Description"),
            Policies(view, body),
            body.Flag("Local"),
            Now,
            Expiry(body)
        );
        await PutAsync(call, AclTokenMode.Create, token, Roles(body), Id(body, "SecretID"));
    }

    private async Task UpdateAsync(ConsulCall call)
    {
        var view = await reads.AclAsync(call, Access.Write);
        var body = await CatalogBodies.ObjectAsync(call);
        var known = new CatalogView(view).Token(call.RestText)?.Record
            ?? throw ConsulException.Fault($"Cannot find token \"{call.RestText}\"");
        if (
            body.Text("SecretID") is not ("" or Hidden or "anonymous") and var secret
            && Tokens.Id(secret) != known.Digest
        )
        {
            throw ConsulException.Fault("Changing a tokens SecretID is not permitted");
        }

        if (Expiry(body) is not 0 and var expiry && expiry != known.ExpiresUnixMs)
        {
            throw ConsulException.Fault($"Cannot change expiration time of {known.Accessor}");
        }

        await PutAsync(
            call,
            AclTokenMode.Update,
            known with
            {
                Description = body.Text("Description"),
                Policies = Policies(view, body),
            },
            Roles(body),
            Hidden
        );
    }

    private async Task CloneAsync(ConsulCall call, string accessor)
    {
        var view = await reads.AclAsync(call, Access.Write);
        var known = Find(view, accessor).Record;
        var description = (await call.JsonAsync(CatalogBodies.MaxBytes))?.Text("Description") is { Length: > 0 } given
            ? given
            : known.Description;
        var token = known with { Accessor = AclCalls.NewId(), Description = description, CreatedUnixMs = Now };
        await PutAsync(call, AclTokenMode.Create, token, [.. Roles(view, known)], AclCalls.NewId());
    }

    private async Task PutAsync(
        ConsulCall call,
        AclTokenMode mode,
        AclToken token,
        ImmutableArray<string> roles,
        string secret
    )
    {
        if (mode != AclTokenMode.Update)
        {
            token = token with { Digest = Tokens.Id(secret) };
        }

        var view = await reads.ChangeAclAsync(call, new AclTokenCommand(mode, roles, token), code => code switch
            {
                KvErrorCode.UserExists => "Invalid Token: AccessorID or SecretID is already in use",
                KvErrorCode.UserNotFound => $"Cannot find token \"{token.Accessor}\"",
                KvErrorCode.RoleNotFound => $"No such ACL role with name \"{string.Join("\" or \"", roles)}\"",
                KvErrorCode.InvalidAuthManagement => "ACL bootstrap no longer allowed",
                _ => null,
            });
        await call.JsonAsync(json =>
            Write(json, view, Find(view, token.Accessor), secret, repeatsSecret: mode == AclTokenMode.Bootstrap)
        );
    }

    private Recorded<AclToken> Find(KvView view, string accessor) =>
        new CatalogView(view).Token(accessor) is { } token && !token.Record.HasExpired(Now)
            ? token
            : throw AclCalls.NotFound;

    private static string Id(JsonElement body, string field) =>
        body.Text(field) switch
        {
            "" => AclCalls.NewId(),
            { Length: 36 } given when Guid.TryParseExact(given, "D", out _) => given,
            _ => throw ConsulException.Fault($"Invalid Token: {field} is not a valid UUID"),
        };

    private long Expiry(JsonElement body)
    {
        long expiry;
        if (body.Duration("ExpirationTTL") is var ttl && ttl != TimeSpan.Zero)
        {
            expiry = Now + (long)ttl.TotalMilliseconds;
        }
        else if (body.Text("ExpirationTime").Length == 0)
        {
            return 0;
        }
        else if (body.Field("ExpirationTime")!.Value.TryGetDateTimeOffset(out var date))
        {
            expiry = date.ToUnixTimeMilliseconds();
        }
        else
        {
            throw ConsulJson.WrongType("ExpirationTime");
        }

        if (expiry > DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())
        {
            throw ConsulException.Fault("ExpirationTime is too far in the future");
        }

        return expiry > Now ? expiry : throw ConsulException.Fault("ExpirationTime cannot be before CreateTime");
    }

    private static ImmutableArray<string> Policies(KvView view, JsonElement body)
    {
        if (
            body.Items("ServiceIdentities").Any()
            || body.Items("NodeIdentities").Any()
            || body.Text("Rules").Length > 0
        )
        {
            throw ConsulException.Fault(
                "Service identities, node identities and legacy rules are not supported by PaxosStore: give "
                    + "the token a policy"
            );
        }

        var catalog = new CatalogView(view);
        return
        [
            .. body.Items("Policies").Select(link => Linked(link.Text("ID"), link.Text("Name")).Record.Id).Distinct(),
        ];

        Recorded<AclPolicy> Linked(string id, string name) =>
            id.Length > 0
                ? catalog.Policy(id) ?? throw ConsulException.Fault($"No such ACL policy with ID \"{id}\"")
                : AclPolicyEndpoint.Named(catalog, name)
                    ?? throw ConsulException.Fault($"No such ACL policy with name \"{name}\"");
    }

    /// <summary>Roles are the store's own. Their name is their id.</summary>
    private static ImmutableArray<string> Roles(JsonElement body) =>
        [.. body.Items("Roles").Select(link => link.Text("ID") is { Length: > 0 } id ? id : link.Text("Name"))];

    /// <summary>The roles of a token's user, without those that stand for its policies.</summary>
    private static IEnumerable<string> Roles(KvView view, AclToken token) =>
        (view.Auth.Users.GetValueOrDefault(token.User)?.Roles ?? []).Where(role =>
            role != token.User && !(role == AuthState.Root && token.Policies.Contains(AclPolicy.Management.Id))
        );

    private static void Write(
        Utf8JsonWriter json,
        KvView view,
        Recorded<AclToken> recorded,
        string? secret,
        bool repeatsSecret = false
    )
    {
        var token = recorded.Record;
        json.WriteStartObject();
        if (repeatsSecret)
        {
            json.WriteString("ID", secret);
        }

        json.WriteString("AccessorID", token.Accessor);
        if (secret is not null)
        {
            json.WriteString("SecretID", secret);
        }

        json.WriteString("Description", token.Description);
        var policies = token.Policies.Select(id => new CatalogView(view).Policy(id)?.Record).OfType<AclPolicy>();
        Links(json, "Policies", [.. policies.Select(policy => (policy.Id, policy.Name))]);
        Links(json, "Roles", [.. Roles(view, token).Select(role => (role, role))]);
        json.WriteBoolean("Local", token.IsLocal);
        if (token.ExpiresUnixMs != 0)
        {
            json.WriteString(
                "ExpirationTime",
                DateTimeOffset.FromUnixTimeMilliseconds(token.ExpiresUnixMs).UtcDateTime
            );
        }

        json.WriteString("CreateTime", DateTimeOffset.FromUnixTimeMilliseconds(token.CreatedUnixMs).UtcDateTime);
        json.EndAcl(recorded);
    }

    private static void Links(Utf8JsonWriter json, string field, (string Id, string Name)[] links)
    {
        if (links.Length == 0)
        {
            return;
        }

        json.WritePropertyName(field);
        json.List(links, link =>
        {
            json.WriteStartObject();
            json.WriteString("ID", link.Id);
            json.WriteString("Name", link.Name);
            json.WriteEndObject();
        });
    }
}
