using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Consul.Http;
using PaxosStore.Api.Consul.State;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>PUT /v1/snapshot</c>: restores an archive that <see cref="SnapshotEndpoint"/> has written.</summary>
internal sealed class SnapshotRestoreEndpoint(ConsulStore store, IOptions<CommonOptions> options) : IConsulEndpoint
{
    private const int TarBlockBytes = 512;
    private const int MaxMetadataBytes = 64 << 10;

    // The memory needed for each byte of the file, which is held together with its decoded state. In the worst case, a
    // key version takes 45 bytes in the file, and those 45 plus 200 more once decoded.
    private const int MemoryPerFileByte = 7;

    // The buffers that convert the state into pieces.
    private const int BufferBytes = 2 << 20;

    public IEnumerable<ConsulRoute> Routes => [new("PUT", "/v1/snapshot", RestoreAsync)];

    private async Task RestoreAsync(ConsulCall call)
    {
        await AuthorizeAsync(call);
        var image = await LoadAsync(call);
        await AuthorizeAsync(call, image.View);
        await store.ExecuteAsync(call, new RestoreBeginCommand(image.Offer));

        // After a failure, the store drops the unfinished restore by itself.
        foreach (var piece in image.Pieces())
        {
            await store.ExecuteAsync(call, piece);
        }

        await AuthorizeAsync(call);
        var commit = new RestoreCommitCommand(image.Offer.Id, options.Value.DefaultTokenDigest);
        try
        {
            await call.SpareConnectionAsync(() => store.ExecuteAsync(call, commit));
        }
        catch (KvException e) when (e.Code == KvErrorCode.RestoreOpensAccess)
        {
            throw ConsulException.Forbidden(
                "Permission denied: the snapshot would open data to callers without credentials. Extract "
                    + $"{SnapshotEndpoint.StateFile} and run 'paxosctl restore --allow-open-access'"
            );
        }

        await call.WriteEmptyAsync();
    }

    private async Task AuthorizeAsync(ConsulCall call, KvView? restored = null)
    {
        var (view, caller) = await store.ReadAsync(call, ReadConsistency.Linearizable);
        Authenticator.ThrowIfError(view.Auth.CheckAdmin(caller));

        // A restore replaces the data of all APIs. With authentication disabled, the etcd and ZooKeeper ports may rely
        // on client certificates or a firewall, and any Consul client could bypass those by restoring a snapshot.
        if (!view.Auth.Enabled && (ReachesOtherApis(view) || (restored is not null && ReachesOtherApis(restored))))
        {
            throw ConsulException.Forbidden(
                "Permission denied: a restore replaces the data of the other APIs too. Extract "
                    + $"{SnapshotEndpoint.StateFile} and run 'paxosctl restore', or enable authentication and sign "
                    + "in as root"
            );
        }

        bool ReachesOtherApis(KvView state) =>
            state.Auth.Enabled
            || new CatalogView(state).HasOtherApisData
            || state.Auth.Apis.ConsulRoot != view.Auth.Apis.ConsulRoot;
    }

    private static async Task<RestoreImage> LoadAsync(ConsulCall call)
    {
        try
        {
            var file = await ReadStateFileAsync(call);
            await call.Account.Clock.TakeSlowTurnAsync(call.Aborted);
            ReadAt read = (offset, into) => file.AsSpan((int)offset, into.Length).CopyTo(into);
            KvBackupReader.CheckHash(read, file.Length);
            return new KvBackupReader(read, file.Length - SHA256.HashSizeInBytes).CreateImage(isMigration: false);
        }
        catch (Exception e) when (e is FormatException or InvalidDataException or EndOfStreamException)
        {
            throw ConsulException.BadRequest(
                $"The snapshot is damaged, or was not saved by PaxosStore ({e.Message.TrimEnd('.')}). To move the "
                    + "data of a Consul server, run 'paxosctl migrate consul'"
            );
        }
    }

    private static async Task<byte[]> ReadStateFileAsync(ConsulCall call)
    {
        await using var archive = new GZipStream(call.OpenUnlimitedBody(), CompressionMode.Decompress, leaveOpen: true);
        var metadataBytes = await ReadTarHeaderAsync(archive, SnapshotEndpoint.MetadataFile, call.Aborted);
        if (metadataBytes > MaxMetadataBytes)
        {
            throw new FormatException($"{SnapshotEndpoint.MetadataFile} is too large");
        }

        var blocks = (metadataBytes + TarBlockBytes - 1) / TarBlockBytes;
        await archive.ReadExactlyAsync(new byte[blocks * TarBlockBytes], call.Aborted);
        var length = await ReadTarHeaderAsync(archive, SnapshotEndpoint.StateFile, call.Aborted);
        if (length > Array.MaxLength || !call.Account.TryCharge(BufferBytes + (length * MemoryPerFileByte)))
        {
            throw ConsulException.TooLarge(
                $"The member has too little memory to convert the snapshot. Extract {SnapshotEndpoint.StateFile} "
                    + "and run 'paxosctl restore'"
            );
        }

        var file = new byte[length];
        await archive.ReadExactlyAsync(file, call.Aborted);
        return file;
    }

    /// <summary>
    /// Returns the size of the next file. The runtime's reader would allocate extended headers of any size.
    /// </summary>
    private static async Task<long> ReadTarHeaderAsync(Stream archive, string name, CancellationToken cancellation)
    {
        var header = new byte[TarBlockBytes];
        await archive.ReadExactlyAsync(header, cancellation);
        var size = Encoding.ASCII.GetString(header, index: 124, count: 12).Trim('\0', ' ');
        var isValid =
            header.AsSpan().StartsWith(Encoding.ASCII.GetBytes(name + '\0'))
            && size.Length > 0
            && size.All(digit => digit is >= '0' and <= '7');
        return isValid ? Convert.ToInt64(size, fromBase: 8) : throw new FormatException($"{name} is missing");
    }
}
