using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Moves the revision and the <see cref="ClusterMetadata.IndexFloor"/> above the last index of a Consul whose clients
/// are about to move here. The keys, history and watches of the other APIs are not affected.
/// </summary>
/// <param name="Index">The highest index that Consul has issued.</param>
public sealed record RaiseIndexCommand(long Index) : KvCommand
{
    internal const byte Tag = 47;

    // Later revisions stay exact in clients that use doubles.
    private const long MaxIndex = 1L << 52;

    internal static RaiseIndexCommand Read(ref ByteReader reader) => new(reader.Signed());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Signed(Index);

    internal override KvResult Apply(KvState state)
    {
        if (Index is < 0 or > MaxIndex)
        {
            return new RefusedResult(KvErrorCode.FutureRevision);
        }

        // A backup knows only the revisions at which a key has changed.
        state.Store.Begin(minRevision: Index + 1);
        state.Store.Put(CatalogTopic.KeyRoot.Key, default, lease: 0, attributes: null);
        state.Store.Commit();
        state.Cluster = state.Cluster with { IndexFloor = state.Store.Revision };
        return new DoneResult();
    }
}
