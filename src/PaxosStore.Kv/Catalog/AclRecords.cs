using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Catalog;

/// <summary>A named set of rules of Consul's API.</summary>
/// <param name="Id">A UUID in lower case.</param>
/// <param name="Name">Unique without regard to case.</param>
/// <param name="Description">A note for people.</param>
/// <param name="Source">The rules as the client wrote them.</param>
/// <param name="Rules">The rules as the API has read them.</param>
public sealed record AclPolicy(string Id, string Name, string Description, string Source, ImmutableArray<AclRule> Rules)
{
    /// <summary>Name of the policy whose rules hold for every token where none of the token's own matches.</summary>
    public const string DefaultName = "default-policy";

    /// <summary>The built-in policy that stands for the role <c>root</c>.</summary>
    public static AclPolicy Management { get; } =
        new(
            "00000000-0000-0000-0000-000000000001",
            "global-management",
            "Builtin Policy that grants unlimited access",
            "",
            []
        );

    internal static AclPolicy Read(ref ByteReader reader) =>
        new(reader.Text(), reader.Text(), reader.Text(), reader.Text(), reader.List(AclRule.Read));

    internal void Write(ByteWriter writer) =>
        writer.Text(Id).Text(Name).Text(Description).Text(Source).List(Rules, static (w, rule) => rule.Write(w));
}

/// <summary>
/// A long-lived token of Consul's API. It is a user of the store, with a role of the same name that holds what its
/// policies allow.
/// </summary>
/// <param name="Accessor">Its public id: a UUID in lower case.</param>
/// <param name="Digest">Digest of its secret. Only its owner knows the secret itself.</param>
/// <param name="Description">A note for people.</param>
/// <param name="Policies">Ids of its policies. Those that were deleted since have no effect.</param>
/// <param name="IsLocal">Kept for clients: there is one datacenter.</param>
/// <param name="CreatedUnixMs">When it was made.</param>
/// <param name="ExpiresUnixMs">When it ends; 0 for never. Clients name a date, so the wall clock decides.</param>
public sealed record AclToken(
    string Accessor,
    string Digest,
    string Description,
    ImmutableArray<string> Policies,
    bool IsLocal,
    long CreatedUnixMs,
    long ExpiresUnixMs
)
{
    /// <summary>The built-in token of clients that show none.</summary>
    public static AclToken Anonymous { get; } =
        new("00000000-0000-0000-0000-000000000002", "", "Anonymous Token", [], false, 0, 0);

    /// <summary>Name of its user and of its role.</summary>
    public string User => "consul-" + Accessor;

    /// <summary>Whether it has ended by that time.</summary>
    public bool HasExpired(long unixMs) => ExpiresUnixMs != 0 && ExpiresUnixMs <= unixMs;

    internal static AclToken Read(ref ByteReader reader) =>
        new(
            reader.Text(),
            reader.Text(),
            reader.Text(),
            reader.Texts(),
            reader.Flag(),
            reader.Signed(),
            reader.Signed()
        );

    internal void Write(ByteWriter writer) =>
        writer
            .Text(Accessor)
            .Text(Digest)
            .Text(Description)
            .Texts(Policies)
            .Flag(IsLocal)
            .Signed(CreatedUnixMs)
            .Signed(ExpiresUnixMs);
}
