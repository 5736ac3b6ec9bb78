using System.Text.Json;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/acl/policy</c>: the rules that tokens are given.</summary>
internal sealed class AclPolicyEndpoint(ConsulReads reads) : IConsulEndpoint
{
    private const int LongestName = 128;

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/policy", call => PutAsync(call, AclCalls.NewId(), isNew: true)),
            new("GET", "/v1/acl/policy/", call => GetAsync(call, catalog => catalog.Policy(call.RestText))),
            new("PUT", "/v1/acl/policy/", call => PutAsync(call, call.RestText.ToLowerInvariant(), isNew: false)),
            new("DELETE", "/v1/acl/policy/", call => reads.DeleteAclAsync(call, isToken: false)),
            new("GET", "/v1/acl/policy/name/", call => GetAsync(call, catalog => Named(catalog, call.RestText))),
            new("GET", "/v1/acl/policies", ListAsync),
            .. from method in (string[])["GET", "POST", "PUT", "DELETE"]
            select new ConsulRoute(method, "/v1/acl/", RefuseAsync),
        ];

    internal static Recorded<AclPolicy>? Named(CatalogView catalog, string name) =>
        catalog.Policies.FirstOrDefault(policy => ConsulCatalog.IsSame(policy.Record.Name, name));

    private async Task RefuseAsync(ConsulCall call)
    {
        await reads.AclAsync(call, Access.None);
        throw ConsulException.Fault(
            "ACL roles, auth methods, replication and legacy ACLs are not supported by PaxosStore: use "
                + "tokens and policies"
        );
    }

    private Task GetAsync(ConsulCall call, Func<CatalogView, Recorded<AclPolicy>?> find) =>
        reads.AnswerAclAsync(call, Access.Read, (json, view) =>
            Write(json, find(new CatalogView(view)) ?? throw AclCalls.NotFound, withRules: true)
        );

    private Task ListAsync(ConsulCall call) =>
        reads.AnswerAclAsync(call, Access.Read, (json, view) =>
            json.List(new CatalogView(view).Policies, policy => Write(json, policy, withRules: false))
        );

    private async Task PutAsync(ConsulCall call, string id, bool isNew)
    {
        await reads.AclAsync(call, Access.Write);
        var body = await CatalogBodies.ObjectAsync(call);
        var name = body.Text("Name");
        var rules = body.Text("Rules");
        if (name.Length == 0)
        {
            throw ConsulException.Fault("Invalid Policy: no Name is set");
        }

        if (name.Length > LongestName || !name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_'))
        {
            throw ConsulException.Fault(
                "Invalid Policy: invalid Name. Only alphanumeric characters, '-' and '_' are allowed"
            );
        }

        if (body.Texts("Datacenters") is { Length: > 0 } places && !places.Contains(ConsulCatalog.Datacenter))
        {
            throw ConsulException.Fault($"Invalid Policy: the only datacenter is {ConsulCatalog.Datacenter}");
        }

        var policy = new AclPolicy(id, name, body.Text("Description"), rules, AclRules.Parse(rules));
        var view = await reads.ChangeAclAsync(call, new AclPolicyCommand(policy, isNew), code => code switch
            {
                KvErrorCode.RoleExists => $"Invalid Policy: A Policy with Name \"{name}\" already exists",
                KvErrorCode.RoleNotFound => $"cannot find policy {id}",
                KvErrorCode.InvalidAuthManagement => "Changing the builtin global-management policy is not permitted",
                _ => null,
            });
        await call.JsonAsync(json =>
            Write(json, new CatalogView(view).Policy(id) ?? throw AclCalls.NotFound, withRules: true)
        );
    }

    private static void Write(Utf8JsonWriter json, Recorded<AclPolicy> policy, bool withRules)
    {
        json.WriteStartObject();
        json.WriteString("ID", policy.Record.Id);
        json.WriteString("Name", policy.Record.Name);
        json.WriteString("Description", policy.Record.Description);
        if (withRules)
        {
            json.WriteString("Rules", policy.Record.Source);
        }
        else
        {
            json.WriteNull("Datacenters");
        }

        json.EndAcl(policy);
    }
}
