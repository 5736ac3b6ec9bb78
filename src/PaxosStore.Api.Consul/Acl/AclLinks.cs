using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>Converts the policies, roles and identities of tokens and roles to and from their stored form.</summary>
internal sealed partial class AclLinks(KvView view, string datacenter)
{
    private readonly CatalogView _records = new(view);

    internal static bool IsIdentityName(string name) => IdentityName().IsMatch(name);

    internal ImmutableArray<string> ResolvePolicies(AclLink[] links) =>
        [.. links.Select(link => FindPolicy(link)?.Record.Id ?? throw Missing("policy", link)).Distinct()];

    /// <summary>A link names an ACL role, or else a role of the store, whose ID is its name.</summary>
    internal (AclGrant[] Grants, ImmutableArray<string> StoreRoles) ResolveRoles(AclLink[] links)
    {
        var grants = new List<AclGrant>();
        var storeRoles = new List<string>();
        foreach (var link in links.Distinct())
        {
            var name = link.ID.IfEmpty(link.Name);
            if (FindRole(link) is { } role)
            {
                grants.Add(new AclGrant(AclGrantKind.Role, role.Record.Id));
            }
            else if (name == AuthState.Root || view.Auth.Roles.ContainsKey(name))
            {
                storeRoles.Add(name);
                grants.AddRange(name == AuthState.Root ? [TokenRoles.RootLink] : []);
            }
            else
            {
                throw Missing("role", link);
            }
        }

        return ([.. grants.Distinct()], [.. storeRoles]);
    }

    /// <summary>Returns one grant for each datacenter of each identity.</summary>
    internal ImmutableArray<AclGrant> ResolveIdentities(AclGrantee body)
    {
        // An identity without datacenters applies in all of them, even if another entry for the same service lists
        // some.
        var services = body
            .ServiceIdentities.GroupBy(identity => identity.ServiceName, identity => identity.Datacenters)
            .SelectMany(same =>
                same.Any(names => names.Length == 0)
                    ? [ToGrant(AclGrantKind.ServiceIdentity, same.Key, place: null)]
                    : same.SelectMany(names => names)
                        .Select(name => ToGrant(AclGrantKind.ServiceIdentity, same.Key, name))
            );
        var nodes = body.NodeIdentities.Select(identity =>
            ToGrant(AclGrantKind.NodeIdentity, identity.NodeName, identity.Datacenter)
        );
        return [.. services.Union(nodes)];
    }

    /// <summary>Returns the grant of an identity in one datacenter, or in all if the place is null.</summary>
    private AclGrant ToGrant(AclGrantKind kind, string name, string? place)
    {
        var identity = $"{(kind == AclGrantKind.ServiceIdentity ? "Service" : "Node")} identity \"{name}\"";
        if (!IsIdentityName(name))
        {
            throw ConsulException.ServerError(
                $"{identity} has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed"
            );
        }

        return place is ""
            ? throw ConsulException.ServerError($"{identity} is missing the datacenter, such as {datacenter}")
            : new AclGrant(kind, name, place ?? "", IsElsewhere: place is not null && place != datacenter);
    }

    internal TokenInfo Describe(Recorded<AclToken> recorded, bool showsSecret)
    {
        var token = recorded.Record;
        var info = new TokenInfo
        {
            AccessorID = token.Accessor,
            Description = token.Description,
            Roles = DescribeRoles(token),
            Local = token.IsLocal,
            AuthMethod = token.AuthMethod,
            ExpirationTime = token.ExpiresUnixMs == 0 ? null : ToDate(token.ExpiresUnixMs),
            CreateTime = ToDate(token.CreatedUnixMs),
        };
        return Describe(info, token.Policies, token.Grants) with
        {
            SecretID = showsSecret ? token.Secret.IfEmpty(TokenInfo.AnonymousSecret) : TokenInfo.HiddenSecret,
            CreateIndex = recorded.CreateRevision,
            ModifyIndex = recorded.ModRevision,
        };

        static DateTime ToDate(long unixMs) => DateTimeOffset.FromUnixTimeMilliseconds(unixMs).UtcDateTime;
    }

    /// <summary>Adds the policies that still exist, the identities and the hash to a reply.</summary>
    internal T Describe<T>(T reply, ImmutableArray<string> policyIds, ImmutableArray<AclGrant> grants)
        where T : AclGrantee
    {
        var byKind = grants.ToLookup(grant => grant.Kind);
        reply.Policies = [.. policyIds.Select(DescribePolicy).OfType<AclLink>()];
        reply.ServiceIdentities =
        [
            .. byKind[AclGrantKind.ServiceIdentity]
                .GroupBy(grant => grant.Name, grant => grant.Datacenter)
                .Select(places => new ServiceIdentity
                {
                    ServiceName = places.Key,
                    Datacenters = [.. places.Except([""])],
                }),
        ];
        reply.NodeIdentities =
        [
            .. byKind[AclGrantKind.NodeIdentity]
                .Select(grant => new NodeIdentity { NodeName = grant.Name, Datacenter = grant.Datacenter }),
        ];
        reply.Hash = SHA256.HashData(ConsulJson.Serialize(reply));
        return reply;
    }

    private AclLink[] DescribeRoles(AclToken token) =>
        [
            .. RolesOf(token).Select(role => new AclLink { ID = role.Id, Name = role.Name }),
            .. TokenRoles.FindStoreRoles(view, token).Select(name => new AclLink { ID = name, Name = name }),
        ];

    private AclLink? DescribePolicy(string id) =>
        _records.PolicyLink(id) is { } policy ? new AclLink { ID = policy.Id, Name = policy.Name } : null;

    private IEnumerable<AclRole> RolesOf(AclToken token) =>
        token.RoleIds().Select(id => _records.Role(id)?.Record).OfType<AclRole>();

    private Recorded<AclPolicy>? FindPolicy(AclLink link) =>
        link.ID.Length > 0 ? _records.Policy(link.ID) : _records.PolicyNamed(link.Name);

    private Recorded<AclRole>? FindRole(AclLink link) =>
        link.ID.Length > 0 ? _records.Role(link.ID) : _records.RoleNamed(link.Name);

    private static ConsulException Missing(string kind, AclLink link)
    {
        var key = link.ID.Length > 0 ? $"ID \"{link.ID}\"" : $"name \"{link.Name}\"";
        return ConsulException.ServerError($"No such ACL {kind} with {key}");
    }

    [GeneratedRegex(@"^[a-z0-9]([a-z0-9_-]{0,254}[a-z0-9])?\z")]
    private static partial Regex IdentityName();
}
