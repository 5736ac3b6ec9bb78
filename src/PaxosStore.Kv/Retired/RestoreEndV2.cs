using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;

namespace PaxosStore.Kv.Retired;

/// <summary>Ends a migration's copy or a restore. At level 1, a restore keeps nothing of the present state.</summary>
internal sealed record RestoreCommitV2(ulong Id) : RestoreEndCommand(Id)
{
    internal const byte Tag = 56;

    internal static RestoreCommitV2 Read(ref ByteReader reader) => new(reader.Fixed64());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(Id);

    private protected override KvErrorCode Merge(KvState present, KvState next, RestoreOffer offer) =>
        present.Cluster.Settings.FeatureLevel >= FeatureLevel.Second
            ? RestoreMergeV2.Merge(present, next, offer, takesUsers: false)
            : Replace(present, next, offer);
}

/// <summary>Ends a restore. It takes all quotas from the backup, and knows nothing of deleted counters.</summary>
internal sealed record RestoreMergeV2(ulong Id, bool TakesUsers = false) : RestoreEndCommand(Id)
{
    internal const byte Tag = 80;

    public override int RequiredLevel() => FeatureLevel.Second;

    internal static RestoreMergeV2 Read(ref ByteReader reader) => new(reader.Fixed64(), reader.Flag());

    internal static KvErrorCode Merge(KvState present, KvState next, RestoreOffer offer, bool takesUsers)
    {
        var merge = new RestoreMerge(present, next, offer, takesUsers);
        if (merge.Access.Validate() is not KvErrorCode.None and var error)
        {
            return error;
        }

        merge.Begin();
        merge.KeepPresent();
        return merge.Commit();
    }

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(Id).Flag(TakesUsers);

    private protected override KvErrorCode Merge(KvState present, KvState next, RestoreOffer offer) =>
        Merge(present, next, offer, TakesUsers);
}
