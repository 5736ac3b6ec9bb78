namespace PaxosStore.Kv.Primitives;

/// <summary>The cost model of the state machine. It is part of the format, so a change needs a feature level.</summary>
/// <remarks>
/// Suppose that a new version charged five units for a command instead of four:
/// <list type="number">
/// <item>During a rolling upgrade, a caller's commands nearly use up its share of a batch.</item>
/// <item>The old members apply the last command, and the new member defers it.</item>
/// <item>The members now hold different keys, although they have applied the same log.</item>
/// </list>
/// Sizes decide in the same way which write a quota refuses. <c>RecordedLogTests</c> fails if a value here changes.
/// </remarks>
internal static class Costs
{
    // The work of a command, in units. One unit is about one visited record.

    /// <summary>The bytes that cost one unit to scan or to decode.</summary>
    public const int BytesPerUnit = 64;

    /// <summary>The written bytes that cost one unit.</summary>
    public const int WrittenBytesPerUnit = 16;

    /// <summary>
    /// The fixed work that every command is charged, for decoding it, finding its session and caching its result.
    /// </summary>
    public const int UnitsPerCommand = 4;

    /// <summary>
    /// The work units for changing a lease, which copies a path in two immutable trees: by ID and by deadline.
    /// </summary>
    public const int UnitsPerLeaseChange = 16;

    /// <summary>The work of opening or ending a member's session.</summary>
    public const int UnitsPerSession = 16;

    /// <summary>The work of changing the remembered results of an application's client.</summary>
    public const int UnitsPerRetryChange = 32;

    /// <summary>
    /// The work units for each string of a decoded record. Even an empty tag takes memory once it is decoded, so the
    /// stored bytes alone would underestimate a record with many short strings.
    /// </summary>
    public const int UnitsPerText = 2;

    /// <summary>The bytes that a rule of Consul's ACLs counts when it is compiled, besides its name.</summary>
    public const long AclRuleBytes = 256;

    /// <summary>
    /// The fixed work of an operation. Every member decodes all operations of a multi and allocates their outcomes,
    /// even if the first one fails.
    /// </summary>
    public const int UnitsPerZnodeOp = 2;

    /// <summary>The work of finding a znode and its counters.</summary>
    public const long UnitsPerZnodeLookup = 2;

    /// <summary>
    /// Creating a quota's statistics znode counts the quota's subtree and scans all staged changes. A multi with
    /// thousands of such creates would stall every member, so each costs a ninth of the work budget.
    /// </summary>
    public const long RecountUnits = (MaxCommandUnits / 9) + 1;

    /// <summary>The further work of that count for each znode.</summary>
    public const long RecountUnitsPerZnode = 4;

    /// <summary>The identities that cost one unit to compare with an entry of an ACL.</summary>
    public const int AclIdsPerUnit = 8;

    /// <summary>The work of indexing and measuring one range of keys of a prefix quota.</summary>
    public const int UnitsPerQuotaRange = 64;

    // The limits of a command.

    /// <summary>The work after which a command is refused.</summary>
    public const long MaxCommandUnits = 1 << 20;

    /// <summary>The further work that a command may do for each stored record that it changes.</summary>
    public const int AllowedUnitsPerChange = 32;

    /// <summary>The records that the reads of one command may return. Every member builds that result.</summary>
    public const int MaxResultRecords = 100_000;

    /// <summary>The packed keys and values that those records may copy.</summary>
    public const long MaxResultCopyBytes = 16 << 20;

    /// <summary>
    /// The total size of the large values that a transaction may compare or, if it writes, sort by. Without a limit, a
    /// request of a few bytes could read the whole store once for each of its comparisons.
    /// </summary>
    public const long MaxComparedBytes = 32 << 20;

    /// <summary>The bytes that a command may write in the smallest store.</summary>
    public const long MinWriteLimitBytes = 4 << 20;

    /// <summary>The bytes that a command may write in the largest store.</summary>
    public const long MaxWriteLimitBytes = 256 << 20;

    /// <summary>
    /// Bounds the cleanup in one command. A command adds at most one token, so expired tokens still cannot pile up.
    /// </summary>
    public const int MaxAclExpiriesPerCommand = 100;

    /// <summary>
    /// A session may own any number of ephemeral znodes. When it ends, their deletes are written in groups of this
    /// size, so that staging them takes bounded memory. They still share one revision.
    /// </summary>
    public const int MaxStagedZnodes = 256;

