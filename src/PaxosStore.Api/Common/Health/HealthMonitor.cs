using Google.Protobuf;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using Paxosstorepb;
using Role = Paxosstorepb.MemberCondition.Types.Role;

namespace PaxosStore.Api.Common;

/// <summary>
/// Examines the cluster from this member's state and its peers' reports, without a quorum. <c>paxosctl status</c>,
/// <c>paxosctl doctor</c>, the dashboard and the metrics all show its result.
/// </summary>
internal sealed class HealthMonitor(
    IKvStore store,
    SelfObserver self,
    IOptions<CommonOptions> options,
    TimeProvider time
)
{
    private const int MaxLargest = 3;

    private static readonly TimeSpan LargestMaxAge = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly LagEstimator _estimator = new();
    private volatile Dictionary<ulong, long> _lags = [];
    private ((string Name, long Bytes)[] Parts, long At)? _largest;

    /// <summary>Returns a member's last report, or null if it has sent none that can be read.</summary>
    public static LoadReport? ReadReport(MemberInfo member)
    {
        try
        {
            return member.Load.IsEmpty ? null : LoadReport.Parser.ParseFrom(member.Load.Span);
        }
        catch (InvalidProtocolBufferException)
        {
            // A peer's report must not stop this member. The checks say that they lack its data.
            return null;
        }
    }

    /// <summary>
    /// Samples the members' progress, and returns this member's report. One caller calls it every second.
    /// </summary>
    public SelfReport Sample()
    {
        var status = store.Status;
        _lags = _estimator.Estimate(status.Members, time.GetElapsedTime(0));
        return self.Describe(status, store.HasState);
    }

    /// <param name="withNames">Whether the caller may learn the names of keys and clients.</param>
    public HealthReport Examine(bool withNames)
    {
        var view = store.HasState ? store.View : null;
        var status = store.Status;
        var report = new HealthReport
        {
            MemberId = status.MemberId,
            Members = { status.Members.Select(Describe).OrderBy(member => member.Name, StringComparer.Ordinal) },
            LeaderId = status.LeaderId,
            Term = status.Term,
            ChosenSlot = status.ChosenSlot,
            UsedBytes = status.StorageBytesInUse,
        };
        if (view is not null)
        {
            report.Revision = view.Revision;
            report.QuotaBytes = view.Cluster.Settings.QuotaBytes;
        }

        AddSelf(report, self.Describe(status, hasState: view is not null), status.AppliedSlot);
        Diagnosis.Complete(report, view, time.GetUtcNow(), withNames ? FindLargest : null);
        foreach (var certificate in report.Members.SelectMany(member => member.Self?.Certificates ?? []))
        {
            certificate.Caller = withNames ? certificate.Caller : "";
        }

        return report;
    }

    /// <summary>A member that waits for its place is not in the member list, or has no name there.</summary>
    private void AddSelf(HealthReport report, SelfReport own, long appliedSlot)
    {
        if (report.Members.FirstOrDefault(member => member.Id == report.MemberId) is not { } condition)
        {
            condition = new MemberCondition
            {
                Id = report.MemberId,
                Name = $"{report.MemberId:x}",
                Role = Role.NonVoting,
            };
            report.Members.Add(condition);
        }

        condition.Self = own;
        condition.AppliedSlot = appliedSlot;
        condition.IsPending = false;
        condition.Name = options.Value.MemberName ?? condition.Name;
    }

    private MemberCondition Describe(MemberInfo member)
    {
        var condition = new MemberCondition
        {
            Id = member.Id,
            Name = member.Name.Length > 0 ? member.Name : $"{member.Id:x}",
            Role = member switch
            {
                { IsReplica: true } => Role.Replica,
                { IsNonVoting: true } => Role.NonVoting,
                _ => Role.Voter,
            },
            PeerUrls = { member.PeerUrls },
            ClientUrls = { member.ClientUrls },
            IsPending = member is { Name: "", IsNonVoting: true },
            IsUnreachable = member.IsUnreachable,
            IsDiskFull = member.IsDiskFull,
            Self = ReadReport(member)?.Self,
        };
        if (member.AppliedSlot is { } slot)
        {
            condition.AppliedSlot = slot;
        }

        if (_lags.TryGetValue(member.Id, out var lag))
        {
            condition.Lag = lag;
        }

        if (member.Backups is { } backups)
        {
            condition.BackupIntervalSeconds = backups.Interval.TotalSeconds;
        }

        if (member.Backups?.Age is { } age)
        {
            condition.BackupAgeSeconds = age.TotalSeconds;
        }

        return condition;
    }

    /// <summary>Keeps the result for a while, because it reads all keys.</summary>
    private (string Name, long Bytes)[] FindLargest(KvView view)
    {
        lock (_gate)
        {
            if (_largest is not { } known || time.GetElapsedTime(known.At) > LargestMaxAge)
            {
                _largest = (Inventory.FindLargest(view, MaxLargest), time.GetTimestamp());
            }

            return _largest.Value.Parts;
        }
    }
}
