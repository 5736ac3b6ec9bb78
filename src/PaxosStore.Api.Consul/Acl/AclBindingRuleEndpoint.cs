using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Acl;

/// <summary><c>/v1/acl/binding-rule</c>: what the token of a login gets.</summary>
internal sealed class AclBindingRuleEndpoint(AclStore acl) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/acl/binding-rule", call => PutAsync(call, isNew: true)),
            new("GET", "/v1/acl/binding-rule/", call =>
                acl.QueryAsync(call, Access.Read, state => Get(state.View, call.Argument))
            ),
            new("PUT", "/v1/acl/binding-rule/", call => PutAsync(call, isNew: false)),
            new("DELETE", "/v1/acl/binding-rule/", DeleteAsync),
            new("GET", "/v1/acl/binding-rules", call =>
                acl.QueryAsync(call, Access.Read, state => List(call, state.View))
            ),
        ];

    private static BindingRuleInfo Get(KvView view, string id) =>
        BindingRuleInfo.From(new CatalogView(view).BindingRule(id) ?? throw ConsulException.NotFound(""));

    private static BindingRuleInfo[] List(ConsulCall call, KvView view)
    {
        var rules = new CatalogView(view).BindingRules.Where(rule =>
            call.Selects("authmethod", [rule.Record.AuthMethod])
        );
        return [.. rules.Select(BindingRuleInfo.From)];
    }

    private async Task PutAsync(ConsulCall call, bool isNew)
    {
        var (view, _) = await acl.ReadAsync(call, Access.Write);
        var body = await call.ReadJsonAsync<BindingRuleInfo>();
        var id = AclStore.ChooseId(call, "BindingRule", body.ID, isNew);
        var records = new CatalogView(view);
        var missing = $"cannot find binding rule {id}";
        var owner = isNew
            ? body.AuthMethod
            : records.BindingRule(id)?.Record.AuthMethod ?? throw ConsulException.ServerError(missing);
        if (!ConsulNames.AreEqual(body.AuthMethod.IfEmpty(owner), owner))
        {
            throw ConsulException.ServerError("the AuthMethod field of a Binding Rule is immutable");
        }

        var noMethod = AclAuthMethodEndpoint.DescribeMissing(owner);
        var method = AuthMethodInfo.From(records.AuthMethod(owner) ?? throw ConsulException.ServerError(noMethod));
        var rule = body with { ID = id, AuthMethod = owner };
        Bindings.Validate(rule, JwtSettings.Parse(method.Config), call.Account);
        var errors = new Dictionary<KvErrorCode, string>
        {
            [KvErrorCode.AuthMethodNotFound] = noMethod,
            [KvErrorCode.RoleNotFound] = missing,
        };
        view = await acl.ExecuteAsync(call, new AclBindingRuleCommand(rule.ToRecord(), isNew), errors);
        await call.WriteJsonAsync(Get(view, id));
    }

    private async Task DeleteAsync(ConsulCall call)
    {
        var id = call.RequireArgument("Bad request: Missing binding rule ID");
        await acl.ExecuteAsync(call, new AclBindingRuleDeleteCommand(id), errors: []);
        await call.WriteJsonAsync(true);
    }
}
