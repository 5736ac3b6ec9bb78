using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// A step of a restore into the running store. Each step is idempotent, so a sender may repeat it through any member.
/// </summary>
public abstract record RestoreStepCommand : KvCommand
{
    internal sealed override bool RunsWhenSuspended => true;

    /// <summary>A restore declares its size when it begins, and each piece is measured against that.</summary>
    internal sealed override QuotaRule QuotaRule => QuotaRule.Exempt;
}

/// <summary>
/// Begins a restore. It replaces an unfinished restore, whose sender may have died.
/// </summary>
public sealed record RestoreBeginCommand(RestoreOffer Offer) : RestoreStepCommand
{
    internal const byte Tag = 54;

    /// <inheritdoc/>
    public override bool AddsData() => true;

    internal static RestoreBeginCommand Read(ref ByteReader reader) => new(RestoreOffer.Read(ref reader));

    internal override void Write(ByteWriter writer) => Offer.Write(writer.Byte(Tag));

    internal override KvResult Apply(KvState state)
    {
        if (!Offer.IsValid)
        {
            return new RefusedResult(KvErrorCode.RestoreInvalid);
        }

        if (Offer.Id == state.Restore?.Offer.Id || Offer.Id == state.Cluster.RestoreId)
        {
            return new DoneResult();
        }

        if (state.Cluster.Migration == MigrationPhase.Retired)
        {
            return new RefusedResult(KvErrorCode.Suspended);
        }

        if (Offer.IsMigration && state.Cluster.Migration != MigrationPhase.Waiting)
        {
            return new RefusedResult(KvErrorCode.StoreInUse);
        }

        // Refuse an oversized restore without raising the NOSPACE alarm. The current data still fits, so the alarm
        // would mislead the operator.
        var max = state.Quota.MaxRestore;
        if (!Offer.Size.IsWithin(max))
        {
            return new RefusedResult(Offer.Size.Bytes > max.Bytes ? KvErrorCode.NoSpace : KvErrorCode.NoMemory);
        }

        state.DropRestore();
        state.Restore = new StagedRestore(Offer, state.LogTime + StagedRestore.IdleTime);
        state.RestoreLoader = new RestoreLoader(Offer);
        return new DoneResult();
    }
}

/// <summary>Adds the next piece of the snapshot. A damaged piece ends the restore.</summary>
/// <param name="Id">The restore.</param>
/// <param name="Offset">The position of the piece in the snapshot.</param>
/// <param name="Bytes">At most <see cref="MaxBytes"/> bytes.</param>
public sealed record RestorePieceCommand(ulong Id, long Offset, ReadOnlyMemory<byte> Bytes) : RestoreStepCommand
{
    /// <summary>The size of the largest piece, which bounds the work of one command.</summary>
    public const int MaxBytes = 256 << 10;

    internal const byte Tag = 55;

    /// <inheritdoc/>
    public override bool AddsData() => true;

    internal static RestorePieceCommand Read(ref ByteReader reader) =>
        new(reader.Fixed64(), reader.Signed(), reader.Bytes());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(Id).Signed(Offset).Bytes(Bytes.Span);

    internal override KvResult Apply(KvState state)
    {
        if (state.Restore is not { } restore || restore.Offer.Id != Id)
        {
            return new RefusedResult(KvErrorCode.RestoreNotFound);
        }

        if (Offset <= restore.ReceivedBytes - Bytes.Length)
        {
            return new DoneResult();
        }

        var loader = RestoreLoader.Resume(state);
        var bytesBefore = loader.Size.Bytes;
        var isAccepted = TryLoad(restore, loader, state.Store.Files);
        state.Budget.Record((Bytes.Length + loader.Size.Bytes - bytesBefore) / Costs.WrittenBytesPerUnit);
        if (!isAccepted)
        {
            state.DropRestore();
            return new RefusedResult(KvErrorCode.RestoreInvalid);
        }

        var piece = new StoredValue(Bytes).Own(state.Store.Files);
        state.Restore = state.Restore.Add(piece).TakeValues(loader) with
        {
            Deadline = state.LogTime + StagedRestore.IdleTime,
        };
        return new DoneResult();
    }

    private bool TryLoad(StagedRestore restore, IRestoreLoader loader, IValueWriter? files)
    {
        if (Offset != restore.ReceivedBytes || Bytes.Length > Math.Min(MaxBytes, restore.Offer.Length - Offset))
        {
            return false;
        }

        try
        {
            loader.Add(Bytes.Span, files);
            return loader.Size.IsWithin(restore.Offer.Size with { Bytes = restore.Offer.StateBytes });
        }
        catch (FormatException)
        {
            // Refuse the piece instead of throwing, which would stop every member. All members decode the same bytes,
            // so they all refuse it.
            return false;
        }
    }
}

