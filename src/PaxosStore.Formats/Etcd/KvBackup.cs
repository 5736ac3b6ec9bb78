using System.Security.Cryptography;
using System.Text;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// Writes a state as an etcd database that etcd and its tools can load. The backup contains the keys with their
/// history, leases, users and roles. It omits client sessions, members and alarms, which belong to one cluster.
/// </summary>
public sealed class KvBackup : IStoreBackup
{
    /// <summary>
    /// The member ID of the CORRUPT alarm that freezes etcd. No member has it, which tells it from a real alarm.
    /// </summary>
    public const ulong FreezeMemberId = 0x70_61_78_6f_73_63_74;

    // Extension fields, which etcd ignores.

    /// <summary>The field number of a lease's <see cref="LeaseEnding"/>.</summary>
    internal const int Ending = 15;

    /// <summary>The field number of <see cref="KeyLease.Owner"/>.</summary>
    internal const int LeaseOwner = 14;

    /// <summary>The field number of <see cref="KeyLease.EndsWithKeys"/>.</summary>
    internal const int EndsWithKeys = 13;

    /// <summary>The field number of <see cref="KeyLease.Deadline"/>, in ticks of the log's time.</summary>
    internal const int LeaseDeadline = 12;

    /// <summary>The field numbers of a key's <see cref="KeyAttributes"/>.</summary>
    internal const int Flags = 14;

    /// <inheritdoc cref="Flags"/>
    internal const int LockIndex = 15;

    /// <summary>The field number of a role's permissions outside the user key space.</summary>
    internal const int OtherPermission = 15;

    /// <summary>The field numbers of what etcd does not record about a user.</summary>
    internal const int UserAddedAt = 13;

    /// <inheritdoc cref="UserAddedAt"/>
    internal const int UserValidFrom = 14;

    /// <inheritdoc cref="UserAddedAt"/>
    internal const int UserSecretHash = 15;

    private const int CorruptAlarm = 2;

    private static readonly KeyRange AllKeys = new(default, ReadOnlyMemory<byte>.Empty);

    // Longer than the wait for the repair of a value, which ends with its own error.
    private static readonly TimeSpan MaxChunkTime = TimeSpan.FromSeconds(40);

    private readonly KvPin _pin;
    private readonly BoltImage _image;
    private readonly ITimer _chunkTimer;

    /// <summary>Creates a backup, and scans all entries once to compute its length. Values are not copied.</summary>
    /// <param name="pin">Keeps the history until the backup is disposed.</param>
    /// <param name="origin">The cluster of the state, or null if it belongs to none.</param>
    /// <param name="time">The clock for <see cref="Hung"/>, or null for that of the system.</param>
    /// <exception cref="BackupCancelledException">The member lacks the memory. The pin is disposed.</exception>
    public KvBackup(KvPin pin, BackupOrigin? origin = null, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(pin);
        _pin = pin;
        try
        {
            var keys = KeyTree.Count(pin.View.Root, AllKeys, Math.Max(0, pin.View.CompactRevision));
            _image = pin.TryCharge(MeasureMemory(pin.View, keys))
                ? Guard(() => CreateImage(pin.View, origin))
                : throw new BackupCancelledException();
            pin.Release(keys * MemoryFactors.SortingBytes);
        }
        catch
        {
            pin.Dispose();
            throw;
        }

        var hung = new CancellationTokenSource();
        var never = Timeout.InfiniteTimeSpan;
        Hung = hung.Token;
        _chunkTimer = (time ?? TimeProvider.System).CreateTimer(_ => hung.Cancel(), null, never, never);
    }

    /// <inheritdoc/>
    public long Length => _image.Length + SHA256.HashSizeInBytes;

    /// <inheritdoc/>
    public CancellationToken Cancelled => _pin.Cancelled;

    /// <inheritdoc/>
    public CancellationToken Hung { get; }

    /// <inheritdoc/>
    public IEnumerable<ReadOnlyMemory<byte>> Chunks()
    {
        ThrowIfCancelled();
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var pieces = _image.Chunks().GetEnumerator();
        while (TryRead(pieces))
        {
            hash.AppendData(pieces.Current.Span);
            yield return pieces.Current;
            ThrowIfCancelled();
        }

        yield return hash.GetHashAndReset();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _chunkTimer.Dispose();
        _pin.Dispose();
    }

