using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using PaxosStore.Api.Consul.Filtering;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>The permissions that the binding rules of an auth method give to one login.</summary>
internal sealed partial record Bindings(ImmutableArray<string> Policies, ImmutableArray<AclGrant> Grants)
{
    private const int MaxNameLength = 256;

    /// <summary>Applies all rules whose selector matches. A role or a policy that does not exist is left out.</summary>
    /// <exception cref="ConsulException">A claim makes an invalid name.</exception>
    internal static Bindings Of(
        CatalogView records,
        string method,
        JwtSettings settings,
        LoginClaims claims,
        string datacenter,
        RequestAccount account
    )
    {
        var policies = new List<string>();
        var grants = new List<AclGrant>();
        var rules = records.BindingRulesOf(method).Select(BindingRuleInfo.From);
        foreach (var rule in rules.Where(rule => ParseSelector(rule, account)(claims)))
        {
            var name = Render(rule, settings, key => claims.Values.GetValueOrDefault(key, ""));
            switch (rule.BindType)
            {
                case var _ when !IsValidName(rule.BindType, name):
                    throw JwtVerifier.Refusal(
                        $"the binding rule {rule.ID} makes the invalid {rule.BindType} name \"{name}\""
                    );
                case "service":
                    grants.Add(new AclGrant(AclGrantKind.ServiceIdentity, name));
                    break;
                case "node":
                    grants.Add(new AclGrant(AclGrantKind.NodeIdentity, name, datacenter));
                    break;
                case "role" when records.RoleNamed(name) is { } role:
                    grants.Add(new AclGrant(AclGrantKind.Role, role.Record.Id));
                    break;
                case "policy" when records.PolicyNamed(name) is { } policy:
                    policies.Add(policy.Record.Id);
                    break;
            }
        }

        return new Bindings([.. policies.Distinct()], [.. grants.Distinct()]);
    }

    /// <exception cref="ConsulException">The rule is invalid for a method with these settings.</exception>
    internal static void Validate(BindingRuleInfo rule, JwtSettings settings, RequestAccount account)
    {
        if (rule.BindType is not ("service" or "node" or "role" or "policy"))
        {
            throw Invalid($"unknown BindType \"{rule.BindType}\": use service, node, role or policy");
        }

        ParseSelector(rule, account);
        if (!IsValidName(rule.BindType, Render(rule, settings, _ => "x")))
        {
            throw Invalid($"invalid BindName: \"{rule.BindName}\" makes no name of a {rule.BindType}");
        }
    }

    private static Func<LoginClaims, bool> ParseSelector(BindingRuleInfo rule, RequestAccount account) =>
        FilterParser.Parse(rule.Selector, ConsulJson.Contract<LoginClaims>(), account, isStrict: true);

    /// <summary>Fills in the variables. As in Consul, their values get lower case.</summary>
    private static string Render(BindingRuleInfo rule, JwtSettings settings, Func<string, string> getValue) =>
        Variable()
            .Replace(ConsulNames.CheckLength(rule.BindName), variable =>
            {
                var key = variable.Groups["key"].Value;
                var value = settings.ValueClaims.ContainsKey(key)
                    ? getValue(key)
                    : throw Invalid($"invalid BindName: the auth method's ClaimMappings lack {variable.Value}");

                // Lowercase only ASCII text. The Kelvin sign, for example, lowercases to "k", so a claim with it could
                // pass for another name and get that name's permissions.
                var start = value[..Math.Min(value.Length, MaxNameLength + 1)];
                return Ascii.IsValid(start) ? start.ToLowerInvariant() : start;
            });

    private static bool IsValidName(string type, string name) =>
        type is "service" or "node"
            ? AclLinks.IsIdentityName(name)
            : name.Length is > 0 and <= MaxNameLength && name.Split('/').All(ConsulNames.IsIdentifier);

    private static ConsulException Invalid(string reason) =>
        ConsulException.ServerError("Invalid Binding Rule: " + reason);

    [GeneratedRegex(@"\$\{ *value\.(?<key>[^{} ]+) *\}")]
    private static partial Regex Variable();
}
