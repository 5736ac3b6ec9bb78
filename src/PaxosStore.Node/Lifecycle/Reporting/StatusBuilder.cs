using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node.Disk;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Reporting;

/// <summary>Builds the member's <see cref="MemberStatus"/> when somebody asks for it. Thread-safe.</summary>
/// <param name="context">The member.</param>
/// <param name="store">Its store.</param>
/// <param name="disk">Its disk.</param>
/// <param name="workers">The workers of its disk.</param>
/// <param name="tls">The certificates of its peer port, or null.</param>
internal sealed class StatusBuilder(
    MemberContext context,
    PaxosKvStore store,
    DiskSpace disk,
    DiskWorkers workers,
    PeerTls? tls
) : IStatusSource
{
    // Measurements of the disk and the process are cached for this long, because they need system calls and every peer
    // asks for the status.
    private static readonly TimeSpan SampleMaxAge = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan QuestionLifetime = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly long _incarnation = Random.Shared.NextInt64();
    private readonly Lookback<long> _appliedSlots = new(AgedStatus.MaxAge + TimeSpan.FromSeconds(1), 0);
    private readonly Lookback<TimeSpan> _cpuTimes = new(TimeSpan.FromSeconds(5), Environment.CpuUsage.TotalTime);
    private ImmutableList<(string User, TimeSpan At)> _questions = [];
    private volatile ApiDescriber? _describeApis;
    private Sample? _sample;

    /// <summary>Gets the remedy for an empty directory that must not bootstrap a cluster, or null.</summary>
    public string? BootstrapAdvice { get; init; }

    public IBackupSchedule? Backups { get; init; }

    /// <summary>Gets the users that <see cref="AskAbout"/> has named in the last seconds.</summary>
    public IReadOnlyList<string> AskedUsers =>
        [.. _questions.Where(asked => context.Elapsed - asked.At < QuestionLifetime).Select(asked => asked.User)];

    /// <inheritdoc/>
    public Observation Observe()
    {
        var members = store.Status.Members;
        var (known, now) = (context.Facts.Peers, context.Elapsed);
        var peers =
            from member in members
            let last = known.GetValueOrDefault(new MemberId(member.Id))?.Last
            where last is not null
            select new AgedStatus(last.Value.Status, now - last.Value.At);
        return new Observation(Describe(AskedUsers), members, [.. peers]);
    }

    /// <inheritdoc/>
    public void AskAbout(IEnumerable<string> users)
    {
        var added = users.Select(user => (User: user, At: context.Elapsed)).ToList();
        ImmutableInterlocked.Update(ref _questions, older =>
            [.. added.Concat(older).DistinctBy(asked => asked.User).Take(IStatusSource.MaxUsers)]
        );
    }

    /// <inheritdoc/>
    public void Attach(ApiDescriber describe) => _describeApis = describe;

    /// <summary>Returns only who this process is, for a caller from another cluster.</summary>
    public MemberStatus Identify()
    {
        // Read the facts before the IDs. Startup sets the final IDs before HasStarted, so in this order a status never
        // shows a started member with provisional IDs.
        var facts = context.Facts;
        var hasStarted = facts.HasStarted;
        var reasons = string.Join("; ", ((string?[])[facts.JoinProgress, BootstrapAdvice]).OfType<string>());
        return new MemberStatus
        {
            ClusterId = context.ClusterId,
            Id = context.Self.Value,
            Incarnation = _incarnation,
            Name = context.Settings.Name,
            Version = MemberStatus.ProgramVersion,
            SupportedLevel = context.Settings.MaxFeatureLevel,
            WaitReason =
                hasStarted ? null
                : context.ClusterId != 0 ? "it reads its journal"
                : reasons.Length == 0 ? "it waits to join a cluster"
                : $"it waits to join a cluster ({reasons})",
        };
    }

    /// <param name="users">The users for <see cref="ServingStatus.LastSeen"/>.</param>
    public MemberStatus Describe(IReadOnlyList<string> users)
    {
        // Read this before the state, so that a status never shows a state from before the member caught up.
        var hasCaughtUp = context.Facts.HasCaughtUp;
        var (facts, applied, now) = (context.Facts, context.Facts.Applied, context.Elapsed);
        var sample = TakeSample();
        var status = Identify() with
        {
            Generation = facts.Generation ?? default,
            AwaitedStandbys = facts.Fencing.AwaitedStandbys,
            LacksVote = store.LacksVote,
            LeaderId = facts.Leader?.Value ?? 0,
            Term = applied.View.Term,
            ChosenSlot = applied.ChosenSlot,
            AppliedSlot = applied.View.AppliedSlot,
            SettledSlot = sample.SettledSlot,
            StuckSlot = context.Facts.FindStuckSlot(now),
            Outage = facts.Outage,
            RequestsAuthOff = facts.RequestsAuthOff,
            Links = [.. facts.Peers.Select(peer => peer.Value.GetLink(peer.Key.Value, now))],
            Options = context.Settings.PublicOptions,
            InitialMemberUrls = context.Settings.InitialMemberUrls,
            Certificates = tls?.DescribeCertificates() ?? [],
            PeerTls = tls?.GetStatus(),
            Storage = DescribeStorage(facts, sample),
            Process = sample.Process with { Uptime = now },
            State = hasCaughtUp ? StateStatus.Of(applied.View) : null,
        };
        status = Backups?.Describe(status) ?? status;
        return _describeApis?.Invoke(status, users) ?? status;
    }

    private StorageStatus DescribeStorage(MemberFacts facts, Sample sample) =>
        new()
        {
            Bytes = store.StorageBytes,
            BytesInUse = context.View.Charged.Bytes,
            FreeBytes = sample.Disk?.FreeBytes,
            MissingBytes =
                facts.HasStarted && sample.Disk is { } usage ? Math.Max(0, DiskLimits.GetShortage(usage)) : 0,
            Level = facts.Acceptor.DiskLevel,
            RefusesData = facts.RefusesData,
            IsDatabaseDown = facts.IsDatabaseDown,
            DatabaseRisk = facts.Database.Risk,
            IsCopyingHistory = workers.History.IsCopying,
            RepairedValues = workers.Repair.Repairs,
            PendingRepairs = facts.PendingRepairs,
            DamagedValues = workers.Repair.Unrepaired,
            ValueDamage = workers.Repair.Damage,
            LostFiles = facts.LostFiles,
            SnapshotError = facts.Learner.Snapshots.Error,
            CleanupError = facts.Learner.Snapshots.DeleteError
                ?? facts.Learner.Snapshots.CopyError
                ?? facts.Acceptor.DeleteError,
            HistoryError = workers.History.Error,
            ShortHistory = workers.History.Shortfall,
            ValueError = workers.Values.Error,
            Flushes = sample.Flushes,
        };

    private Sample TakeSample()
    {
        lock (_gate)
        {
            var now = context.Elapsed;
            if (_sample is not null && now - _sample.At < SampleMaxAge)
            {
                return _sample;
            }

            var cpuTime = Environment.CpuUsage.TotalTime;
            var earlier = _cpuTimes.Advance(now, cpuTime);
            var cpu = Math.Round((cpuTime - earlier.Value) / (now - earlier.At), 3);
            return _sample = new Sample(
                now,
                _appliedSlots.Advance(now, context.View.AppliedSlot).Value,
                MeasureDisk(),
                context.Metrics.ReadFlushes(now),
                new ProcessStatus(now, cpu, Environment.ProcessorCount, Environment.WorkingSet, store.Memory.LimitBytes)
            );
        }
    }

    private DiskUsage? MeasureDisk()
    {
        try
        {
            return disk.Usage is { TotalBytes: > 0 } usage ? usage : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The status must work even if the disk does not. It then shows the free space as unknown.
            return null;
        }
    }

    private sealed record Sample(
        TimeSpan At,
        long SettledSlot,
        DiskUsage? Disk,
        FlushStatus Flushes,
        ProcessStatus Process
    );
}
