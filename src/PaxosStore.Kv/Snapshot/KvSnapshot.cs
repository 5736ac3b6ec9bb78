using System.Security.Cryptography;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Snapshot;

/// <summary>
/// Serializes a state deterministically as a 64-byte header, a sequence of records, and an end record with the SHA-256
/// of all preceding bytes. Each record consists of a 32-bit little-endian length, a <see cref="SnapshotTag"/> and its
/// fields. A member's own snapshots are <em>detached</em>: they hold only the length and the hash of a large value.
/// </summary>
public static class KvSnapshot
{
    /// <summary>Default size of a chunk in bytes.</summary>
    public const int DefaultChunkBytes = 1 << 20;

    /// <summary>The size of the end record, which its own SHA-256 does not cover.</summary>
    public const int EndRecordBytes = LengthBytes + 1 + SHA256.HashSizeInBytes;

    internal const int LengthBytes = 4;

    /// <summary>
    /// Streams a snapshot of <paramref name="view"/> in chunks of up to <paramref name="chunkBytes"/> bytes. Each chunk
    /// is valid only until the enumerator advances. It can run concurrently with writes. Use
    /// <see cref="KvStateMachine.PinView"/> to protect the view from compaction.
    /// </summary>
    /// <exception cref="KvException">
    /// Thrown during enumeration if the history of an unpinned view is compacted.
    /// </exception>
    public static IEnumerable<ReadOnlyMemory<byte>> Write(KvView view, int chunkBytes = DefaultChunkBytes)
    {
        ArgumentNullException.ThrowIfNull(view);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(chunkBytes);
        return WithHash();

        IEnumerable<ReadOnlyMemory<byte>> WithHash()
        {
            using var hash = NewHash();
            foreach (var chunk in SplitIntoChunks(view, chunkBytes, hash, detached: null))
            {
                yield return chunk;
            }
        }
    }

    /// <summary>
    /// Streams a detached snapshot, which reads no large value, not even one in the result for a retry. Otherwise one
    /// value without a good copy would fail every snapshot, and the journal could not be truncated.
    /// </summary>
    /// <param name="view">The state.</param>
    /// <param name="chunkBytes">The size of all chunks but the last.</param>
    /// <param name="hash">Receives all bytes. It must be a new instance from <see cref="NewHash"/>.</param>
    /// <param name="detached">Receives the large values, in the order of their records.</param>
    public static IEnumerable<ReadOnlyMemory<byte>> WriteDetached(
        KvView view,
        int chunkBytes,
        IncrementalHash hash,
        DetachedValueCollection detached
    )
    {
        ArgumentNullException.ThrowIfNull(view);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(chunkBytes);
        ArgumentNullException.ThrowIfNull(hash);
        return SplitIntoChunks(view, chunkBytes, hash, detached);
    }

    /// <summary>Creates the SHA-256 hash that snapshots use.</summary>
    public static IncrementalHash NewHash() => IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    private static IEnumerable<ReadOnlyMemory<byte>> SplitIntoChunks(
        KvView view,
        int chunkBytes,
        IncrementalHash hash,
        DetachedValueCollection? detached
    )
    {
        var chunk = new byte[chunkBytes];
        var filled = 0;
        var hashed = 0;
        foreach (var piece in Chunks(view, HashSoFar, detached))
        {
            for (var rest = piece; !rest.IsEmpty; )
            {
                var taken = Math.Min(rest.Length, chunkBytes - filled);
                rest[..taken].CopyTo(chunk.AsMemory(filled));
                filled += taken;
                rest = rest[taken..];
                if (filled < chunkBytes)
                {
                    continue;
                }

                HashFilled();
                yield return chunk;
                filled = hashed = 0;
            }
        }

        if (filled == 0)
        {
            yield break;
        }

        HashFilled();
        yield return chunk.AsMemory(0, filled);

        byte[] HashSoFar()
        {
            HashFilled();
            return hash.GetCurrentHash();
        }

        // Hashes a chunk at a time: a call for each record would cost more than the hash itself.
        void HashFilled()
        {
            hash.AppendData(chunk.AsSpan(hashed, filled - hashed));
            hashed = filled;
        }
    }

    /// <summary>
    /// Enumerates the bytes of the snapshot in segments, each valid only until the enumerator advances. Calls
    /// <paramref name="hashSoFar"/> just before the end record.
    /// </summary>
    private static IEnumerable<ReadOnlyMemory<byte>> Chunks(
        KvView view,
        Func<byte[]> hashSoFar,
        DetachedValueCollection? detached
    )
    {
        yield return new KvSnapshotHeader(
            Slot: view.AppliedSlot,
            Revision: view.Revision,
            CompactRevision: view.CompactRevision,
            LiveKeys: view.Root?.Live ?? 0,
            Versions: SnapshotVersions.Count(view),
            LogTime: view.LogTime,
            Term: view.Term
        ).ToBytes();

        detached?.SetBase(SnapshotVersions.Base(view));
        var writer = new ByteWriter(1024);
        foreach (var tail in EnumerateRecords(view, writer, detached?.Later))
        {
            if (detached is not null && tail.Large is { } large)
            {
                detached.Add((SnapshotTag)writer.Written[LengthBytes], large);
                writer.PatchByte(LengthBytes, (byte)(writer.Written[LengthBytes] | (byte)SnapshotTag.Detached));
                writer.Reference(large);
                yield return Frame(writer, tail: 0);
                continue;
            }

            yield return Frame(writer, tail.Length);
            if (tail.Length > 0)
            {
                yield return tail.Read();
            }
        }

        // A concurrent compaction may have freed history that this snapshot needed. The store raises the trim mark
        // before it frees anything, so if this check passes, the snapshot is complete.
        view.Trim.ThrowIfTrimmed(view.CompactRevision);
        var digest = hashSoFar();
        Begin(writer, SnapshotTag.End);
        yield return Frame(writer, digest.Length);
        yield return digest;
    }

