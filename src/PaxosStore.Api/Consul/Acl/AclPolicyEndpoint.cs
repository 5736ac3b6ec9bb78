using PaxosStore.Api.Consul.Http;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Acl;

/// <summary><c>/v1/acl/policy</c>: named sets of rules.</summary>
internal sealed class AclPolicyEndpoint(AclStore acl, ConsulOptions options) : IConsulEndpoint
{
    private const int MaxNameLength = 128;

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/policy", call => PutAsync(call, ConsulIds.NewUuid(), isNew: true)),
            new("GET", "/v1/acl/policy/", call => GetAsync(call, records => records.Policy(call.Argument))),
            new("PUT", "/v1/acl/policy/", call => PutAsync(call, call.Argument.ToLowerInvariant(), isNew: false)),
            new("DELETE", "/v1/acl/policy/", call => acl.DeleteAsync(call, isToken: false)),
            new("GET", "/v1/acl/policy/name/", call => GetAsync(call, records => records.PolicyNamed(call.Argument))),
            new("GET", "/v1/acl/policies", call => acl.QueryAsync(call, Access.Read, List)),
        ];

    private static PolicyListItem[] List(KvView view) =>
        [.. new CatalogView(view).Policies.Select(policy => new PolicyListItem(PolicyInfo.From(policy)))];

    private Task GetAsync(ConsulCall call, Func<CatalogView, Recorded<AclPolicy>?> find) =>
        acl.QueryAsync(call, Access.Read, view =>
            PolicyInfo.From(find(new CatalogView(view)) ?? throw AclStore.NotFound())
        );

    private async Task PutAsync(ConsulCall call, string id, bool isNew)
    {
        await acl.ReadAsync(call, Access.Write);
        var body = await call.ReadJsonAsync<PolicyInfo>();
        AclStore.ValidateName("Policy", body.Name, MaxNameLength);
        if (!ConsulNames.AreEqual(body.ID.IfEmpty(id), id))
        {
            throw ConsulException.BadRequest("Bad request: Policy ID in URL and payload do not match");
        }

        if (body.Datacenters.Length > 0 && !body.Datacenters.Contains(options.Datacenter))
        {
            throw ConsulException.ServerError($"Invalid Policy: the only datacenter is {options.Datacenter}");
        }

        var policy = new AclPolicy(
            id,
            body.Name,
            body.Description,
            Source: body.Rules,
            AclRuleParser.Parse(body.Rules)
        );
        var errors = new Dictionary<KvErrorCode, string>
        {
            [KvErrorCode.RoleExists] = $"Invalid Policy: A Policy with Name \"{body.Name}\" already exists",
            [KvErrorCode.RoleNotFound] = $"cannot find policy {id}",
            [KvErrorCode.InvalidAuthManagement] = "Changing the builtin global-management policy is not permitted",
        };
        var view = await acl.ExecuteAsync(call, new AclPolicyCommand(policy, isNew), errors);
        await call.WriteJsonAsync(PolicyInfo.From(new CatalogView(view).Policy(id) ?? throw AclStore.NotFound()));
    }
}
