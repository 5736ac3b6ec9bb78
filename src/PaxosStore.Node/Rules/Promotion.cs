using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Node.Rules;

/// <summary>Why a member must not get a vote yet.</summary>
/// <param name="Code">The error for an administrator who promotes it.</param>
/// <param name="Advice">The remedy that the member logs for the operator.</param>
internal sealed record PromotionObstacle(KvErrorCode Code, string Advice);

/// <summary>
/// Decides whether a member's settings allow its promotion. The cluster uses the smallest quota and memory limit of its
/// voters, so promoting a member that is too small would stop all writes.
/// </summary>
internal static class Promotion
{
    private const long MinFreeBytes = 4 << 20;

    /// <summary>Returns what speaks against a vote for a member that has none, or null.</summary>
    public static PromotionObstacle? FindObstacle(KvView view, Configuration members, MemberId member)
    {
        var cluster = view.Cluster;
        if (!cluster.Published.TryGetValue(member.Value, out var own))
        {
            return new(KvErrorCode.NonVotingNotReady, "it has not published its settings yet");
        }

        var voters = GetVoterIds(members);
        var before = cluster.Combine(voters);
        if (own.SupportedLevel < Math.Max(before.FeatureLevel, GetSupportedLevel(cluster, members)))
        {
            return new(
                KvErrorCode.MemberDoesNotFit,
                "it supports a lower feature level than the voters: run a newer version, or remove the option "
                    + "max-feature-level"
            );
        }

        var after = cluster.Combine(voters.Add(member.Value));

        // Compare the replacement of a lost voter with the settings that applied while that voter was present. The
        // limits may have risen when it left, and an identical machine would then never be promoted. This exception
        // ends if the data no longer fits the lost voter's limits.
        var former =
            members.Find(member)?.Replaces?.Value is { } id && view.Charged.IsWithin(cluster.Combine([id]).Limit)
                ? cluster.Combine(voters.Add(id))
                : before;
        if (IsShorter(after.Retention, before.Retention) && IsShorter(after.Retention, former.Retention))
        {
            return new(
                KvErrorCode.MemberDoesNotFit,
                "its auto-compaction-retention would shorten the history: give it the retention of the voters"
            );
        }

        var chargesHistory = before.Retention.IsAutomatic && !after.Retention.IsAutomatic;
        if (chargesHistory && !view.Used.Select(WithHeadroom).IsWithin(after.Limit))
        {
            return new(
                KvErrorCode.MemberDoesNotFit,
                "its auto-compaction-retention of 0 would count the history against the quota, and fill the store: "
                    + "give it the retention of the voters"
            );
        }

        // The new limits must hold the live data with a margin, but only seven eighths of data and history together. A
        // busy store's history fills the current limits, and identical machines compute slightly different ones, so
        // requiring all of it would refuse a machine that is as large as the voters.
        var mostHistory = view.Used.Select(static bytes => bytes - (bytes / 8));
        var required = Footprint.Max(view.Charged.Select(WithHeadroom), mostHistory);
        if (after.Limit.Bytes < Math.Min(former.Limit.Bytes, required.Bytes))
        {
            return new(
                KvErrorCode.MemberDoesNotFit,
                $"its quota of {Units.Size(own.QuotaBytes)} is too small for the cluster's data and history: give it "
                    + "the quota-backend-bytes and the disk of a voter"
            );
        }

        return after.Limit.MemoryBytes < Math.Min(former.Limit.MemoryBytes, required.MemoryBytes)
            ? new(
                KvErrorCode.MemberDoesNotFit,
                $"its {Units.Size(after.Limit.MemoryBytes)} of memory for keys are too small for the cluster's data "
                    + "and history: give it the memory of a voter"
            )
            : null;
    }

    /// <summary>Returns the members whose settings count.</summary>
    public static ImmutableArray<ulong> GetVoterIds(Configuration members) =>
        [.. members.Voters.Select(voter => voter.Value)];

    /// <summary>Returns the feature level that all voters support, including those that candidates replace.</summary>
    /// <remarks>
    /// Suppose that two of three voters are upgraded, and the third loses its disk. Until its replacement is promoted,
    /// the upgraded members are the only voters. If only they counted, they would raise the level for good, and the
    /// replacement, which still runs the old version, would stop.
    /// </remarks>
    public static int GetSupportedLevel(ClusterMetadata cluster, Configuration members) =>
        cluster.SupportedLevel(GetReplacedVoters(members).Concat(members.Voters).Select(id => id.Value));

    /// <summary>Returns the members whose settings must be kept, with the voters that candidates replace.</summary>
    public static IEnumerable<ulong> GetRememberedIds(Configuration members) =>
        GetReplacedVoters(members).Concat(members.MemberIds).Select(id => id.Value);

    private static IEnumerable<MemberId> GetReplacedVoters(Configuration members) =>
        members
            .Members.Where(member => member.Kind == MemberKind.Candidate)
            .Select(member => member.Replaces)
            .OfType<MemberId>();

    /// <summary>
    /// Returns whether the first retention keeps the history for less time. It ignores the number of retained
    /// revisions, because those may span any time.
    /// </summary>
    private static bool IsShorter(Retention one, Retention other) =>
        one.IsAutomatic && (!other.IsAutomatic || one.Age < other.Age);

    private static long WithHeadroom(long bytes) => bytes + Math.Max(bytes / 4, MinFreeBytes);
}
