using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>Something that happened to the cluster.</summary>
/// <param name="At">When this member noticed it.</param>
/// <param name="Style">The CSS class of its severity.</param>
/// <param name="Text">The description.</param>
internal sealed record ClusterEvent(DateTimeOffset At, string Style, string Text);

/// <summary>Turns successive observations of the cluster into events, and keeps the newest.</summary>
internal sealed class ClusterTimeline
{
    public const int MaxEvents = 100;

    private const string Good = "success";
    private const string Notable = "warning";
    private const string Bad = "error";

    // The age of a peer's backup is extrapolated, so its time is not exactly the same in each observation.
    private static readonly TimeSpan BackupJitter = TimeSpan.FromSeconds(2);

    private readonly List<ClusterEvent> _events = [];
    private Dictionary<ulong, DateTimeOffset> _backups = [];
    private Observation? _last;

    /// <summary>Gets the events, newest first.</summary>
    public IReadOnlyList<ClusterEvent> Events => _events;

    public void Observe(DateTimeOffset now, StoreStatus status, IReadOnlyList<AlarmInfo> alarms, ulong restoreId)
    {
        var next = new Observation(
            status.LeaderId,
            status.Members,
            [.. alarms.Select(a => a.Kind).Distinct()],
            restoreId
        );
        if (_last is null)
        {
            Add(new ClusterEvent(now, Good, $"{next.NameOf(status.MemberId)} started; its timeline begins here"));
        }

        var healthy = status.Members.Select(member => member with { IsUnreachable = false, IsDiskFull = false });
        foreach (var (style, text) in Compare(_last ?? new Observation(0, [.. healthy], [], restoreId), next))
        {
            Add(new ClusterEvent(now, style, text));
        }

        _last = next;
        ObserveBackups(now, status.Members);
    }

    private static IEnumerable<(string Style, string Text)> Compare(Observation last, Observation next)
    {
        foreach (var member in next.Members)
        {
            var name = ClusterReport.NameOf(member);
            var before = last.Members.FirstOrDefault(other => other.Id == member.Id);
            if (before is null)
            {
                yield return (Good, $"{name} was added");
            }

            if (member.IsUnreachable != (before?.IsUnreachable ?? false))
            {
                yield return member.IsUnreachable ? (Bad, $"{name} became unreachable") : (Good, $"{name} is back");
            }

            if (member.IsDiskFull != (before?.IsDiskFull ?? false))
            {
                yield return member.IsDiskFull
                    ? (Bad, $"The disk of {name} is full")
                    : (Good, $"{name} has space again");
            }
        }

        foreach (var gone in last.Members.ExceptBy(next.Members.Select(member => member.Id), member => member.Id))
        {
            yield return (Notable, $"{ClusterReport.NameOf(gone)} was removed");
        }

        if (next.LeaderId != last.LeaderId)
        {
            yield return next.LeaderId == 0
                ? (Bad, "The cluster lost its leader")
                : (Notable, $"{next.NameOf(next.LeaderId)} became the leader");
        }

        foreach (var kind in next.Alarms.Except(last.Alarms))
        {
            yield return (Bad, $"The alarm {kind.ToString().ToUpperInvariant()} was raised");
        }

        foreach (var kind in last.Alarms.Except(next.Alarms))
        {
            yield return (Good, $"The alarm {kind.ToString().ToUpperInvariant()} ended");
        }

        if (next.RestoreId != last.RestoreId)
        {
            yield return (Notable, "A restore replaced the data");
        }
    }

    private void ObserveBackups(DateTimeOffset now, IReadOnlyList<MemberInfo> members)
    {
        var backups = new Dictionary<ulong, DateTimeOffset>();
        foreach (var member in members)
        {
            if (member.Backups?.Age is not { } age || age > now - DateTimeOffset.UnixEpoch)
            {
                continue;
            }

            backups[member.Id] = now - age;
            if (now - age - _backups.GetValueOrDefault(member.Id) > BackupJitter)
            {
                Add(new ClusterEvent(now - age, Good, $"{ClusterReport.NameOf(member)} took a backup"));
            }
        }

        _backups = backups;
    }

    private void Add(ClusterEvent happened)
    {
        _events.Insert(_events.Count(other => other.At > happened.At), happened);
        if (_events.Count > MaxEvents)
        {
            _events.RemoveAt(MaxEvents);
        }
    }

    private sealed record Observation(
        ulong LeaderId,
        IReadOnlyList<MemberInfo> Members,
        AlarmKind[] Alarms,
        ulong RestoreId
    )
    {
        public string NameOf(ulong id) =>
            Members.FirstOrDefault(member => member.Id == id) is { } found ? ClusterReport.NameOf(found) : $"{id:x}";
    }
}