    /// <summary>The smallest record of the catalog that a command keeps decoded, and so pays for only once.</summary>
    public const int MinCachedCatalogBytes = 256;

    /// <summary>The sum of the records that a command keeps decoded.</summary>
    public const int CatalogCacheBytes = 512 << 10;

    /// <summary>The rules, and the tokens, that one command deletes with their auth method.</summary>
    public const int MaxAclDeletesPerCommand = 100;

    /// <summary>The entries that one command of a revert may change.</summary>
    public const int MaxRevertSteps = 500;

    /// <summary>The longest ACL of a znode, as it is stored.</summary>
    public const int MaxZnodeAclBytes = 8 << 10;

    /// <summary>The deepest znode that can have a quota of ZooKeeper.</summary>
    public const int MaxZnodeQuotaDepth = 32;

    /// <summary>The longest list in a catalog record or a znode that a restore may bring.</summary>
    public const int MaxRestoreItems = 1 << 18;

    // The limits of a batch.

    /// <summary>One caller's share: the work of visiting 262,144 records, or of writing 4 MiB.</summary>
    public const long UnitsPerShare = 1 << 18;

    /// <summary>A batch holds this many shares.</summary>
    public const int SharesPerBatch = 4;

    /// <summary>
    /// The maximum number of leases that expire per batch. Expiry also ends after one share of the batch's work. The
    /// remaining leases expire in later batches.
    /// </summary>
    public const int MaxLeaseExpiriesPerBatch = 1_000;

    /// <summary>The most sessions of members that expire in one batch.</summary>
    public const int MaxSessionExpiriesPerBatch = 1_000;

    /// <summary>The most clients whose remembered results expire in one batch.</summary>
    public const int MaxRetryExpiriesPerBatch = 1_000;

    /// <summary>The most tokens that expire in one batch.</summary>
    public const int MaxTokenExpiriesPerBatch = 1_000;

    // The limits of tables.

    /// <summary>The sessions of members. A new one evicts the one that has been idle longest.</summary>
    public const int MaxSessions = 100_000;

    /// <summary>The span of request numbers whose results a session caches. Older results are evicted.</summary>
    public const int MaxSessionResults = 65_536;

    /// <summary>The largest result that a session always caches. The span of numbers bounds their sum.</summary>
    public const int MaxSmallResultBytes = 256;

    /// <summary>The sum of the larger results that a session caches.</summary>
    public const int MaxLargeResultBytes = 4 << 20;

    /// <summary>The largest result that the store remembers for an application's client.</summary>
    public const int MaxRetryResultBytes = 64 << 10;

    /// <summary>The sum of one such client's results. Above it, the oldest results are discarded.</summary>
    public const int MaxRetryClientBytes = 1 << 20;

    /// <summary>The user events of Consul that the store keeps.</summary>
    public const int MaxEvents = 256;

    /// <summary>The prefixes that can have a quota.</summary>
    public const int MaxQuotas = 1_000;

    /// <summary>The longest prefix of a quota, and the longest name.</summary>
    public const int MaxQuotaTextBytes = 256;

    // Periods of log time.

    /// <summary>The time after which an unused session of a member expires.</summary>
    public const int SessionIdleSeconds = 3_600;

    /// <summary>The time after which the remembered results of an idle client expire.</summary>
    public const int RetryIdleSeconds = 3_600;

    /// <summary>The time after which a restore without a new piece is dropped.</summary>
    public const int RestoreIdleSeconds = 60;

    /// <summary>The time that the switch of a migration adds to each lease.</summary>
    public const int LeaseGraceSeconds = 15;

    /// <summary>The time for which a container or an expired TTL node outlives its last child.</summary>
    public const int ZnodeLingerSeconds = 60;

    /// <summary>The longest lock delay of a Consul session.</summary>
    public const int MaxLockDelaySeconds = 60;

    // The sizes of records, in bytes.

    /// <summary>The smallest value that lies in a file, and so takes no memory.</summary>
    public const int MinLargeValueBytes = 257;

    /// <summary>
    /// The memory of a version beside its key and value: three objects, and its entries in tree and history.
    /// </summary>
    public const int VersionBytes = 199;

