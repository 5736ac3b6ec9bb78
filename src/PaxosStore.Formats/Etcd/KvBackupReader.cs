using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Hashing;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Space;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// Reads an etcd database: a PaxosStore backup, an etcd snapshot, or the database of a stopped etcd member. Revisions,
/// versions and history are preserved. Throws a <see cref="FormatException"/> if the file is corrupt.
/// </summary>
public sealed class KvBackupReader
{
    private const int HashBuffer = 1 << 20;
    private const long MaxBumpedRevision = long.MaxValue / 4 * 3;

    private readonly BoltFile _file;
    private readonly FileValues _values;
    private readonly int _level;

    /// <summary>Opens the database and checks its first pages, the names of its buckets and its level.</summary>
    /// <param name="read">Reads the file.</param>
    /// <param name="length">The length in bytes.</param>
    /// <param name="maxLevel">The highest feature level to accept.</param>
    /// <exception cref="BackupTooNewException">The backup has a higher level.</exception>
    /// <exception cref="FormatException">The file is truncated or not an etcd database.</exception>
    public KvBackupReader(ReadAt read, long length, int maxLevel = FeatureLevel.Latest)
    {
        ArgumentNullException.ThrowIfNull(read);
        _file = new BoltFile(read, length);
        _values = new FileValues(read);
        if (!_file.Buckets.Contains(EtcdBuckets.Keys))
        {
            throw new FormatException("it is a bbolt database, but not etcd's: it has no bucket 'key'");
        }

        // This reader skips the buckets and fields that it does not know. So it would restore the backup of a later
        // level without an error, and lose whatever that level has added, such as a rule that denies access.
        var level = Math.Max(FeatureLevel.Initial, Number(EtcdBuckets.Meta, EtcdBuckets.Level));
        _level = level <= maxLevel ? (int)level : throw new BackupTooNewException(level, maxLevel);
    }

    /// <summary>Gets the index of the last log entry that was applied to the database.</summary>
    public long LogIndex => Number(EtcdBuckets.Meta, EtcdBuckets.LogIndex);

    /// <summary>Gets the cluster that wrote the backup, or null for the data of etcd.</summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public BackupOrigin? Origin =>
        Find(EtcdBuckets.Meta, EtcdBuckets.Origin) is { } origin ? BackupOrigin.Decode(origin) : null;

    /// <summary>Number of members of the etcd cluster that used the database; 0 in a backup of this store.</summary>
    public int EtcdMembers => _file.Entries(EtcdBuckets.Members).Count();

    /// <summary>
    /// Returns whether a file of this length ends with a hash. Snapshots have one; live databases do not.
    /// </summary>
    public static bool HasHash(long length) => length % 512 == SHA256.HashSizeInBytes;

    /// <summary>Reads the start of a stream, and returns whether it has the magic number of a plain backup.</summary>
    public static bool BeginsLikeBackup(Stream stream)
    {
        Span<byte> start = stackalloc byte[Bolt.HeaderBytes + sizeof(uint)];
        return stream.ReadAtLeast(start, start.Length, throwOnEndOfStream: false) == start.Length
            && BinaryPrimitives.ReadUInt32LittleEndian(start[Bolt.HeaderBytes..]) == Bolt.Magic;
    }

    /// <summary>Checks the SHA-256 at the end of a snapshot.</summary>
    /// <exception cref="FormatException">The hash does not match, or there is none.</exception>
    public static void CheckHash(ReadAt read, long length)
    {
        ArgumentNullException.ThrowIfNull(read);
        if (!HasHash(length))
        {
            throw new FormatException($"it is truncated: {length} bytes are not a database followed by a hash");
        }

        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[HashBuffer];
        var end = length - SHA256.HashSizeInBytes;
        for (long at = 0; at < end; )
        {
            var piece = buffer.AsSpan(0, (int)Math.Min(HashBuffer, end - at));
            read(at, piece);
            hash.AppendData(piece);
            at += piece.Length;
        }

        var expected = new byte[SHA256.HashSizeInBytes];
        read(end, expected);
        if (!hash.GetHashAndReset().AsSpan().SequenceEqual(expected))
        {
            throw new FormatException("its hash does not match its content");
        }
    }

    /// <summary>Scans all versions and returns the latest revision.</summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public long FindRevision()
    {
        var latestRevision = Math.Max(1, Revision(EtcdBuckets.ScheduledCompaction));
        foreach (var (entry, _) in Versions())
        {
            latestRevision = Math.Max(latestRevision, GetRevision(entry.Key.Span));
        }

        return latestRevision;
    }