/// <summary>The last step, which replaces the data with that of a complete restore.</summary>
/// <param name="Id">The ID of the restore.</param>
public abstract record RestoreEndCommand(ulong Id) : RestoreStepCommand
{
    internal sealed override KvResult Apply(KvState state)
    {
        if (state.Restore is not { } restore || restore.Offer.Id != Id)
        {
            return KvResult.Of(
                Id != 0 && Id == state.Cluster.RestoreId ? KvErrorCode.None : KvErrorCode.RestoreNotFound
            );
        }

        var restored = RestoreLoader.Resume(state).State;

        // The cluster keeps its own feature level, so its members may still run, or return to, a version of that level.
        // Such a version would misread the data of a higher level. Keep the pieces, because clients retry this error,
        // and would otherwise report only that the restore is unknown.
        if (restored is not null && !state.Cluster.CanTakeDataOf(restored.Cluster))
        {
            return new RefusedResult(KvErrorCode.FeatureLevelTooLow);
        }

        state.DropRestore();
        if (
            restored is null
            || restored.Store.Revision > Math.Max(state.Store.Revision, RestoreOffer.MaxCounter)
            || restored.Auth.Revision > Math.Max(state.Auth.Revision, RestoreOffer.MaxCounter)
        )
        {
            return new RefusedResult(KvErrorCode.RestoreInvalid);
        }

        // A migration keeps the revisions of its source. If this store has already counted further, its revision would
        // go back, and clients would see the same revision twice.
        if (restore.Offer.IsMigration && restored.Store.Revision < state.Store.Revision)
        {
            return new RefusedResult(KvErrorCode.StoreInUse);
        }

        return KvResult.Of(
            restore.Offer.IsMigration ? Replace(state, restored, restore.Offer) : Merge(state, restored, restore.Offer)
        );
    }

    /// <summary>Takes the restored state as it is.</summary>
    private protected static KvErrorCode Replace(KvState state, KvState restored, RestoreOffer offer)
    {
        // A source from before an API was closed would open that API again.
        if (!offer.MayOpenAccess)
        {
            if (state.Auth.Apis.KeepClosed(state.Auth.Enabled, restored.Auth) is not { } apis)
            {
                return KvErrorCode.RestoreOpensAccess;
            }

            restored.Auth = restored.Auth.With(apis);
        }

        state.ReplaceData(restored, offer);
        return KvErrorCode.None;
    }

    /// <summary>Ends a restore that is no migration.</summary>
    private protected abstract KvErrorCode Merge(KvState present, KvState next, RestoreOffer offer);
}

/// <summary>
/// Ends a migration's copy or a restore. In a restore, the store keeps its leases, its counters and its users; see
/// <see cref="RestoreMerge"/>.
/// </summary>
/// <param name="Id">The ID of the restore.</param>
/// <param name="TakesUsers">Whether users, roles, tokens and ACLs come from the backup instead.</param>
/// <param name="IsOwnBackup">Whether the image was read as a <see cref="RestoreSource.OwnBackup"/>.</param>
public sealed record RestoreCommitCommand(ulong Id, bool TakesUsers = false, bool IsOwnBackup = false)
    : RestoreEndCommand(Id)
{
    internal const byte Tag = 100;

    /// <inheritdoc/>
    public override int RequiredLevel() => FeatureLevel.Third;

    internal static RestoreCommitCommand Read(ref ByteReader reader) =>
        new(reader.Fixed64(), reader.Flag(), reader.Flag());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(Id).Flag(TakesUsers).Flag(IsOwnBackup);

    private protected override KvErrorCode Merge(KvState present, KvState next, RestoreOffer offer)
    {
        var merge = new RestoreMerge(present, next, offer, TakesUsers);
        if (merge.Access.Validate() is not KvErrorCode.None and var error)
        {
            return error;
        }

        // These two note the backup's revision and its deadlines, which the merge moves.
        var deleted = IsOwnBackup ? new DeletedNumbers(present, next) : null;
        var expiring = IsOwnBackup ? new ExpiringKeys(present, next) : null;
        merge.Begin();
        deleted?.Skip(merge.Znodes);
        expiring?.TakeOut();
        merge.KeepPresent();
        expiring?.PutBack();
        merge.Access.KeepApplications();
        return merge.Commit();
    }
}

/// <summary>Drops a restore, unless it has been committed. Afterwards its outcome is final.</summary>
public sealed record RestoreCancelCommand(ulong Id) : RestoreStepCommand
{
    internal const byte Tag = 57;

    internal override bool RunsWhenCorrupt => true;

    internal static RestoreCancelCommand Read(ref ByteReader reader) => new(reader.Fixed64());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(Id);

    internal override KvResult Apply(KvState state)
    {
        if (state.Restore?.Offer.Id == Id)
        {
            state.DropRestore();
        }

        return new DoneResult();
    }
}
