using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd;

/// <summary>Sends a backup as etcd does: in blobs of at most 32 KiB. The last blob is the hash of all others.</summary>
internal static class SnapshotStream
{
    private const int BlobBytes = 32 * 1024;

    internal static async Task SendAsync(
        IStoreBackup backup,
        string version,
        IServerStreamWriter<SnapshotResponse> writer,
        RequestClock clock,
        CancellationToken cancellation
    )
    {
        var remaining = backup.Length;
        foreach (var chunk in backup.Chunks())
        {
            for (var rest = chunk; !rest.IsEmpty; )
            {
                var blob = rest[..Math.Min(rest.Length, BlobBytes)];
                rest = rest[blob.Length..];
                remaining -= blob.Length;
                var message = new SnapshotResponse
                {
                    RemainingBytes = (ulong)remaining,
                    Blob = UnsafeByteOperations.UnsafeWrap(blob),
                    Version = version,
                };
                await writer.WriteAsync(message, cancellation);
            }

            await clock.TakeTurnAsync(cancellation);
        }
    }
}