    /// <summary>
    /// Builds the initial state of a new cluster. The result depends only on the file and the options. Its large values
    /// stay in the file, which must be readable as long as the state is used.
    /// </summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The revision bump is negative or too large, or the slot is negative.
    /// </exception>
    public KvStateMachine Restore(RestoreOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return Restore(options, takeUserKey: null);
    }

    /// <summary>
    /// Checks all that <see cref="Restore(RestoreOptions)"/> checks, but only counts the user keys. They are most of a
    /// large store, and no rule relates one of them to another record.
    /// </summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public BackupOutline ReadOutline()
    {
        var consulRoot = ReadAuth().Apis.UnderRoot([]);
        HashSet<UInt128> consulKeys = [];
        HashSet<UInt128> otherKeys = [];
        var rest = Restore(new RestoreOptions(RevisionBump: 0), version =>
        {
            var live = version.Name.Span.StartsWith(consulRoot) ? consulKeys : otherKeys;
            var hash = XxHash128.HashToUInt128(version.Key);
            _ = version.IsTombstone ? live.Remove(hash) : live.Add(hash);
        });
        return new BackupOutline(Check(rest), consulKeys.Count + otherKeys.Count, consulKeys.Count);
    }

    /// <summary>Returns the state that a member would restore. Its large values stay in the file.</summary>
    /// <param name="source">Whether the reader is the cluster that wrote the backup.</param>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public KvView Load(RestoreSource source = RestoreSource.Backup) =>
        Check(Restore(new RestoreOptions(RevisionBump: 0) { Source = source }));

    /// <summary>Prepares the state for a restore into a running cluster, under a new ID.</summary>
    /// <param name="options">The options. A bump of 0 makes it a migration; see <see cref="RestoreOffer"/>.</param>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public RestoreImage CreateImage(RestoreOptions options)
    {
        var state = Restore(options);
        var id = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
        return new RestoreImage(state.View, id, isMigration: options.RevisionBump == 0);
    }

    /// <summary>Decodes every record that a restore reads, without keeping the keys in memory.</summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public void Verify()
    {
        ReadAuth();
        ReadIncarnation();
        ReadLeases();
        ReadQuotas();
        ReadVersions((_, _) => { });
        Revision(EtcdBuckets.ScheduledCompaction);
        Revision(EtcdBuckets.FinishedCompaction);
    }

    /// <summary>A member saves a restored state as a snapshot, so that snapshot must be loadable.</summary>
    private static KvView Check(KvStateMachine state)
    {
        // Pack the keys first, or the two copies of a full store would need more memory than its member has.
        while (state.TrimHistory()) { }

        var view = state.View;
        KvSnapshotReader.Verify(view, KvSnapshot.Write(view));
        return view;
    }

    /// <param name="options">The options.</param>
    /// <param name="takeUserKey">Takes the versions of the user keys instead of the state; or null.</param>
    private KvStateMachine Restore(RestoreOptions options, Action<KeyVersion>? takeUserKey)
    {
        var state = new KvState(LeaseEndings.End)
        {
            Slot = LogIndex,
            Term = (ulong)Number(EtcdBuckets.Meta, EtcdBuckets.Term),
            Auth = ReadAuth(),
            Cluster = ClusterMetadata.Initial with
            {
                Settings = new ClusterSettings { FeatureLevel = _level },
                Incarnation = ReadIncarnation(),
                ClockLead = Number(EtcdBuckets.Meta, EtcdBuckets.ClockLead),
            },
        };
        state.Store.SetQuotas(ReadQuotas());
        ReadLeases().ForEach(state.Store.Leases.Restore);

        var compacted = Math.Max(Revision(EtcdBuckets.ScheduledCompaction), Revision(EtcdBuckets.FinishedCompaction));
        var revision = ReadVersions(
            (version, author) =>
            {
                if (takeUserKey is not null && version.Space == KeySpace.User)
                {
                    takeUserKey(version);
                }
                else
                {
                    state.Store.RestoreEvent(version, version.ModRevision > compacted ? author : null);
                }
            }
        );
        state.Store.FinishRestore(Math.Max(1, Math.Max(revision, compacted)), compacted, 0);
        foreach (var key in state.Store.AttachKeys())
        {
            state.Store.ClearLease(key);
        }

        if (options.GetBump(state.Store.Revision) > Math.Max(0, MaxBumpedRevision - state.Store.Revision))
        {
            throw new FormatException("the revision bump leaves too few revisions; restore with a smaller one");
        }

        return KvStateMachine.ForNewCluster(state, options);
    }

