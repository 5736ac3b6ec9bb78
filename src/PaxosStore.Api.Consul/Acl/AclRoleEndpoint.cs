using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Acl;

/// <summary><c>/v1/acl/role</c>: named sets of policies and identities.</summary>
internal sealed class AclRoleEndpoint(AclStore acl, ConsulOptions options) : IConsulEndpoint
{
    private const int MaxNameLength = 256;

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/role", call => PutAsync(call, isNew: true)),
            new("GET", "/v1/acl/role/", call => GetAsync(call, records => records.Role(call.Argument))),
            new("PUT", "/v1/acl/role/", call => PutAsync(call, isNew: false)),
            new("DELETE", "/v1/acl/role/", DeleteAsync),
            new("GET", "/v1/acl/role/name/", call => GetAsync(call, records => records.RoleNamed(call.Argument))),
            new("GET", "/v1/acl/roles", call => acl.QueryAsync(call, Access.Read, state => List(call, state.View))),
        ];

    private RoleInfo[] List(ConsulCall call, KvView view)
    {
        var roles = new CatalogView(view).Roles.Where(role => call.Selects("policy", role.Record.Policies));
        return [.. roles.Select(role => Describe(view, role))];
    }

    private Task GetAsync(ConsulCall call, Func<CatalogView, Recorded<AclRole>?> find) =>
        acl.QueryAsync(call, Access.Read, state => Describe(state.View, find(new CatalogView(state.View))));

    private async Task PutAsync(ConsulCall call, bool isNew)
    {
        var (view, _) = await acl.ReadAsync(call, Access.Write);
        var body = await call.ReadJsonAsync<RoleInfo>();
        AclStore.ValidateName("Role", body.Name, MaxNameLength);
        var id = AclStore.ChooseId(call, "Role", body.ID, isNew);
        var links = new AclLinks(view, options.Datacenter);
        var role = new AclRole(
            Id: id,
            Name: body.Name,
            Description: body.Description,
            Policies: links.ResolvePolicies(body.Policies),
            Identities: links.ResolveIdentities(body)
        );
        var errors = new Dictionary<KvErrorCode, string>
        {
            [KvErrorCode.RoleExists] = $"Invalid Role: A Role with Name \"{body.Name}\" already exists",
            [KvErrorCode.RoleNotFound] = $"cannot find role {id}",
        };
        view = await acl.ExecuteAsync(call, new AclRoleCommand(role, isNew), errors);
        await call.WriteJsonAsync(Describe(view, new CatalogView(view).Role(id)));
    }

    private async Task DeleteAsync(ConsulCall call)
    {
        var id = call.RequireArgument("Bad request: Missing role ID");
        await acl.ExecuteAsync(call, new AclRoleDeleteCommand(id.ToLowerInvariant()), errors: []);
        await call.WriteJsonAsync(true);
    }

    private RoleInfo Describe(KvView view, Recorded<AclRole>? recorded)
    {
        var (role, created, modified) = recorded ?? throw ConsulException.NotFound("");
        var info = new RoleInfo
        {
            ID = role.Id,
            Name = role.Name,
            Description = role.Description,
            CreateIndex = created,
            ModifyIndex = modified,
        };
        return new AclLinks(view, options.Datacenter).Describe(info, role.Policies, role.Identities);
    }
}
