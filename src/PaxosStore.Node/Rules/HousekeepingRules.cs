using System.Collections.Immutable;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Lifecycle.Migrations;

namespace PaxosStore.Node.Rules;

/// <summary>
/// Decides which commands a member proposes on its own: to publish itself, to update the cluster settings, and to
/// compact the history.
/// </summary>
/// <remarks>
/// Only the settings of the voters count. Any other member publishes its own for <see cref="Promotion"/>.
/// <para>
/// The feature level rises in two phases. Each voter first records in its data directory the level that all voters
/// support. The cluster then moves to the level that all voters have recorded. An older version of a voter therefore
/// either starts and prevents the increase, or rejects the directory.
/// </para>
/// <para>
/// A new cluster has no older version to return to, so its voters record their own levels at once. Its first
/// <see cref="ConfigureCommand"/> waits for all of them, and no member serves before that command.
/// </para>
/// <para>
/// A cluster that has skipped a release was stopped for its upgrade. No member serves at its old level, so a majority
/// raises that level without waiting for the others.
/// </para>
/// </remarks>
/// <param name="member">The member's facts.</param>
/// <param name="attributes">Its name and addresses.</param>
internal sealed class HousekeepingRules(MemberFacts member, MemberAttributes attributes)
{
    private const long MinHistoryBytes = 2 << 20;

    private readonly CompactionSchedule _compaction = new();
    private TimeSpan? _waitsSince;

    /// <summary>How long a new cluster waits for the settings of an initial member.</summary>
    public required TimeSpan MaxWaitForVoters { get; init; }

    /// <inheritdoc cref="MemberSettings.MinFeatureLevel"/>
    public int MinLevel { get; init; } = FeatureLevel.Oldest;

    /// <summary>Returns the feature level that the directory must record before the next command is proposed.</summary>
    public int GetLevelToStore(KvView view, PublishedSettings own)
    {
        if (!view.Cluster.IsConfigured)
        {
            return own.SupportedLevel;
        }

        var common = Math.Min(Promotion.GetSupportedLevel(view.Cluster, member.Newest), own.SupportedLevel);
        return Math.Max(common, own.StoredLevel);
    }

    /// <summary>
    /// Returns the next command. Returns null once the member's own settings are published and in effect, and while a
    /// new or an outdated cluster waits for those of the others.
    /// </summary>
    public KvCommand? GetNextCommand(KvView view, PublishedSettings own, TimeSpan now)
    {
        var self = member.Self.Value;
        var members = member.Newest;
        if (members.Find(member.Self) is null)
        {
            return null;
        }

        if (MigrationTable.FindFirstCommand(view) is { } first)
        {
            return first;
        }

        if (view.Members.GetValueOrDefault(self) != attributes)
        {
            return new PublishMemberCommand(self, attributes.Name, attributes.ClientUrls, attributes.PeerUrl);
        }

        var settings = own with { StoredLevel = GetLevelToStore(view, own) };
        if (view.Cluster.Published.GetValueOrDefault(self) != settings)
        {
            return new PublishSettingsCommand(self, settings);
        }

        var voters = Promotion.GetVoterIds(members);
        if (!view.Cluster.IsConfigured)
        {
            // An initial member that fails during the bootstrap would hold the cluster at level 1 until it returns.
            // So after a while, a majority decides without it. If it returns with an older version, it stops.
            ImmutableArray<ulong> published = [.. voters.Where(view.Cluster.Published.ContainsKey)];
            _waitsSince ??= now;
            var required = now - _waitsSince < MaxWaitForVoters ? voters.Length : members.QuorumSize;
            return published.Length >= required ? new ConfigureCommand(published) : null;
        }

        if (view.Cluster.Settings.FeatureLevel < MinLevel)
        {
            // If one dead host could hold the level back, the cluster would never serve, and nobody could remove it.
            var upgraded = voters.RemoveAll(id => view.Cluster.Published.GetValueOrDefault(id).StoredLevel < MinLevel);
            return upgraded.Length >= members.QuorumSize ? new ConfigureCommand(upgraded) : null;
        }

        if (voters.Contains(self) && view.Cluster.Combine(voters) != view.Cluster.Settings)
        {
            return new ConfigureCommand(voters);
        }

        if (view.Cluster.FormerMembers.FirstOrDefault(member.Fencing.Fenced.Contains) is { } fenced)
        {
            return new ForgetMemberCommand(fenced.Id);
        }

        if (member.IsLeader)
        {
            var removed = view
                .Members.Keys.Concat(view.Cluster.Published.Keys)
                .Except(Promotion.GetRememberedIds(members));
            return removed.Select(id => new ForgetMemberCommand(id)).FirstOrDefault();
        }

        return null;
    }

    /// <summary>Returns the compaction that is due, or null.</summary>
    public KvCommand? GetCompaction(KvView view, TimeSpan now)
    {
        // Every member keeps the schedule, so that a new leader continues where the last one stopped.
        var target = _compaction.Target(view.Cluster.Settings.Retention, now, view.Revision);
        if (member.QuorumDiskLevel >= DiskLevel.Short && (view.Used - view.Charged).Bytes > MinHistoryBytes)
        {
            // The disks are short of space, and old revisions take space in the snapshots and the value files. Compact
            // the older half, regardless of the retention. The newer half stays, so that most watchers can still
            // resume.
            target = Math.Max(target, view.Revision - ((view.Revision - view.CompactRevision) / 2));
        }

        var isFrozen = view.Cluster.IsSuspended || view.HasAlarm(AlarmKind.Corrupt);
        return member.IsLeader && target > Math.Max(0, view.CompactRevision) && !isFrozen
            ? new CompactCommand(target)
            : null;
    }
}