    private PrefixQuotas ReadQuotas() =>
        Find(EtcdBuckets.Meta, EtcdBuckets.Quotas) is { IsEmpty: false } quotas
            ? ByteCodec.Decode(quotas, QuotaTable.Read)
            : PrefixQuotas.None;

    private List<KeyLease> ReadLeases()
    {
        var leases = new List<KeyLease>();
        foreach (var (key, value) in _file.Entries(EtcdBuckets.Leases))
        {
            var id = ReadBigEndian(key.Span);
            var ending = (LeaseEnding)GetNumber(value, KvBackup.Ending);
            if (!Enum.IsDefined(ending))
            {
                throw new FormatException(
                    $"lease {id} is of an unknown kind; restore the backup with the version that wrote it"
                );
            }

            var ttl = GetNumber(value, 2);
            var deadline =
                ttl == 0 && ending != LeaseEnding.Delete ? TimeSpan.MaxValue
                : GetNumber(value, KvBackup.LeaseDeadline) is > 0 and var ticks ? new TimeSpan(ticks)
                : KeyLease.UnknownDeadline;
            leases.Add(
                new KeyLease(id, ttl, deadline, ending, KeyLeases.NoKeys)
                {
                    Owner = (ulong)GetNumber(value, KvBackup.LeaseOwner),
                    EndsWithKeys = GetNumber(value, KvBackup.EndsWithKeys) != 0,
                }
            );
        }

        return leases;
    }

    /// <summary>
    /// Restores all versions, including those that etcd had compacted but not yet removed. The store frees those later.
    /// </summary>
    private long ReadVersions(Action<KeyVersion, Author?> restore)
    {
        using var authors = ReadAuthors().GetEnumerator();
        var hasAuthor = authors.MoveNext();
        var revision = 0L;
        foreach (var (entry, isUserKey) in Versions())
        {
            var (id, value) = entry;
            var isTombstone = id.Length > EtcdBuckets.RevisionBytes;
            revision = GetRevision(id.Span);

            // A restore with etcd's --bump-revision leaves an empty entry at the new revision.
            if (value.IsEmpty && !isTombstone)
            {
                continue;
            }

            if (revision < 1)
            {
                throw new FormatException($"the revision {revision} of a key is not positive");
            }

            while (hasAuthor && authors.Current.Revision < revision)
            {
                hasAuthor = authors.MoveNext();
            }

            var (_, unixMs, author) = hasAuthor && authors.Current.Revision == revision ? authors.Current : default;
            var version = ReadVersion(entry, revision, isTombstone, isUserKey);
            version.ModifiedAtUnixMs = unixMs;
            restore(version, author);
        }

        return revision;
    }

    private IEnumerable<(long Revision, long UnixMs, Author? Author)> ReadAuthors()
    {
        foreach (var (key, value) in _file.Entries(EtcdBuckets.Authors))
        {
            var (unixMs, author) = ByteCodec.Decode(value, static (ref reader) =>
                (reader.Signed(), Author.Read(ref reader))
            );
            yield return (ReadBigEndian(key.Span), unixMs, author);
        }
    }

    /// <summary>Merges the versions of both key buckets in revision order.</summary>
    private IEnumerable<(BoltItem Entry, bool IsUserKey)> Versions()
    {
        using var others = _file.Entries(EtcdBuckets.OtherKeys).GetEnumerator();
        var more = others.MoveNext();
        foreach (var entry in _file.Entries(EtcdBuckets.Keys))
        {
            for (; more && others.Current.Key.Span.SequenceCompareTo(entry.Key.Span) < 0; more = others.MoveNext())
            {
                yield return (others.Current, false);
            }

            yield return (entry, true);
        }

        for (; more; more = others.MoveNext())
        {
            yield return (others.Current, false);
        }
    }

