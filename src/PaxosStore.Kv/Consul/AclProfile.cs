using System.Collections.Immutable;
using System.Security.Cryptography;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// The policies, roles and identities that one or more tokens have. These tokens share one store role, so a change of a
/// policy costs the same for any number of them.
/// </summary>
/// <param name="Policies">The policy IDs, in order.</param>
/// <param name="Grants">The ACL roles and identities, in order.</param>
internal sealed record AclProfile(ImmutableArray<string> Policies, ImmutableArray<AclGrant> Grants) : IAclRecord
{
    private const int NameHashBytes = 16;

    /// <summary>Gets the name of the profile and of its store role. It derives from the content.</summary>
    public string Name =>
        field ??=
            "consul-rules-" + Convert.ToHexStringLower(SHA256.HashData(ByteCodec.Encode(Write)), 0, NameHashBytes);

    public byte[] Key => CatalogKeys.Of(CatalogKeys.Profiles, Name);

    public IEnumerable<string> RoleIds =>
        Grants.Where(grant => grant.Kind == AclGrantKind.Role).Select(grant => grant.Name);

    public IEnumerable<byte[]> IndexKeys =>
        Policies
            .Concat(RoleIds)
            .DistinctBy(CatalogKeys.Fold)
            .Select(target => CatalogKeys.Append(CatalogKeys.Link(target, CatalogKeys.Profiles), Name));

    public static AclProfile Of(AclToken token) =>
        new(
            [.. token.Policies.Distinct().Order(StringComparer.Ordinal)],
            [
                .. token
                    .Grants.Distinct()
                    .OrderBy(grant => grant.Kind)
                    .ThenBy(grant => grant.Name, StringComparer.Ordinal),
            ]
        );

    public static AclProfile Read(ref ByteReader reader) => new(reader.Texts(), reader.List(AclGrant.Read));

    public void Write(ByteWriter writer) => writer.Texts(Policies).List(Grants, AclGrant.Write);
}
