using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Snapshot;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>The snapshot store plug-in <c>akka.persistence.snapshot-store.paxos-store</c>.</summary>
internal sealed class PaxosSnapshotStore(Config config) : SnapshotStore
{
    // Akka names the actor of a plug-in after its ID.
    private readonly StreamRegistry _streams = PaxosStoreExtension
        .Get(Context.System)
        .StreamsOf(Context.Self.Path.Name);
    private readonly StreamCodec _codec = new((ExtendedActorSystem)Context.System, config);
    private SnapshotMetadata? _failedSave;

    public override Task<PersistenceHealthCheckResult> CheckHealthAsync(
        CancellationToken cancellationToken = default
    ) => _streams.CheckHealthAsync(cancellationToken);

    protected override Task<SelectedSnapshot?> LoadAsync(
        string persistenceId,
        SnapshotSelectionCriteria criteria,
        CancellationToken cancellationToken
    ) => _streams.RunAsync(Sender, persistenceId, async session =>
        {
            var (matches, revision) = await FindAsync(session, criteria, cancellationToken).ConfigureAwait(false);
            session.SnapshotRevision = revision;
            if (matches is not [.., var newest])
            {
                return null;
            }

            var entry = await session.Client.GetAsync(newest.Key, cancellationToken).ConfigureAwait(false);
            var snapshot = _codec.DecodeSnapshot(entry ?? throw session.ChangedDuringRecovery());
            return new SelectedSnapshot(new(persistenceId, newest.SequenceNr, newest.Timestamp), snapshot);
        });

    protected override async Task SaveAsync(
        SnapshotMetadata metadata,
        object snapshot,
        CancellationToken cancellationToken
    )
    {
        var value = _codec.EncodeSnapshot(snapshot);
        try
        {
            await _streams
                .RunAsync(Sender, metadata.PersistenceId, session =>
                    SaveAsync(session, metadata, value, cancellationToken)
                )
                .ConfigureAwait(false);
        }
        catch (PaxosStoreException e) when (Writer.ExceedsLimit(e))
        {
            throw Writer.TooLarge($"a snapshot of '{metadata.PersistenceId}'", value.Length, e);
        }
    }

    protected override bool ReceivePluginInternal(object message)
    {
        _failedSave = (message as SaveSnapshotFailure)?.Metadata;
        return false;
    }

    protected override Task DeleteAsync(SnapshotMetadata metadata, CancellationToken cancellationToken)
    {
        // Akka deletes a snapshot whose save has failed, in case a part of it was written. Here that could lose data:
        // 1. An actor saves snapshot 20, and deletes its events.
        // 2. It saves snapshot 20 again. The store replaces the first one, but the reply is lost.
        // 3. The delete would remove the only copy of the state.
        // A save is atomic, so there is nothing to clean up.
        if (ReferenceEquals(metadata, _failedSave))
        {
            return Task.CompletedTask;
        }

        var latest = metadata.Timestamp == DateTime.MinValue ? DateTime.MaxValue : metadata.Timestamp;
        var criteria = new SnapshotSelectionCriteria(metadata.SequenceNr, latest, metadata.SequenceNr);
        return DeleteAsync(metadata.PersistenceId, criteria, cancellationToken);
    }

    protected override Task DeleteAsync(
        string persistenceId,
        SnapshotSelectionCriteria criteria,
        CancellationToken cancellationToken
    ) => _streams.RunAsync(Sender, persistenceId, async session =>
        {
            var writer = await session.GetWriterAsync(cancellationToken).ConfigureAwait(false);
            var (matches, _) = await FindAsync(session, criteria, cancellationToken).ConfigureAwait(false);
            foreach (var deletes in matches.Select(match => Operation.Delete(match.Key)).Chunk(Writer.MaxOperations))
            {
                await writer.DeleteAsync([.. deletes], cancellationToken).ConfigureAwait(false);
            }
        });

    private static async Task SaveAsync(
        StreamSession session,
        SnapshotMetadata metadata,
        byte[] value,
        CancellationToken cancellationToken
    )
    {
        // The snapshot replaces one with the same sequence number. A transaction may not delete a range that contains
        // the key of its put, so it deletes the keys on both sides.
        var key = session.Keys.Snapshot(metadata.SequenceNr, metadata.Timestamp);
        var sameNumber = session.Keys.Snapshots(metadata.SequenceNr, metadata.SequenceNr);
        Operation[] replace =
        [
            Operation.Delete(sameNumber with { End = key }),
            Operation.Delete(sameNumber with { Start = StreamKeys.After(key) }),
            Operation.Put(key, value),
        ];
        var writer = await session.GetWriterAsync(cancellationToken).ConfigureAwait(false);
        await writer.StoreAsync(replace, lastSequenceNr: 0, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the matching snapshots, oldest first, and the revision at which the search began.</summary>
    private static async Task<(List<SnapshotKey> Matches, long Revision)> FindAsync(
        StreamSession session,
        SnapshotSelectionCriteria criteria,
        CancellationToken cancellationToken
    )
    {
        List<SnapshotKey> matches = [];
        var revision = long.MaxValue;
        await foreach (var page in session.ListAsync(session.Keys.Snapshots(), cancellationToken).ConfigureAwait(false))
        {
            revision = Math.Min(revision, page.Revision);
            matches.AddRange(page.Entries.Select(StreamKeys.ParseSnapshot).Where(key => Matches(key, criteria)));
        }

        return (matches, revision);
    }

    private static bool Matches(SnapshotKey key, SnapshotSelectionCriteria criteria) =>
        key.SequenceNr >= criteria.MinSequenceNr
        && key.SequenceNr <= criteria.MaxSequenceNr
        && key.Timestamp >= (criteria.MinTimestamp ?? DateTime.MinValue)
        && key.Timestamp <= criteria.MaxTimeStamp;
}