    private KeyVersion ReadVersion(BoltItem entry, long revision, bool isTombstone, bool isUserKey)
    {
        ReadOnlyMemory<byte> name = default;
        ReadOnlyMemory<byte> content = default;
        var created = 0L;
        var modified = 0L;
        var version = 0L;
        var lease = 0L;
        var flags = 0L;
        var lockIndex = 0L;
        foreach (var (field, number, bytes) in Protobuf.Read(entry.Value))
        {
            switch (field)
            {
                case 1:
                    name = bytes;
                    break;
                case 2:
                    created = number;
                    break;
                case 3:
                    modified = number;
                    break;
                case 4:
                    version = number;
                    break;
                case 5:
                    content = bytes;
                    break;
                case 6:
                    lease = number;
                    break;
                case KvBackup.Flags:
                    flags = number;
                    break;
                case KvBackup.LockIndex:
                    lockIndex = number;
                    break;
            }
        }

        var key = KeyRange.InternalKey(isUserKey, name.Span);
        if (isTombstone)
        {
            return new KeyVersion(key, default, revision, isTombstone: true);
        }

        if (modified != revision || created < 1 || created > revision || version is < 1 or > RestoreOffer.MaxCounter)
        {
            throw new FormatException($"the key at revision {revision} has inconsistent metadata");
        }

        entry.Value.Span.Overlaps(content.Span, out var within);
        var value =
            KeyVersion.IsLargeValue(key, content.Length) && entry.ValueOffset is { } offset
                ? new StoredValue(LargeValue.Of(content.Span, _values, offset + within))
                : content.ToArray();
        return new KeyVersion(key, value, revision, isTombstone: false)
        {
            CreateRevision = created,
            Version = version,
            Lease = lease,
            Attributes = KeyAttributes.Of((ulong)flags, lockIndex),
        };
    }

    private ulong ReadIncarnation() =>
        Find(EtcdBuckets.Auth, EtcdBuckets.Incarnation) switch
        {
            null or { IsEmpty: true } => ClusterMetadata.ForeignIncarnation,
            { Length: sizeof(ulong) } number => BinaryPrimitives.ReadUInt64BigEndian(number.Span),
            _ => throw new FormatException("its incarnation is not a number"),
        };

    private AuthState ReadAuth()
    {
        var roles = _file.Entries(EtcdBuckets.Roles).Select(e => ReadRole(e.Value)).ToArray();
        var enabled = Find(EtcdBuckets.Auth, EtcdBuckets.AuthEnabled) is { Length: 1 } flag && flag.Span[0] == 1;
        var revision = Math.Max(1, Number(EtcdBuckets.Auth, EtcdBuckets.AuthRevision));
        var users = _file.Entries(EtcdBuckets.Users).Select(e => ReadUser(e.Value, revision)).ToArray();
        var apis = Find(EtcdBuckets.Auth, EtcdBuckets.ApiSettings) is { IsEmpty: false } settings
            ? ByteCodec.Decode(settings, ApiSettings.Read)
            : ApiSettings.Default;

        // The users of an etcd guard all of its keys, and nobody has opened another API for them.
        if (enabled && ReadIncarnation() == ClusterMetadata.ForeignIncarnation)
        {
            apis = apis with { ClosesConsul = true, ClosesZooKeeper = true };
        }

        return AuthState.Restore(enabled, apis, revision, users, roles, AuthTokens.None);
    }

    /// <summary>etcd does not record when a user has changed, so it may have been at the latest revision.</summary>
    private static AuthUser ReadUser(ReadOnlyMemory<byte> value, long revision)
    {
        var (addedAt, validFrom, secretHash) = (revision, revision, 0UL);
        var name = "";
        var password = "";
        var roles = new List<string>();
        foreach (var (field, number, bytes) in Protobuf.Read(value))
        {
            switch (field)
            {
                case 1:
                    name = Name(bytes);
                    break;
                case 2:
                    password = Encoding.UTF8.GetString(bytes.Span);
                    break;
                case 3:
                    roles.Add(Name(bytes));
                    break;
                case KvBackup.UserAddedAt:
                    addedAt = Math.Min(revision, (long)number);
                    break;
                case KvBackup.UserValidFrom:
                    validFrom = Math.Min(revision, (long)number);
                    break;
                case KvBackup.UserSecretHash:
                    secretHash = (ulong)number;
                    break;
            }
        }

        return new AuthUser(name, password.Length == 0 ? null : password, AuthUser.Sort(roles))
        {
            AddedAt = addedAt,
            ValidFrom = validFrom,
            SecretHash = secretHash,
        };
    }

