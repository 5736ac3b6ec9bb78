using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>A policy, a role, a token, a profile, an auth method or a binding rule.</summary>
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

    /// <summary>Gets the built-in policy for Consul's data, without rules. See <see cref="TokenRoles"/>.</summary>
    public static AclPolicy Management { get; } =
        new(
            "00000000-0000-0000-0000-000000000001",
            "global-management",
            "Builtin Policy that grants unlimited access",
            DescribeAll("write"),
            []
        );

    /// <summary>Gets the built-in policy that allows reading all data of the Consul API, except secrets.</summary>
    public static AclPolicy ReadOnly { get; } =
        new(
            "00000000-0000-0000-0000-000000000002",
            "builtin/global-read-only",
            "Builtin Policy that grants unlimited read-only access to all components",
            DescribeAll("read"),
            [.. Enum.GetValues<AclResource>().Select(resource => new AclRule(resource, "", true, Access.Read))]
        );

    /// <summary>Gets the policies that every store has. They never change, so they are not stored.</summary>
    public static ImmutableArray<AclPolicy> BuiltIn { get; } = [Management, ReadOnly];

    /// <summary>
    /// Gets the datacenters in which the policy applies, or none for all. A policy for others has no
    /// <see cref="Rules"/>.
    /// </summary>
    public ImmutableArray<string> Datacenters { get; init; } = [];

    byte[] IAclRecord.Key => CatalogKeys.Of(CatalogKeys.Policies, Id);

    IEnumerable<byte[]> IAclRecord.IndexKeys =>
        [CatalogKeys.Append(CatalogKeys.AclName(CatalogKeys.Policies, Name), Id)];

    void IAclRecord.Write(ByteWriter writer) => Write(writer);

    internal static AclPolicy? FindBuiltIn(string id) => BuiltIn.FirstOrDefault(policy => policy.Id == id);

    internal static AclPolicy? FindBuiltInNamed(string name) =>
        BuiltIn.FirstOrDefault(policy => policy.Name == CatalogKeys.Fold(name));

    internal static AclPolicy Read(ref ByteReader reader) =>
        new(
            Id: reader.Text(),
            Name: reader.Text(),
            Description: reader.Text(),
            Source: reader.Text(),
            Rules: reader.List(AclRule.Read)
        )
        {
            Datacenters = reader.Texts(),
        };

    /// <summary>Reads only the first two fields.</summary>
    internal static (string Id, string Name) ReadLink(ref ByteReader reader) => (reader.Text(), reader.Text());

    internal void Write(ByteWriter writer)
    {
        writer.Text(Id).Text(Name).Text(Description).Text(Source);
        writer.List(Rules, static (w, rule) => rule.Write(w)).Texts(Datacenters);
    }

    private static string DescribeAll(string level)
    {
        string[] named = ["agent", "event", "key", "node", "query", "service", "session"];
        return $"acl = \"{level}\"\noperator = \"{level}\"\n"
            + string.Concat(named.Select(kind => $"{kind}_prefix \"\" {{\n\tpolicy = \"{level}\"\n}}\n"));
    }
}

/// <summary>
/// A Consul ACL token. Each token maps to a store user, who has the roles of the token's <see cref="AclProfile"/>s.
/// </summary>
/// <param name="Accessor">The public ID: a UUID as its creator wrote it. Lookups ignore its case.</param>
/// <param name="Secret">The secret that clients send. It is empty in the anonymous token.</param>
/// <param name="Description">A human-readable description.</param>
/// <param name="Policies">The policy IDs. Deleted policies are ignored.</param>
/// <param name="IsLocal">Whether the token is for this datacenter alone, which is the only one.</param>
/// <param name="CreatedUnixMs">The creation time.</param>
/// <param name="ExpiresUnixMs">
/// The expiry time, or 0 for none. It uses the wall clock because clients specify a date. A token from a login
/// has a lease of the same length instead.
/// </param>
public sealed record AclToken(
    string Accessor,
    string Secret,
    string Description,
    ImmutableArray<string> Policies,
    bool IsLocal,
    long CreatedUnixMs,
    long ExpiresUnixMs
) : IAclRecord
{
    internal const string UserPrefix = "consul-";

    private const int DigestBytes = 16;

    /// <summary>Gets the built-in token for clients that send no token.</summary>
    public static AclToken Anonymous { get; } =
        new(
            Accessor: "00000000-0000-0000-0000-000000000002",
            Secret: "",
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

    /// <summary>Gets the name of the <see cref="AclAuthMethod"/> of a token from a login, or else nothing.</summary>
    public string AuthMethod { get; init; } = "";

    /// <summary>Gets how long a token from a login lasts on the log's time, or null if it has no lease.</summary>
    internal TimeSpan? Lifetime =>
        AuthMethod.Length > 0 && ExpiresUnixMs != 0
            ? new TimeSpan(
                long.CreateSaturating(((Int128)ExpiresUnixMs - CreatedUnixMs) * TimeSpan.TicksPerMillisecond)
            )
            : null;

    byte[] IAclRecord.Key => CatalogKeys.Of(CatalogKeys.Tokens, Accessor);

    IEnumerable<byte[]> IAclRecord.IndexKeys =>
        AuthMethod.Length > 0 ? [CatalogKeys.Append(CatalogKeys.Link(AuthMethod, CatalogKeys.Tokens), Accessor)]
        : ExpiresUnixMs != 0 ? [CatalogKeys.Append(CatalogKeys.Expiry(ExpiresUnixMs), Accessor)]
        : [];

    /// <summary>Returns the hash by which a secret is looked up. It stands for the token in DNS queries.</summary>
    public static string DigestOf(string secret) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(secret)), 0, DigestBytes);

    /// <summary>Returns the store roles that hold the permissions of the token's policies and identities.</summary>
    public string[] GetRoleNames() => Array.ConvertAll(AclProfile.Of(this), profile => profile.Name);

    /// <summary>Returns the IDs of the token's ACL roles, which may have been deleted.</summary>
    public IEnumerable<string> RoleIds() =>
        Grants.Where(grant => grant.Kind == AclGrantKind.Role).Select(grant => grant.Name).Distinct();

    /// <summary>Returns whether the token has expired by the wall clock.</summary>
    public bool HasExpired(long unixMs) => AuthMethod.Length == 0 && ExpiresUnixMs != 0 && ExpiresUnixMs <= unixMs;

    void IAclRecord.Write(ByteWriter writer) => Write(writer);

    /// <summary>Returns the token whose secret has a digest, unless an operator has deleted its user.</summary>
    /// <param name="find">Returns the token with an accessor ID, or null.</param>
    internal static AclToken? FindByDigest(AuthState auth, string digest, Func<string, AclToken?> find) =>
        auth.UsersOfSecret(digest)
            .Where(user => user.StartsWith(UserPrefix, StringComparison.Ordinal))
            .Select(user => find(user[UserPrefix.Length..]))
            .FirstOrDefault(token => token is not null && DigestOf(token.Secret) == digest);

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
            AuthMethod = reader.Text(),
        };

    internal void Write(ByteWriter writer)
    {
        writer.Text(Accessor).Text(Secret).Text(Description).Texts(Policies);
        writer.Flag(IsLocal).Signed(CreatedUnixMs).Signed(ExpiresUnixMs).List(Grants, AclGrant.Write).Text(AuthMethod);
    }
}
