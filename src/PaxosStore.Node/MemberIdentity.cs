using System.Globalization;
using System.Security.Cryptography;
using PaxosStore.Consensus;

namespace PaxosStore.Node;

/// <summary>The identity of a member. The identity file and the journal both hold it.</summary>
/// <param name="ClusterId">The random ID of the cluster, or 0 while the member has none.</param>
/// <param name="Self">The id of the member.</param>
/// <param name="DirectoryId">The random ID that the directory stored before the cluster named it.</param>
/// <param name="AddressId">
/// A digest of the cluster token and the peer URL at the directory's first start. A member that has lost its directory
/// computes it again from its flags, and so finds its journal in a database.
/// </param>
internal sealed record MemberIdentity(ulong ClusterId, MemberId Self, ulong DirectoryId, ulong AddressId = 0)
{
    /// <summary>The journal's name in a database, which members may share.</summary>
    public string PersistenceId => $"acceptor-{ClusterId:x}-{Self.Value:x}-{DirectoryId:x}-{AddressId:x}";

    /// <summary>Reads a <see cref="PersistenceId"/>. Returns null for that of another application.</summary>
    public static MemberIdentity? Parse(string persistenceId)
    {
        if (persistenceId.Split('-') is not [_, var cluster, var member, var directory, var address])
        {
            return null;
        }

        var identity = new MemberIdentity(Id(cluster), new MemberId(Id(member)), Id(directory), Id(address));
        return identity.PersistenceId == persistenceId ? identity : null;

        static ulong Id(string text) =>
            ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : 0;
    }

    public IdentityRecord ToRecord(string name) => new(ClusterId, Self.Value, name, DirectoryId, AddressId);

    /// <summary>Reads the identity from a journal.</summary>
    public static MemberIdentity From(IdentityRecord record) =>
        new(record.ClusterId, new MemberId(record.MemberId), record.DirectoryId, record.AddressId);

    /// <summary>Returns a random nonzero 64-bit ID.</summary>
    public static ulong CreateRandomId() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;

    /// <summary>Returns the ID for a member that is added.</summary>
    public static MemberId CreateMemberId() => new(CreateRandomId() & long.MaxValue);

    /// <summary>The initial members in the flags, whose directories are not known yet.</summary>
    public static Configuration FirstConfiguration(MemberSettings settings) =>
        new(
            0,
            Configuration.DefaultAlpha,
            settings.InitialCluster.Values.Select(url => new Member(
                new MemberId(settings.MemberIdOf(url)),
                MemberKind.Voter,
                MemberSettings.FormatUrl(url)
            ))
        );
}

/// <summary>
/// The owner of a journal. It is the journal's first record and is written again whenever the journal is truncated. A
/// member refuses another member's journal.
/// </summary>
/// <param name="ClusterId">Id of the cluster.</param>
/// <param name="MemberId">Id of the member.</param>
/// <param name="Name">Name of the member when it wrote the record.</param>
/// <param name="DirectoryId">Id of the member's directory.</param>
/// <param name="AddressId">See <see cref="MemberIdentity.AddressId"/>.</param>
internal sealed record IdentityRecord(
    ulong ClusterId,
    ulong MemberId,
    string Name,
    ulong DirectoryId = 0,
    ulong AddressId = 0
) : JournalRecord;
