using System.Security.Cryptography;
using PaxosStore.Consensus;
using PaxosStore.Node.Journal;

namespace PaxosStore.Node;

/// <summary>The identity of a node. The identity file and the journal both hold it.</summary>
/// <param name="ClusterId">The id of the cluster.</param>
/// <param name="Self">The id of the member.</param>
/// <param name="Incarnation">Random number of the directory, drawn at its first start.</param>
/// <param name="Forgetful">
/// The journal has lost records. The other members must tell the node what it may have voted for before it votes again.
/// </param>
/// <param name="JournalId">Tells the journal from earlier and later ones of the same member.</param>
internal sealed record NodeIdentity(
    ulong ClusterId,
    NodeId Self,
    ulong Incarnation,
    bool Forgetful = false,
    ulong JournalId = 0
)
{
    /// <summary>The journal's name in a database, which members may share.</summary>
    public string PersistenceId => $"acceptor-{JournalId:x}";

    public IdentityRecord ToRecord(string name) => new(ClusterId, Self.Value, name, Incarnation, Forgetful, JournalId);

    /// <summary>Reads the identity from a journal.</summary>
    public static NodeIdentity From(IdentityRecord record) =>
        new(record.ClusterId, new NodeId(record.MemberId), record.Incarnation, record.Forgetful, record.JournalId);

    /// <summary>A random number that is unique and never 0.</summary>
    public static ulong Draw() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;

    /// <summary>The configuration that a new cluster starts with.</summary>
    public static Configuration FirstConfiguration(NodeSettings settings) =>
        new(
            0,
            Configuration.UsualAlpha,
            settings.InitialCluster.Values.Select(url => new Member(
                new NodeId(settings.MemberIdOf(url)),
                MemberKind.Voter,
                NodeSettings.Text(url)
            ))
        );
}