    /// <summary>
    /// Writes the fields of each record to <paramref name="writer"/> and yields the record's trailing value, if any.
    /// </summary>
    private static IEnumerable<StoredValue> EnumerateRecords(KvView view, ByteWriter writer, List<LargeValue>? detached)
    {
        Begin(writer, SnapshotTag.Counters);
        SnapshotRecord.WriteCounters(writer, view);
        DroppedDeletes.Write(writer, view.DroppedDeletesTable);
        yield return default;
        foreach (var lease in view.Leases.Values)
        {
            Begin(writer, SnapshotTag.Lease);
            SnapshotRecord.WriteLease(writer, lease);
            yield return default;
        }

        foreach (var version in SnapshotVersions.Base(view))
        {
            Begin(writer, SnapshotTag.Base | SnapshotRecord.SpaceOf(version));
            yield return SnapshotRecord.WriteVersion(writer, version);
        }

        var numbers = new Dictionary<Author, int>();
        Author? current = null;
        foreach (var version in SnapshotVersions.Events(view))
        {
            if (view.AuthorOf(version) is var author && author != current)
            {
                current = author;
                Begin(writer, SnapshotTag.Author);
                SnapshotRecord.WriteAuthor(writer, author, numbers);
                yield return default;
            }

            Begin(
                writer,
                (version.IsTombstone ? SnapshotTag.Delete : SnapshotTag.Put) | SnapshotRecord.SpaceOf(version)
            );
            yield return SnapshotRecord.WriteVersion(writer, version);
        }

        foreach (var session in view.Sessions.Values)
        {
            Begin(writer, SnapshotTag.Session);
            SnapshotRecord.WriteSession(writer, session);
            yield return default;
            foreach (var (number, result) in session.Results())
            {
                Begin(writer, SnapshotTag.Result, result.NeedsLoading() ? detached : null);
                writer.Signed(number);
                result.Write(writer);
                yield return default;
            }
        }

        foreach (var (id, member) in view.Members)
        {
            Begin(writer, SnapshotTag.Member);
            SnapshotRecord.WriteMember(writer, id, member);
            yield return default;
        }

        foreach (var alarm in view.RaisedAlarms)
        {
            Begin(writer, SnapshotTag.Alarm);
            alarm.Write(writer);
            yield return default;
        }

        if (!view.Auth.IsUntouched)
        {
            foreach (var record in EnumerateAuthRecords(view.Auth, writer))
            {
                yield return record;
            }
        }

        if (!view.Cluster.IsInitial)
        {
            Begin(writer, SnapshotTag.Cluster);
            view.Cluster.Write(writer);
            yield return default;
        }

        foreach (var client in view.RetryClients.Values)
        {
            var hasLargeValues = client.Results.Values.Any(result => result?.NeedsLoading() == true);
            Begin(writer, SnapshotTag.RetryClient, hasLargeValues ? detached : null);
            client.Write(writer);
            yield return default;
        }

        if (view.Restore is { } restore)
        {
            Begin(writer, SnapshotTag.Restore);
            restore.WriteHead(writer);
            yield return default;
            foreach (var piece in restore.Pieces)
            {
                Begin(writer, SnapshotTag.RestorePiece);
                yield return piece;
            }
        }

        if (!view.Quotas.All.IsEmpty)
        {
            Begin(writer, SnapshotTag.Quotas);
            view.Quotas.Write(writer);
            yield return default;
        }
    }

    private static IEnumerable<StoredValue> EnumerateAuthRecords(AuthState auth, ByteWriter writer)
    {
        Begin(writer, SnapshotTag.Auth);
        AuthRecord.WriteSwitch(writer, auth);
        yield return default;
        foreach (var user in auth.Users.Values)
        {
            Begin(writer, SnapshotTag.User);
            AuthRecord.Write(writer, user);
            yield return default;
        }

        foreach (var role in auth.Roles.Values)
        {
            Begin(writer, SnapshotTag.Role);
            AuthRecord.Write(writer, role);
            yield return default;
        }

        foreach (var (id, token) in auth.Tokens.All)
        {
            Begin(writer, SnapshotTag.Token);
            AuthRecord.Write(writer, id, token);
            yield return default;
        }
    }

    private static void Begin(ByteWriter writer, SnapshotTag tag, List<LargeValue>? detached = null)
    {
        writer.Clear();
        writer.Fixed32(0);
        writer.Byte((byte)(detached is null ? tag : tag | SnapshotTag.Detached));
        writer.Detached = detached;
    }

    private static ReadOnlyMemory<byte> Frame(ByteWriter writer, int tail)
    {
        writer.Patch32(0, checked((uint)(writer.Length - LengthBytes) + (uint)tail));
        return writer.WrittenMemory;
    }
}
