using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;

namespace PaxosStore.Api.Consul;

/// <summary>
/// <c>/v1/snapshot</c>: a backup in Consul's wrapping, so that its command line saves and inspects it. What is inside
/// is the store's own backup, for <c>paxosctl</c>.
/// </summary>
internal sealed class SnapshotEndpoint(IStoreAdmin admin, IKvStore store, ConsulReads reads) : IConsulEndpoint
{
    private const string StateFile = "state.bin";

    public IEnumerable<ConsulRoute> Routes =>
        [new("GET", "/v1/snapshot", SaveAsync), new("PUT", "/v1/snapshot", RestoreAsync)];

    private async Task SaveAsync(ConsulCall call)
    {
        var (view, caller) = await reads.For(call).ReadAsync(ReadConsistency.Linearizable, call.Gone);
        GuardedStore.Demand(view.Auth.CheckAdmin(caller));
        call.Header("X-Consul-Index", view.Revision.ToString(CultureInfo.InvariantCulture));
        using var backup = admin.OpenBackup();
        await using var gzip = new GZipStream(call.Begin("application/x-gzip"), CompressionLevel.Fastest);
        await using var tar = new TarWriter(gzip, TarEntryFormat.Ustar);
        var about = Encoding.UTF8.GetBytes(
            $$"""{"Version":1,"ID":"{{view.Term}}-{{view.AppliedSlot}}","Index":{{view.Revision}},"Term":{{view.Term}},"Peers":null,"Configuration":{"Servers":[]},"ConfigurationIndex":0,"Size":{{backup.Length}}}"""
        );
        await AddAsync(tar, "meta.json", new MemoryStream(about), call.Gone);
        using var state = new HashedPieces(backup);
        await AddAsync(tar, StateFile, state, call.Gone);
        var sums =
            $"{Convert.ToHexStringLower(SHA256.HashData(about))}  meta.json\n"
            + $"{Convert.ToHexStringLower(state.Hash)}  {StateFile}\n";
        await AddAsync(tar, "SHA256SUMS", new MemoryStream(Encoding.UTF8.GetBytes(sums)), call.Gone);
    }

    /// <summary>A restored store is a new cluster: that can't happen below the clients of this one.</summary>
    private Task RestoreAsync(ConsulCall call) =>
        throw new ConsulException(
            StatusCodes.Status500InternalServerError,
            $"A running cluster can't be restored (it has {store.Status.Members.Count} members with clients). "
                + $"Take {StateFile} out of the archive and start a new cluster from it: paxosctl snapshot restore"
        );

    private static Task AddAsync(TarWriter tar, string name, Stream content, CancellationToken cancellation) =>
        tar.WriteEntryAsync(
            new UstarTarEntry(TarEntryType.RegularFile, name)
            {
                DataStream = content,
                Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            },
            cancellation
        );

    /// <summary>The pieces of a backup as a stream that hashes what is read.</summary>
    private sealed class HashedPieces(IStoreBackup backup) : Stream
    {
        private readonly IEnumerator<ReadOnlyMemory<byte>> _pieces = backup.Pieces().GetEnumerator();
        private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        private ReadOnlyMemory<byte> _rest;
        private long _position;

        public byte[] Hash => _hash.GetCurrentHash();

        public override bool CanRead => true;

        // The archive asks for the length before the content, and only of streams that can seek.
        public override bool CanSeek => true;

        public override bool CanWrite => false;

        public override long Length => backup.Length;

        public override long Position
        {
            get => _position;
            set => throw new NotSupportedException();
        }

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override int Read(Span<byte> buffer)
        {
            while (_rest.IsEmpty)
            {
                if (!_pieces.MoveNext())
                {
                    return 0;
                }

                _rest = _pieces.Current;
            }

            var taken = _rest[..Math.Min(buffer.Length, _rest.Length)];
            taken.Span.CopyTo(buffer);
            _hash.AppendData(taken.Span);
            _rest = _rest[taken.Length..];
            _position += taken.Length;
            return taken.Length;
        }

        public override void Flush() { }

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            _pieces.Dispose();
            _hash.Dispose();
            base.Dispose(disposing);
        }
    }
}
