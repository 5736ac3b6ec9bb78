using System.Runtime.CompilerServices;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>One actor's access to one stream.</summary>
internal sealed class StreamSession(IPaxosStoreClient client, StreamKeys keys)
{
    private const int KeysPerListing = 1000;

    private Writer? _writer;

    public IPaxosStoreClient Client => client;

    public StreamKeys Keys => keys;

    /// <summary>The revision at which the current recovery chose its snapshot; null if it asked for none.</summary>
    public long? SnapshotRevision { get; set; }

    /// <summary>Starts a new incarnation of the actor, and returns the highest sequence number.</summary>
    public async Task<long> RecoverAsync(CancellationToken cancellationToken)
    {
        _writer = await Writer.OpenAsync(client, keys, SnapshotRevision, cancellationToken).ConfigureAwait(false);
        SnapshotRevision = null;
        return _writer.HighestSequenceNr;
    }

    /// <summary>
    /// Returns the writer of the last recovery. A sender that has not recovered from this journal, such as a cleanup
    /// tool, gets a writer that starts from the current head.
    /// </summary>
    public async Task<Writer> GetWriterAsync(CancellationToken cancellationToken) =>
        _writer ?? await Writer.OpenAsync(client, keys, null, cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Lists keys without their values. Each page is read at the current revision, because a compaction could remove
    /// the revision of the first page before the last one is read.
    /// </summary>
    public async IAsyncEnumerable<RangeResult> ListAsync(
        KeyRange range,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var page = await ListPageAsync(range, cancellationToken).ConfigureAwait(false);
            yield return page;
            if (!page.HasMore)
            {
                yield break;
            }

            range = range with { Start = StreamKeys.After(page.Entries[^1].Key) };
        }
    }

    /// <summary>Lists the first keys of a range without their values.</summary>
    public Task<RangeResult> ListPageAsync(KeyRange range, CancellationToken cancellationToken) =>
        client.RangeAsync(new RangeOperation(range) { KeysOnly = true, Limit = KeysPerListing }, cancellationToken);

    public InvalidOperationException ChangedDuringRecovery() =>
        new(
            $"A second writer has saved a snapshot or deleted data of the persistence ID '{keys.PersistenceId}' during "
                + "this recovery, so the state could be incomplete. Restart the actor."
        );
}
