using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// How far the data is migrated. Each value after the first has a row in the member's table of migrations, and says
/// that this row and all before it have run. Add values only at the end.
/// </summary>
public enum DataVersion
{
    /// <summary>
    /// The state comes from a data directory of format 1, and still follows the rules of that format.
    /// </summary>
    Format1 = 0,

    /// <summary>The data may come from any release. So it is in a new cluster, and after every restore.</summary>
    Format2 = 1,

    /// <summary>No policy of Consul's API grants more than its text says.</summary>
    PoliciesNarrowed = 2,

    /// <summary>No API without clients is open by accident; see <see cref="InheritedApis"/>.</summary>
    UnusedApisClosed = 3,
}

/// <summary>
/// Records that the migrations up to a version have run, so that no member looks for their work again.
/// </summary>
/// <param name="Version">The version.</param>
/// <param name="RestoreId">
/// The <see cref="ClusterMetadata.RestoreId"/> of the data that was migrated. Without it, a restore just before this
/// command would have its old data taken for migrated.
/// </param>
public sealed record RecordDataVersionCommand(DataVersion Version, ulong RestoreId) : KvCommand
{
    internal const byte Tag = 140;

    internal override bool RunsWhenCorrupt => true;

    /// <inheritdoc/>
    public override int RequiredLevel() => FeatureLevel.Third;

    internal static RecordDataVersionCommand Read(ref ByteReader reader) =>
        new(reader.Enum<DataVersion>(), reader.Fixed64());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Byte((byte)Version).Fixed64(RestoreId);

    internal override KvResult Apply(KvState state)
    {
        if (RestoreId != state.Cluster.RestoreId)
        {
            return new RefusedResult(KvErrorCode.RestoreNotFound);
        }

        if (Version > state.Cluster.DataVersion)
        {
            state.Cluster = state.Cluster with { DataVersion = Version };
        }

        return new DoneResult();
    }
}