    private static AuthRole ReadRole(ReadOnlyMemory<byte> value)
    {
        var name = "";
        var permissions = new List<Permission>();
        foreach (var (field, _, bytes) in Protobuf.Read(value))
        {
            if (field == 1)
            {
                name = Name(bytes);
            }

            if (field is 2 or KvBackup.OtherPermission)
            {
                permissions.Add(ReadPermission(bytes));
            }
        }

        permissions.Sort((x, y) => AuthState.Compare(x.Range, y.Range));

        // etcd can store several permissions for one range, and grants their union.
        var merged = ImmutableArray.CreateBuilder<Permission>();
        foreach (var permission in permissions.Where(p => p.Access != Access.None))
        {
            if (merged.Count > 0 && AuthState.Compare(merged[^1].Range, permission.Range) == 0)
            {
                merged[^1] = permission with { Access = merged[^1].Access | permission.Access };
            }
            else
            {
                merged.Add(permission);
            }
        }

        return new AuthRole(name, merged.ToImmutable());
    }

    private static Permission ReadPermission(ReadOnlyMemory<byte> value)
    {
        var access = Access.Read;
        var space = KeySpace.User;
        byte[] key = [];
        byte[] end = [];
        foreach (var (field, number, bytes) in Protobuf.Read(value))
        {
            switch (field)
            {
                case 1:
                    access = number switch
                    {
                        0 => Access.Read,
                        1 => Access.Write,
                        2 => Access.ReadWrite,
                        _ => Access.None,
                    };
                    break;
                case 2:
                    key = bytes.ToArray();
                    break;
                case 3:
                    end = bytes.ToArray();
                    break;
                case 4:
                    space = ByteReader.Space((int)number);
                    break;
            }
        }

        var last = end switch
        {
            [] => (ReadOnlyMemory<byte>?)null,
            [0] => ReadOnlyMemory<byte>.Empty,
            _ => end,
        };
        return new Permission(access, new KeyRange(key, last) { Space = space });
    }

    private static long GetNumber(ReadOnlyMemory<byte> message, int field) =>
        Protobuf.Read(message).FirstOrDefault(f => f.Field == field).Number;

    private ReadOnlyMemory<byte>? Find(string bucket, string name)
    {
        var key = Encoding.UTF8.GetBytes(name);
        foreach (var (found, value) in _file.Entries(bucket))
        {
            if (found.Span.SequenceEqual(key))
            {
                return value;
            }
        }

        return null;
    }

    private long Number(string bucket, string name) => Find(bucket, name) is { } value ? ReadBigEndian(value.Span) : 0;

    /// <summary>The revision in an entry of the bucket 'meta'; -1 when the entry is missing.</summary>
    private long Revision(string name) =>
        Find(EtcdBuckets.Meta, name) switch
        {
            null => -1,
            { Length: EtcdBuckets.RevisionBytes } value => BinaryPrimitives.ReadInt64BigEndian(value.Span),
            _ => throw new FormatException($"'{name}' is not a revision"),
        };

    private static long GetRevision(ReadOnlySpan<byte> id) =>
        id.Length == EtcdBuckets.RevisionBytes
        || (id.Length == EtcdBuckets.RevisionBytes + 1 && id[^1] == EtcdBuckets.TombstoneMark)
            ? BinaryPrimitives.ReadInt64BigEndian(id)
            : throw new FormatException("the bucket 'key' holds an entry that is not a revision");

    private static long ReadBigEndian(ReadOnlySpan<byte> bytes) =>
        bytes.Length == sizeof(long)
            ? BinaryPrimitives.ReadInt64BigEndian(bytes)
            : throw new FormatException($"a number has {bytes.Length} bytes instead of 8");

    // Reject invalid UTF-8: replacing bytes could give two users or roles the same name and permissions.
    private static string Name(ReadOnlyMemory<byte> bytes)
    {
        var name = Encoding.UTF8.GetString(bytes.Span);
        if (Utf8.IsValid(bytes.Span))
        {
            return name;
        }

        throw new FormatException(
            $"the name of the user or role '{name}' (hex {Convert.ToHexString(bytes.Span)}) is not UTF-8; "
                + "replace it in etcd and save a new snapshot"
        );
    }

    /// <summary>Reads large values from the database, so that no state holds a second copy of them.</summary>
    private sealed class FileValues(ReadAt read) : IValueSource
    {
        public bool TryRead(long location, Span<byte> into)
        {
            read(location, into);
            return true;
        }

        public void OnDamaged(LargeValue value, long location) =>
            throw new IOException($"the backup has changed at byte {location} while it was in use");
    }
}
