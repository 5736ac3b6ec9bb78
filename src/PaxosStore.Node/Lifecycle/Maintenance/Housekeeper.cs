using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Lifecycle.Migrations;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Maintenance;

/// <summary>
/// Proposes the commands of the <see cref="HousekeepingRules"/>, and the migrations of the data. Logs changes of the
/// cluster's settings and alarms.
/// </summary>
internal sealed partial class Housekeeper(
    MemberContext context,
    PaxosKvStore store,
    DataDirectory directory,
    Migrator migrator,
    ILogger log
)
{
    private static readonly TimeSpan EarlyCompactionLogInterval = TimeSpan.FromMinutes(10);

    private readonly HousekeepingRules _rules = new(context.Facts, GetAttributes(context.Settings))
    {
        // Shorter than the default request timeout, so that the first requests outlast it.
        MaxWaitForVoters = 5 * context.Settings.ElectionTimeout,
        MinLevel = context.Settings.MinFeatureLevel,
    };
    private readonly LogThrottle _logThrottle = new(TimeProvider.System);
    private long _quotaBytes = FitQuota(context.Settings, log);
    private long _memoryBytes = store.Memory.MaxStateBytes;
    private bool _hasSeenData;
    private bool _wasNonVoting;
    private ClusterSettings _loggedSettings;
    private bool _hasLoggedFull;
    private string? _loggedRemedy;
    private PromotionObstacle? _loggedObstacle;
    private long _loggedEarlyCompaction;
    private TimeSpan _nextEarlyCompactionLog;

    private PublishedSettings OwnSettings =>
        new(
            context.Settings.MaxFeatureLevel,
            directory.IdentityStore.FeatureLevel,
            _quotaBytes,
            context.Settings.Retention
        )
        {
            MemoryBytes = _memoryBytes,
        };

    /// <summary>Proposes commands until the state holds this member's settings and they are in effect.</summary>
    /// <exception cref="KvException">The cluster did not decide a command.</exception>
    public async Task SynchronizeAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var view = await store.CatchUpAsync(cancellation);
            CoverStoredData(view);
            _wasNonVoting |= store.Status.IsNonVoting;
            directory.IdentityStore.RequireFeatureLevel(_rules.GetLevelToStore(view, OwnSettings));
            if (_rules.GetNextCommand(view, OwnSettings, context.Elapsed) is { } command)
            {
                await store.ExecuteAsync(command with { Caller = Caller.Member }, cancellation);
            }
            else if (store.CanServe(view))
            {
                await MigrateAsync(cancellation);
                return;
            }
            else
            {
                if (view.Cluster.IsConfigured && _logThrottle.ShouldLog(nameof(LogOutdated)))
                {
                    LogOutdated(log, view.Cluster.Settings.FeatureLevel, _rules.MinLevel);
                }

                await context.Facts.Changes.WaitAsync(
                    () => context.View.AppliedSlot > view.AppliedSlot,
                    context.Settings.HeartbeatInterval,
                    cancellation
                );
            }
        }
    }

    /// <summary>Runs until the member stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        using var timer = context.CreatePeriodicTimer(context.Settings.ElectionTimeout);
        while (await timer.WaitForNextTickAsync(stopping))
        {
            var view = context.View;
            LogChanges(view);
            CheckInitialMembers();
            LogObstacle(view);
            try
            {
                if (_rules.GetNextCommand(view, OwnSettings, context.Elapsed) is not null)
                {
                    await SynchronizeAsync(stopping);
                }

                await RecordPromotionAsync(stopping);
                if (_rules.GetCompaction(view, context.Elapsed) is { } compaction)
                {
                    await store.ExecuteAsync(compaction with { Caller = Caller.Member }, stopping);
                }

                // An erasure of the history needs one more slot before it can truncate the journal. An idle cluster
                // would never choose one, so propose a command without effect.
                if (context.Facts.Learner.Snapshots.ErasureNeedsSlot)
                {
                    await store.ExecuteAsync(new LeaseKeepAliveCommand([]) { Caller = Caller.Member }, stopping);
                }

                await MigrateAsync(stopping);
            }
            catch (KvException e)
            {
                LogRetry(log, e.Code);
            }
        }
    }

    private Task MigrateAsync(CancellationToken cancellation) =>
        context.Facts.IsLeader ? migrator.RunAsync(cancellation) : Task.CompletedTask;

    private void CheckInitialMembers()
    {
        var peers = context
            .Newest.Members.Where(member => member.Id != context.Self && !member.IsReplica)
            .Select(member => member.Address);
        var remedy = InitialMembers.FindRemedy(context.Settings.InitialMemberUrls, [.. peers]);
        if (remedy is not null && remedy != _loggedRemedy)
        {
            LogFewInitialMembers(log, remedy);
        }

        _loggedRemedy = remedy;
    }

    /// <summary>Lowers the default quota, and an unlimited one, to what the disk can hold.</summary>
    private static long FitQuota(MemberSettings settings, ILogger log)
    {
        // Some file systems report no size.
        var onDisk = DiskLimits.GetMaxQuota(new DriveInfo(settings.DataDirectory).TotalSize) is > 0 and var bytes
            ? bytes
            : long.MaxValue / 8;
        var isDerived = settings.QuotaBytes is MemberSettings.DefaultQuotaBytes or <= 0;
        var quotaBytes = isDerived ? Math.Min(GetRequestedQuota(settings), onDisk) : settings.QuotaBytes;
        if (settings.QuotaBytes > onDisk)
        {
            LogSmallDisk(log, onDisk, quotaBytes);
        }

        return quotaBytes;
    }

    private static long GetRequestedQuota(MemberSettings settings) =>
        settings.QuotaBytes > 0 ? settings.QuotaBytes : long.MaxValue;

    /// <summary>
    /// Adjusts the derived limits to the data that a voter finds at its start. Any other member reports what it can
    /// hold.
    /// </summary>
    private void CoverStoredData(KvView view)
    {
        var isDue = !_hasSeenData && context.Newest.IsVoter(context.Self);
        _hasSeenData = true;
        if (!isDue)
        {
            return;
        }

        var (stored, cluster) = (view.Charged, view.Cluster.Settings);
        var quotaBytes = Math.Min(
            MemoryLimit.CoverStoredData(_quotaBytes, stored.Bytes, cluster.QuotaBytes),
            GetRequestedQuota(context.Settings)
        );
        var memoryBytes = MemoryLimit.CoverStoredData(_memoryBytes, stored.MemoryBytes, cluster.MemoryBytes);
        if (quotaBytes > _quotaBytes || memoryBytes > _memoryBytes)
        {
            _quotaBytes = quotaBytes;
            _memoryBytes = memoryBytes;
            LogMoreDataThanCapacity(log, stored.Bytes, _quotaBytes, _memoryBytes);
        }
    }

    private static MemberAttributes GetAttributes(MemberSettings settings) =>
        new(
            settings.Name,
            [.. settings.AdvertiseClientUrls.Select(MemberSettings.FormatUrl)],
            MemberSettings.FormatUrl(settings.AdvertisePeerUrl)
        );

    private async Task RecordPromotionAsync(CancellationToken cancellation)
    {
        if (_wasNonVoting && store.Status.Members.Any(member => member.Id == context.Self.Value && !member.IsNonVoting))
        {
            await store.ExecuteAsync(
                new RecordPromotionCommand(context.Self.Value) { Caller = Caller.Member },
                cancellation
            );
            _wasNonVoting = false;
        }
    }

    private void LogChanges(KvView view)
    {
        var settings = view.Cluster.Settings with { QuotaMember = 0, MemoryMember = 0 };
        if (settings != _loggedSettings)
        {
            _loggedSettings = settings;
            LogSettings(log, settings.FeatureLevel, settings.QuotaBytes, settings.Retention, settings.MemoryBytes);
            if (settings.QuotaBytes != _quotaBytes || settings.Retention != context.Settings.Retention)
            {
                LogSettingsDiffer(log, _quotaBytes, context.Settings.Retention);
            }
        }

        // The space that the quotas hold free is as unavailable as the used one.
        var taken = Footprint.Max(view.Charged, view.Division.Reserved + view.Division.RestUsed);
        var isFull = view.HasAlarm(AlarmKind.NoSpace);
        if (isFull && !_hasLoggedFull && view.Cluster.LacksMemory)
        {
            LogMemoryFull(log, taken.MemoryBytes, settings.MemoryBytes);
        }
        else if (isFull && !_hasLoggedFull)
        {
            LogFull(log, taken.Bytes, settings.QuotaBytes);
        }
        else if (_hasLoggedFull && !isFull)
        {
            LogNoLongerFull(log);
        }

        _hasLoggedFull = isFull;
        if (view.EarlyCompactRevision > _loggedEarlyCompaction && context.Elapsed >= _nextEarlyCompactionLog)
        {
            _loggedEarlyCompaction = view.EarlyCompactRevision;
            _nextEarlyCompactionLog = context.Elapsed + EarlyCompactionLogInterval;
            LogEarlyCompaction(
                log,
                view.EarlyCompactRevision,
                view.Charged.Bytes,
                settings.QuotaBytes,
                settings.MemoryBytes
            );
        }
    }

    private void LogObstacle(KvView view)
    {
        var members = context.Newest;
        var obstacle = members.Find(context.Self)?.Kind is MemberKind.Candidate or MemberKind.NonVoting
            ? Promotion.FindObstacle(view, members, context.Self)
            : null;
        if (obstacle is not null && obstacle != _loggedObstacle)
        {
            LogNotPromoted(log, obstacle.Advice);
        }

        _loggedObstacle = obstacle;
    }

    [LoggerMessage(
        9072,
        LogLevel.Information,
        "the cluster is at feature level {Level}, and this version serves from level {MinLevel} on, so it waits until "
            + "a majority runs it. If other members run an older version or with a lower max-feature-level, stop "
            + "them all, and start them with this version"
    )]
    private static partial void LogOutdated(ILogger log, int level, int minLevel);

    [LoggerMessage(119, LogLevel.Warning, "this member gets no vote, because {Advice}")]
    private static partial void LogNotPromoted(ILogger log, string advice);

    [LoggerMessage(
        110,
        LogLevel.Information,
        "cluster settings feature-level={Level} quota={QuotaBytes} retention={Retention} memory={MemoryBytes}"
    )]
    private static partial void LogSettings(
        ILogger log,
        int level,
        long quotaBytes,
        Retention retention,
        long memoryBytes
    );

    [LoggerMessage(
        111,
        LogLevel.Warning,
        "this member's quota={QuotaBytes} retention={Retention} differ from the cluster's, which uses the smallest "
            + "quota and the longest retention that its voters set: give all members the same options"
    )]
    private static partial void LogSettingsDiffer(ILogger log, long quotaBytes, Retention retention);

    [LoggerMessage(
        112,
        LogLevel.Warning,
        "alarm NOSPACE: the store refuses new data used={UsedBytes} quota={QuotaBytes}; delete data and compact, "
            + "or raise the option quota-backend-bytes on all members"
    )]
    private static partial void LogFull(ILogger log, long usedBytes, long quotaBytes);

    [LoggerMessage(
        118,
        LogLevel.Information,
        "the history was deleted for newer data before its retention ended: compacted to revision={Revision} "
            + "data={DataBytes} quota={QuotaBytes} memory={MemoryBytes}; undo now depends on the history files. To "
            + "let watches reach further back, raise the option quota-backend-bytes or the memory limit on all members"
    )]
    private static partial void LogEarlyCompaction(
        ILogger log,
        long revision,
        long dataBytes,
        long quotaBytes,
        long memoryBytes
    );

    [LoggerMessage(
        115,
        LogLevel.Warning,
        "the disk has space for only {MaxBytes} bytes of data with snapshots and log; using quota={QuotaBytes}. "
            + "To store more, use a disk six times the size of the quota"
    )]
    private static partial void LogSmallDisk(ILogger log, long maxBytes, long quotaBytes);

    [LoggerMessage(
        116,
        LogLevel.Warning,
        "alarm NOSPACE: the memory holds no more keys used={UsedBytes} memory={MemoryBytes}; delete keys, or raise "
            + "the memory limit of all members"
    )]
    private static partial void LogMemoryFull(ILogger log, long usedBytes, long memoryBytes);

    [LoggerMessage(
        117,
        LogLevel.Warning,
        "the store already holds {StoredBytes} bytes, more than this member's memory or disk is sure to hold; using "
            + "quota={QuotaBytes} memory={MemoryBytes}. Give the member more of both, or delete data"
    )]
    private static partial void LogMoreDataThanCapacity(
        ILogger log,
        long storedBytes,
        long quotaBytes,
        long memoryBytes
    );

    [LoggerMessage(113, LogLevel.Information, "alarm NOSPACE ended: the store accepts new data")]
    private static partial void LogNoLongerFull(ILogger log);

    [LoggerMessage(114, LogLevel.Debug, "a housekeeping command failed ({Code}); the member retries it")]
    private static partial void LogRetry(ILogger log, KvErrorCode code);

    [LoggerMessage(
        123,
        LogLevel.Warning,
        "this member could bootstrap a second cluster if it loses its disk, because its flags name too few of the "
            + "members: restart it with {Flag} once the new members vote"
    )]
    private static partial void LogFewInitialMembers(ILogger log, string flag);
}
