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

    // Far above any real Consul index, and low enough that later revisions keep to 14 digits. Clients written in Lua
    // print no more digits than that.
    private const long MaxIndex = 10_000_000_000_000;

    internal static ConsulMigrationCommand Read(ref ByteReader reader) => new(reader.Signed(), reader.Signed());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Signed(Index).Signed(MinSessionTtlMs);

    internal override KvResult Apply(KvState state)
    {
        if (Index is < 0 or > MaxIndex)
        {
            return new RefusedResult(KvErrorCode.FutureRevision);
        }

        // Write a marker key at the new revision instead of only raising the counter. A backup derives its revision
        // from its keys, so it would otherwise lose the jump.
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