    /// <summary>
    /// What a key saves of <see cref="VersionBytes"/> once it is packed. The 52 bytes that remain hold its revisions
    /// and times at their longest, and its part of a run that is half full.
    /// </summary>
    public const int PackingSavesBytes = 147;

    /// <summary>The memory of the further run that a write makes when it cuts one in two.</summary>
    public const int CutBytes = 128;

    /// <summary>The longest internal key that is packed.</summary>
    public const int MaxPackedKeyBytes = 255;

    /// <summary>The longest value in memory that is packed with its key.</summary>
    public const int MaxPackedValueBytes = 512;

    /// <summary>The memory of a value that is in a file.</summary>
    public const int LargeValueBytes = 24;

    /// <summary>The memory of an author and its index entries, besides its names.</summary>
    public const int AuthorBytes = 256;

    /// <summary>The memory of a lease.</summary>
    public const int LeaseBytes = 256;

    /// <summary>The memory of a ZooKeeper session, besides its lease.</summary>
    public const int ZnodeSessionBytes = 512;

    /// <summary>The memory of one token.</summary>
    public const int TokenBytes = 448;

    /// <summary>The memory of a user's role, and the least that any record or list item takes.</summary>
    public const long GrantBytes = 64;

    /// <summary>The memory of a user and its index entries, besides its names.</summary>
    public const long UserBytes = 176;

    /// <summary>The memory of the index entry for a Consul token's secret.</summary>
    public const long SecretBytes = 56;

    /// <summary>The memory of a role, besides its name and its permissions.</summary>
    public const long RoleBytes = 320;

    /// <summary>The memory of a permission, besides its keys.</summary>
    public const long PermissionBytes = 224;

    /// <summary>The memory of an item of a list in a result.</summary>
    public const int ResultItemBytes = 32;

    /// <summary>The memory of a client with remembered results.</summary>
    public const int RetryClientBytes = 512;

    /// <summary>The memory of a remembered result, besides its content.</summary>
    public const int RetryResultBytes = 192;

    /// <summary>The memory of an entry in a remembered result, besides its key and value.</summary>
    public const int RetryEntryBytes = 32;

    // The parts of the store.

    /// <summary>
    /// The history of a full store, one command, each cache and all ZooKeeper sessions get an eighth each. An eighth
    /// also remains for the data without a quota.
    /// </summary>
    public const int PartDivisor = 8;

    /// <summary>A compaction for space frees a 64th of each limit more than it must.</summary>
    public const int CompactionMarginDivisor = 64;

    /// <summary>The reserve is a 16th of each limit.</summary>
    public const int ReserveDivisor = 16;

    /// <summary>The reserve of a small store.</summary>
    public const long MinReserveBytes = 1 << 20;

    /// <summary>The most bytes that an ordinary command may add and still use the reserve.</summary>
    public const int MaxReserveWriteBytes = 8 << 10;

    /// <summary>The longest TTL of a lease that may use the reserve.</summary>
    public const int MaxShortTtlSeconds = 600;

    /// <summary>The leases of etcd's API get a quarter of the memory that no quota has reserved.</summary>
    public const int LeaseShareDivisor = 4;

    /// <summary>The leases that even the smallest store allows.</summary>
    public const int MinClientLeases = 1_024;

    /// <summary>The leases that a caller gets although others have used up the share: enough for Kubernetes.</summary>
    public const int FirstLeases = 256;

    /// <summary>The sessions that an application with a quota always gets.</summary>
    public const int FirstSessions = 16;

    /// <summary>The most that such a session may take, with the node that Consul's API adds for it.</summary>
    public const int MaxFirstSessionBytes = 4 << 10;

    /// <summary>Consul's catalog gets half of the memory that no quota has reserved.</summary>
    public const int CatalogShareDivisor = 2;

    /// <summary>The catalog that even the smallest store allows.</summary>
    public const int MinCatalogBytes = 512 << 10;

    /// <summary>The services and checks with which the node of an agent takes no further registration.</summary>
    public const int MaxAgentNodeBytes = 8 << 20;

    /// <summary>The free space that ends the NOSPACE alarm, however large the refused write was.</summary>
    public const long MaxRequiredFreeBytes = 4 << 20;

    /// <summary>The size of each cache in the smallest store.</summary>
    public const long MinCacheBytes = 4 << 20;

    /// <summary>The size of each cache in the largest store.</summary>
    public const long MaxCacheBytes = 32 << 20;
}