    private static BoltImage CreateImage(KvView view, BackupOrigin? origin)
    {
        // The versions of the compact revision itself are among the events.
        var older = view
            .Reader.LiveByRevision([AllKeys], Math.Max(0, view.CompactRevision))
            .TakeWhile(version => version.ModRevision < view.CompactRevision);
        var others = new BoltBucket(EtcdBuckets.OtherKeys, Versions(view, older, userKeys: false));
        return new BoltImage([
            new BoltBucket(EtcdBuckets.Keys, Versions(view, older, userKeys: true)),
            .. others.Entries.Any() ? [others] : Array.Empty<BoltBucket>(),
            .. view.Authors.IsEmpty ? Array.Empty<BoltBucket>() : [new BoltBucket(EtcdBuckets.Authors, Authors(view))],
            Small(EtcdBuckets.Meta, Meta(view, origin)),
            Small(EtcdBuckets.Leases, view.Leases.Values.Select(Entry)),
            Small(EtcdBuckets.Auth, Auth(view.Auth, view.Cluster.LastIncarnation)),
            Small(EtcdBuckets.Users, view.Auth.Users.Values.Select(Entry)),
            Small(EtcdBuckets.Roles, view.Auth.Roles.Values.Select(Entry)),
            Small(EtcdBuckets.Alarms, Alarms(view)),
            .. EtcdBuckets.Empty.Select(name => Small(name, [])),
        ]);
    }

    /// <summary>
    /// A backup holds its buffers, a reference to each compacted version, the first key of each page, and a copy of
    /// leases, users and roles. A large value begins at most one page.
    /// </summary>
    private static long MeasureMemory(KvView view, long keys) =>
        MemoryFactors.BackupBytes
        + (keys * MemoryFactors.SortedKeyBytes)
        + (view.SnapshotBytes / MemoryFactors.StateBytesPerBackupByte)
        + Math.Min(
            view.LargeBytes / MemoryFactors.LargeBytesPerBackupByte,
            view.SnapshotBytes / MemoryFactors.StateBytesPerFirstKeyByte
        )
        + ((long)view.Leases.Count * MemoryFactors.BackupLeaseBytes)
        + view.Auth.Bytes;

