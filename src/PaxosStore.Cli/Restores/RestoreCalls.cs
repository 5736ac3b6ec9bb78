using Google.Protobuf;
using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Cli.Output;
using PaxosStore.Client;
using PaxosStore.Client.Transport;
using PaxosStore.Formats;
using PaxosStore.Kv.Restore;
using Paxosstorepb;
using Step = Paxosstorepb.RestoreStepRequest;

namespace PaxosStore.Cli.Restores;

/// <summary>Sends restores and the steps of a migration. Each step is retried through all endpoints.</summary>
internal sealed class RestoreCalls(CommandContext context, PaxosStoreClient client)
{
    /// <summary>Reads the status from any endpoint. It does not sign in: a restore may replace the user.</summary>
    internal Task<RestoreStatus> GetStatusAsync(CancellationToken cancellation) =>
        context
            .Cluster.ConnectAnonymously(context.Cluster.Endpoints)
            .Connection.CallAsync(
                CallKind.Read,
                new RestoreStatusRequest(),
                static (member, request, options) => member.Restore.StatusAsync(request, options),
                cancellation
            );

    internal Task<RestoreSummary> GetSummaryAsync() =>
        client.Connection.CallAsync(
            CallKind.Read,
            new RestoreSummaryRequest(),
            static (member, request, options) => member.Restore.SummaryAsync(request, options),
            context.Cancellation
        );

    /// <summary>Compares an image with the keys that the cluster's leases hold now.</summary>
    internal async Task<RestorePreview> PreviewAsync(RestoreImage image, bool isOwnBackup)
    {
        var held = new List<HeldKey>();
        while (true)
        {
            var page = await client.Connection.CallAsync(
                CallKind.Read,
                new HeldRequest { After = held.Count > 0 ? held[^1].ToWire() : null },
                static (member, request, options) => member.Restore.HeldAsync(request, options),
                context.Cancellation
            );
            if (page.Keys.Count == 0)
            {
                return new RestorePreview(image, isOwnBackup, held, new TimeSpan(page.LogTimeTicks));
            }

            held.AddRange(page.Keys.Select(key => key.ToHeldKey()));
        }
    }

    internal Task<BackupReply> RequestBackupAsync() =>
        client.Connection.CallAsync(
            CallKind.Idempotent,
            new BackupRequest(),
            static (member, request, options) => member.Restore.RequestBackupAsync(request, options),
            context.Cancellation
        );

    /// <inheritdoc cref="SuspendCommand"/>
    internal Task SuspendAsync(CancellationToken cancellation) => SendAsync(new Step { Suspend = new() }, cancellation);

    /// <summary>Ends the suspension. Ctrl-C does not interrupt it, so that its outcome becomes known.</summary>
    internal Task SwitchAsync(ulong restoreId) =>
        SendAsync(new Step { RestoreId = restoreId, Switch = new() }, CancellationToken.None);

    /// <summary>Retires the cluster. Ctrl-C does not interrupt it, so that its outcome becomes known.</summary>
    internal Task RetireAsync() => SendAsync(new Step { Retire = new() }, CancellationToken.None);

    /// <exception cref="CtlException">The data exceeds the quota or the memory.</exception>
    internal static void RequireCapacity(RestoreImage image, RestoreSummary cluster)
    {
        var size = image.Offer.Size;
        if (size.Bytes > cluster.MaxBytes)
        {
            throw new CtlException(
                $"the data takes {Units.Size(size.Bytes)}, but this cluster's quota admits "
                    + $"{Units.Size(cluster.MaxBytes)}: raise --quota-backend-bytes on all members, and their "
                    + "disks as docs/operate/sizing.md says"
            );
        }

        if (size.MemoryBytes > cluster.MaxMemoryBytes)
        {
            throw new CtlException(
                $"the keys take {Units.Size(size.MemoryBytes)} of memory, but this cluster admits "
                    + $"{Units.Size(cluster.MaxMemoryBytes)}: give all members more, as docs/operate/sizing.md says"
            );
        }
    }

    /// <summary>Sends the image and commits it. After an error, the message tells which data the cluster has.</summary>
    /// <param name="image">The data.</param>
    /// <param name="commit">The options of a restore, or null for a migration.</param>
    /// <param name="beforeCommit">Runs after the upload; or null.</param>
    /// <exception cref="CtlException">The restore failed, or its outcome is unknown.</exception>
    internal async Task RestoreAsync(
        RestoreImage image,
        Step.Types.Commit? commit = null,
        Func<Task>? beforeCommit = null
    )
    {
        var id = image.Offer.Id;
        var hasSentCommit = false;
        try
        {
            await context.Prompts.ShowProgressAsync("sending the data", report => UploadAsync(image, report));
            await (beforeCommit?.Invoke() ?? Task.CompletedTask);
            context.Cancellation.ThrowIfCancellationRequested();
            hasSentCommit = true;
            await SendAsync(new Step { RestoreId = id, Commit = commit ?? new() }, CancellationToken.None);
        }
        catch (Exception e) when (e is PaxosStoreException or OperationCanceledException)
        {
            // The commit may still be in flight. Cancel the restore before reading the status, or the commit could take
            // effect after we have reported that the data is unchanged.
            var isFinal = await TryAsync(
                SendAsync(new Step { RestoreId = id, Cancel = new() }, CancellationToken.None)
            );
            var status = hasSentCommit ? GetStatusAsync(CancellationToken.None) : null;
            var hasStatus = status is not null && await TryAsync(status);
            if (hasStatus && (await status!).RestoreId == id)
            {
                return;
            }

            var outcome =
                !hasSentCommit || (isFinal && hasStatus)
                    ? "The cluster's data is unchanged"
                    : "All members have either the old data or the new: see which, or run the command again";
            throw new CtlException($"{Hints.ExplainStep(e, context.Cluster)}. {outcome}");
        }
    }

    private static async Task<bool> TryAsync(Task call)
    {
        try
        {
            await call;
            return true;
        }
        catch (PaxosStoreException)
        {
            // The caller reports the error that came first.
            return false;
        }
    }

    private async Task UploadAsync(RestoreImage image, Action<string> report)
    {
        var (id, length, stateBytes, isMigration, _) = image.Offer;
        var begin = new Step.Types.Begin
        {
            Length = length,
            StateBytes = stateBytes,
            LargeBytes = image.Offer.LargeBytes,
            IsMigration = isMigration,
            MayOpenAccess = context.Get(AccessChange.Allow),
        };
        await SendAsync(new Step { RestoreId = id, Begin = begin }, context.Cancellation);
        foreach (var (_, offset, bytes) in image.Pieces())
        {
            var piece = new Step.Types.Piece { Offset = offset, Data = UnsafeByteOperations.UnsafeWrap(bytes) };
            await SendAsync(new Step { RestoreId = id, Piece = piece }, context.Cancellation);
            report($"sent {Units.Size(offset + bytes.Length)} of {Units.Size(length)}");
        }
    }

    private Task<RestoreStatus> SendAsync(Step step, CancellationToken cancellation) =>
        client.Connection.CallAsync(
            CallKind.Idempotent,
            step,
            static (member, request, options) => member.Restore.StepAsync(request, options),
            cancellation
        );
}
