using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>A policy, a role, a token or a profile.</summary>
internal interface IAclRecord
{
    byte[] Key { get; }

    /// <summary>Gets the distinct index keys that exist as long as the record does.</summary>
    IEnumerable<byte[]> IndexKeys { get; }

    void Write(ByteWriter writer);
}

/// <summary>A Consul ACL policy: a named set of rules.</summary>
/// <param name="Id">A UUID in lower case.</param>
/// <param name="Name">A unique, case-insensitive name.</param>
/// <param name="Description">A human-readable description.</param>
/// <param name="Source">The original text of the rules.</param>
/// <param name="Rules">The parsed rules.</param>
public sealed record AclPolicy(string Id, string Name, string Description, string Source, ImmutableArray<AclRule> Rules)
    : IAclRecord
{
    /// <summary>The name of the policy that applies when none of a token's own rules matches.</summary>
    public const string DefaultName = "default-policy";

    /// <summary>Gets the built-in policy that maps to the <c>root</c> role.</summary>
    public static AclPolicy Management { get; } =
        new(
            "00000000-0000-0000-0000-000000000001",
            "global-management",
            "Builtin Policy that grants unlimited access",
            "",
            []
        );

    byte[] IAclRecord.Key => CatalogKeys.Of(CatalogKeys.Policies, Id);

    IEnumerable<byte[]> IAclRecord.IndexKeys =>
        [CatalogKeys.Append(CatalogKeys.AclName(CatalogKeys.Policies, Name), Id)];

    void IAclRecord.Write(ByteWriter writer) => Write(writer);

    internal static AclPolicy Read(ref ByteReader reader) =>
        new(
            Id: reader.Text(),
            Name: reader.Text(),
            Description: reader.Text(),
            Source: reader.Text(),
            Rules: reader.List(AclRule.Read)
        );

    internal void Write(ByteWriter writer) =>
        writer.Text(Id).Text(Name).Text(Description).Text(Source).List(Rules, static (w, rule) => rule.Write(w));
}

/// <summary>
/// A Consul ACL token. Each token maps to a store user, who has the roles of the token's <see cref="AclProfile"/>s.
/// </summary>
/// <param name="Accessor">The public ID: a UUID in lower case.</param>
/// <param name="Digest">The hash of the secret. The secret itself is not stored.</param>
/// <param name="Description">A human-readable description.</param>
/// <param name="Policies">The policy IDs. Deleted policies are ignored.</param>
/// <param name="IsLocal">Stored for compatibility. It has no effect, because there is only one datacenter.</param>
/// <param name="CreatedUnixMs">The creation time.</param>
/// <param name="ExpiresUnixMs">
/// The expiry time, or 0 for none. It uses the wall clock because clients specify a date.
/// </param>
public sealed record AclToken(
    string Accessor,
    string Digest,
    string Description,
    ImmutableArray<string> Policies,
    bool IsLocal,
    long CreatedUnixMs,
    long ExpiresUnixMs
) : IAclRecord
{
    private const string UserPrefix = "consul-";

    /// <summary>Gets the built-in token for clients that send no token.</summary>
    public static AclToken Anonymous { get; } =
        new(
            Accessor: "00000000-0000-0000-0000-000000000002",
            Digest: "",
            Description: "Anonymous Token",
            Policies: [],
            IsLocal: false,
            CreatedUnixMs: 0,
            ExpiresUnixMs: 0
        );

    /// <summary>Gets the name of the token's user.</summary>
    public string User => UserPrefix + Accessor;

    /// <summary>Gets the token's ACL roles and identities.</summary>
    public ImmutableArray<AclGrant> Grants { get; init; } = [];

    byte[] IAclRecord.Key => CatalogKeys.Of(CatalogKeys.Tokens, Accessor);

    IEnumerable<byte[]> IAclRecord.IndexKeys =>
        ExpiresUnixMs == 0 ? [] : [CatalogKeys.Append(CatalogKeys.Expiry(ExpiresUnixMs), Accessor)];

    /// <summary>Returns the store roles that hold the permissions of the token's policies and identities.</summary>
    public string[] GetRoleNames() => Array.ConvertAll(AclProfile.Of(this), profile => profile.Name);

    /// <summary>Returns the IDs of the token's ACL roles, which may have been deleted.</summary>
    public IEnumerable<string> RoleIds() =>
        Grants.Where(grant => grant.Kind == AclGrantKind.Role).Select(grant => grant.Name).Distinct();

    /// <summary>Returns whether the token has expired at the given time.</summary>
    public bool HasExpired(long unixMs) => ExpiresUnixMs != 0 && ExpiresUnixMs <= unixMs;

    void IAclRecord.Write(ByteWriter writer) => Write(writer);

    /// <summary>Returns the token whose secret has a digest, unless an operator has deleted its user.</summary>
    /// <param name="find">Returns the token with an accessor ID, or null.</param>
    internal static AclToken? FindBySecret(AuthState auth, string digest, Func<string, AclToken?> find) =>
        auth.UsersOfSecret(digest)
            .Where(user => user.StartsWith(UserPrefix, StringComparison.Ordinal))
            .Select(user => find(user[UserPrefix.Length..]))
            .FirstOrDefault(token => token?.Digest == digest);

    internal static AclToken Read(ref ByteReader reader) =>
        new(
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Texts(),
            reader.Flag(),
            reader.Signed(),
            reader.Signed()
        )
        {
            Grants = reader.List(AclGrant.Read),
        };

    internal void Write(ByteWriter writer)
    {
        writer.Text(Accessor).Text(Digest).Text(Description).Texts(Policies);
        writer.Flag(IsLocal).Signed(CreatedUnixMs).Signed(ExpiresUnixMs).List(Grants, AclGrant.Write);
    }
}