    /// <summary>Only the reads count against the time, so a destination may be as slow as it likes.</summary>
    private bool TryRead(IEnumerator<ReadOnlyMemory<byte>> pieces)
    {
        _chunkTimer.Change(MaxChunkTime, Timeout.InfiniteTimeSpan);
        try
        {
            return Guard(pieces.MoveNext);
        }
        finally
        {
            _chunkTimer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>A cancelled pin loses its history, and a read of it would blame a compaction.</summary>
    private T Guard<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (KvException) when (Cancelled.IsCancellationRequested)
        {
            throw new BackupCancelledException();
        }
    }

    private void ThrowIfCancelled()
    {
        if (Cancelled.IsCancellationRequested)
        {
            throw new BackupCancelledException();
        }
    }

    private static IEnumerable<BoltEntry> Versions(KvView view, IEnumerable<KeyVersion> older, bool userKeys)
    {
        using var writer = new ProtobufWriter();
        var revision = 0L;
        var subRevision = 0L;
        foreach (var version in older.Concat(SnapshotVersions.Events(view)))
        {
            subRevision = version.ModRevision == revision ? subRevision + 1 : 0;
            revision = version.ModRevision;
            if (version.Space == KeySpace.User != userKeys)
            {
                continue;
            }

            writer.Clear();
            writer.Bytes(1, userKeys ? version.Name.Span : version.Key);
            if (!version.IsTombstone)
            {
                writer.Varint(2, version.CreateRevision);
                writer.Varint(3, version.ModRevision);
                writer.Varint(4, version.Version);
                writer.Varint(6, version.Lease);
                writer.Varint(Flags, (long)(version.Attributes?.Flags ?? 0));
                writer.Varint(LockIndex, version.Attributes?.LockIndex ?? 0);
                writer.BytesHeader(5, version.Value.Length);
            }

            yield return new BoltEntry(
                EtcdBuckets.Revision(revision, subRevision, version.IsTombstone),
                writer.Written,
                version.Value
            );
        }
    }

    private static IEnumerable<BoltEntry> Authors(KvView view)
    {
        var revision = 0L;
        foreach (var version in SnapshotVersions.Events(view))
        {
            if (version.ModRevision != revision && view.AuthorOf(version) is { } author)
            {
                revision = version.ModRevision;
                yield return new BoltEntry(
                    EtcdBuckets.Number(revision),
                    ByteCodec.Encode(writer => author.Write(writer.Signed(version.ModifiedAtUnixMs)))
                );
            }
        }
    }

    private static IEnumerable<BoltEntry> Meta(KvView view, BackupOrigin? origin)
    {
        yield return new BoltEntry(Name(EtcdBuckets.LogIndex), EtcdBuckets.Number(view.AppliedSlot));
        yield return new BoltEntry(Name(EtcdBuckets.Term), EtcdBuckets.Number((long)view.Term));
        if (origin is not null)
        {
            yield return new BoltEntry(Name(EtcdBuckets.Origin), origin.Encode());
        }

        if (view.Cluster.Settings.FeatureLevel is > FeatureLevel.Initial and var level)
        {
            yield return new BoltEntry(Name(EtcdBuckets.Level), EtcdBuckets.Number(level));
        }

        if (view.Cluster.ClockLead > 0)
        {
            yield return new BoltEntry(Name(EtcdBuckets.ClockLead), EtcdBuckets.Number(view.Cluster.ClockLead));
        }

        if (!view.Quotas.All.IsEmpty)
        {
            yield return new BoltEntry(Name(EtcdBuckets.Quotas), ByteCodec.Encode(view.Quotas.Write));
        }

        if (view.CompactRevision < 0)
        {
            yield break;
        }

        yield return new BoltEntry(
            Name(EtcdBuckets.ScheduledCompaction),
            EtcdBuckets.Revision(view.CompactRevision, 0)
        );
        yield return new BoltEntry(Name(EtcdBuckets.FinishedCompaction), EtcdBuckets.Revision(view.CompactRevision, 0));
    }

    /// <summary>
    /// While the store serves in etcd's place, an etcd that starts from its backup is frozen. Otherwise both would take
    /// writes, each on the hosts where it got the port first.
    /// </summary>
    private static IEnumerable<BoltEntry> Alarms(KvView view)
    {
        if (view.Cluster.Migration == MigrationPhase.Switched)
        {
            var freeze = ProtobufWriter.Encode(writer =>
            {
                writer.Varint(1, (long)FreezeMemberId);
                writer.Varint(2, CorruptAlarm);
            });
            yield return new BoltEntry(freeze, ReadOnlyMemory<byte>.Empty);
        }
    }

    private static IEnumerable<BoltEntry> Auth(AuthState auth, ulong incarnation)
    {
        yield return new BoltEntry(Name(EtcdBuckets.AuthEnabled), new byte[] { auth.Enabled ? (byte)1 : (byte)0 });
        yield return new BoltEntry(Name(EtcdBuckets.AuthRevision), EtcdBuckets.Number(auth.Revision));
        if (auth.Apis != ApiSettings.Default)
        {
            yield return new BoltEntry(Name(EtcdBuckets.ApiSettings), ByteCodec.Encode(auth.Apis.Write));
        }

        if (auth.Enabled)
        {
            yield return new BoltEntry(Name(EtcdBuckets.Incarnation), EtcdBuckets.Number((long)incarnation));
        }
    }

    private static BoltEntry Entry(KeyLease lease) =>
        new(
            EtcdBuckets.Number(lease.Id),
            ProtobufWriter.Encode(writer =>
            {
                writer.Varint(1, lease.Id);
                writer.Varint(2, lease.TtlSeconds);
                writer.Varint(Ending, (long)lease.Ending);
                writer.Varint(LeaseOwner, (long)lease.Owner);
                writer.Varint(EndsWithKeys, lease.EndsWithKeys ? 1 : 0);
                writer.Varint(LeaseDeadline, lease.Deadline.Ticks);
            })
        );

    private static BoltEntry Entry(AuthUser user) =>
        new(
            Name(user.Name),
            ProtobufWriter.Encode(writer =>
            {
                writer.Bytes(1, Name(user.Name));
                writer.Bytes(2, Name(user.PasswordHash ?? ""));
                foreach (var role in Sorted(user.Roles))
                {
                    writer.Message(3, role);
                }

                writer.Message(
                    4,
                    ProtobufWriter.Encode(options => options.Varint(1, user.PasswordHash is null ? 1 : 0))
                );
                writer.Varint(UserAddedAt, user.AddedAt);
                writer.Varint(UserValidFrom, user.ValidFrom);
                writer.Varint(UserSecretHash, (long)user.SecretHash);
            })
        );

    private static BoltEntry Entry(AuthRole role) =>
        new(
            Name(role.Name),
            ProtobufWriter.Encode(writer =>
            {
                writer.Bytes(1, Name(role.Name));
                foreach (var permission in role.Permissions)
                {
                    // etcd reads field 2 as a permission on its own keys. Put permissions for ZooKeeper's nodes and
                    // Consul's catalog in a field that etcd ignores, or restoring this backup into etcd would grant
                    // access to ordinary keys in the same range. KvBackupReader reads both fields.
                    writer.Message(
                        permission.Range.Space == KeySpace.User ? 2 : OtherPermission,
                        ProtobufWriter.Encode(inner =>
                        {
                            inner.Varint(
                                1,
                                permission.Access switch
                                {
                                    Access.Read => 0,
                                    Access.Write => 1,
                                    _ => 2,
                                }
                            );
                            inner.Bytes(2, permission.Range.Start.Span);
                            if (permission.Range.End is { } end)
                            {
                                inner.Bytes(3, end.IsEmpty ? [0] : end.Span);
                            }

                            inner.Varint(4, (long)permission.Range.Space);
                        })
                    );
                }
            })
        );

    /// <summary>A bucket that stays in memory while the backup is written.</summary>
    private static BoltBucket Small(string name, IEnumerable<BoltEntry> entries) =>
        new(name, [.. entries.OrderBy(e => e.Key.ToArray(), ByteOrder.Instance)]);

    private static IEnumerable<byte[]> Sorted(IEnumerable<string> names) =>
        names.Select(Name).Order(ByteOrder.Instance);

    private static byte[] Name(string text) => Encoding.UTF8.GetBytes(text);
}
