using System.Collections.Immutable;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>Converts between the links in requests and replies and the IDs in stored records.</summary>
internal sealed class AclLinks(KvView view)
{
    private readonly CatalogView _records = new(view);

    internal ImmutableArray<string> ResolvePolicies(AclLink[] links) =>
        [.. links.Select(link => FindPolicy(link)?.Record.Id ?? throw Missing("policy", link)).Distinct()];

    /// <summary>Leaves out the policies that have been deleted.</summary>
    internal AclLink[] DescribePolicies(IEnumerable<string> ids) =>
        [
            .. ids.Select(id => _records.Policy(id)?.Record)
                .OfType<AclPolicy>()
                .Select(policy => new AclLink { ID = policy.Id, Name = policy.Name }),
        ];

    /// <summary>Returns the store roles of the token's user, except those that stand for its policies.</summary>
    internal ImmutableArray<string> StoreRolesOf(AclToken token)
    {
        var roles = view.Auth.Users.GetValueOrDefault(token.User)?.Roles ?? [];
        var isManagement = token.Policies.Contains(AclPolicy.Management.Id);
        return [.. roles.Where(role => role != token.User && !(isManagement && role == AuthState.Root))];
    }

    private Recorded<AclPolicy>? FindPolicy(AclLink link) =>
        link.ID.Length > 0 ? _records.Policy(link.ID) : _records.PolicyNamed(link.Name);

    private static ConsulException Missing(string kind, AclLink link)
    {
        var key = link.ID.Length > 0 ? $"ID \"{link.ID}\"" : $"name \"{link.Name}\"";
        return ConsulException.ServerError($"No such ACL {kind} with {key}");
    }
}
