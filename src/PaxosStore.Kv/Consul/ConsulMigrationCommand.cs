using System.Buffers.Binary;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Moves the revision and the <see cref="ClusterMetadata.IndexFloor"/> above the last index of a Consul whose clients
/// are about to move here, and keeps its shortest session TTL. The keys, history and watches of the other APIs are not
/// affected.
/// </summary>
/// <param name="Index">The highest index that Consul has issued.</param>
/// <param name="MinSessionTtlMs">Consul's <c>session_ttl_min</c>; 0 changes nothing.</param>
public sealed record ConsulMigrationCommand(long Index, long MinSessionTtlMs = 0) : KvCommand
{
    internal const byte Tag = 47;

    // No Consul counts so far. Later revisions keep the 14 digits of the RevisionClock.
    private const long MaxIndex = 10_000_000_000_000;

    internal static ConsulMigrationCommand Read(ref ByteReader reader) => new(reader.Signed(), reader.Signed());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Signed(Index).Signed(MinSessionTtlMs);

    internal override KvResult Apply(KvState state)
    {
        if (Index is < 0 or > MaxIndex)
        {
            return new RefusedResult(KvErrorCode.FutureRevision);
        }

        // A backup knows only the revisions at which a key has changed.
        state.Store.Begin(minRevision: Index + 1);
        state.Store.Put(CatalogTopic.KeyRoot.Key, default, lease: 0, attributes: null);
        if (MinSessionTtlMs > 0)
        {
            var value = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(value, MinSessionTtlMs);
            state.Store.Put(CatalogKeys.Of(CatalogKeys.MinSessionTtl), value, lease: 0, attributes: null);
        }

        state.Store.Commit();
        state.Cluster = state.Cluster with { IndexFloor = state.Store.Revision };
        return new DoneResult();
    }
}
