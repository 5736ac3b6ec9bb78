using PaxosStore.Diagnostics.Checks;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Platform.Options;

namespace PaxosStore.Diagnostics;

/// <summary>
/// Compares the statuses of a cluster's members, and draws the findings. The newest status of each member counts,
/// whoever has observed it. Without a quorum it advises nothing that needs one.
/// </summary>
public sealed class Diagnosis
{
    /// <summary>The name of the check of members, links and votes.</summary>
    public const string QuorumCheck = "quorum";

    private static readonly (string Name, Func<Diagnosis, IEnumerable<Finding>> Run)[] AllChecks =
    [
        (QuorumCheck, QuorumChecks.Check),
        ("fencing", QuorumChecks.CheckFencing),
        ("lag", AgreementChecks.CheckLag),
        ("versions", AgreementChecks.CheckVersions),
        ("options", AgreementChecks.CheckOptions),
        ("bootstrap", AgreementChecks.CheckBootstrap),
        ("flush", StorageChecks.CheckFlushes),
        ("space", StorageChecks.CheckSpace),
        ("alarms", StorageChecks.CheckAlarms),
        ("refusals", LoadChecks.CheckRefusals),
        ("certificates", SecurityChecks.CheckCertificates),
        ("access", SecurityChecks.CheckAccess),
        ("backup", BackupChecks.CheckSchedules),
        ("bucket", BackupChecks.CheckBucket),
    ];

    private readonly Dictionary<(ulong From, ulong To), PeerLink> _links = [];

    /// <param name="observations">At least one observation.</param>
    /// <param name="ports">The client ports that were asked, and did not answer.</param>
    /// <param name="now">The time against which certificates are checked.</param>
    public Diagnosis(IReadOnlyList<Observation> observations, IReadOnlyList<PortFailure> ports, DateTimeOffset now)
    {
        Observations = observations;
        Now = now;
        Reference = ChooseReference(observations);
        var listed = ListMembers();
        foreach (var member in listed)
        {
            foreach (var link in member.Status?.Links ?? [])
            {
                _links[(member.Id, link.Peer)] = link;
            }
        }

        Members = Compare(listed, ports);
        var statuses = Reachable.Select(member => member.Status).Prepend(Reference.Own).OfType<MemberStatus>().ToList();
        LeaderId = statuses.Select(status => status.LeaderId).FirstOrDefault(leader => leader != 0);
        State = statuses.Where(status => status.State is not null).MaxBy(status => status.AppliedSlot)?.State;

        var voters = Members.Where(member => member.IsVoter).ToList();
        Voters = voters.Count;
        HasQuorum = LeaderId != 0 && voters.Count(voter => voter.MayVote) >= Quorum;

        var possible = voters.FindAll(MayWork);
        var working = possible.FindAll(voter => voter.Status is not null);
        WorkingVoters = working.Count;
        Tolerance = ComputeTolerance(working, state => state == LinkState.Up);
        IsToleranceExact = Tolerance == ComputeTolerance(possible, state => state != LinkState.Down);
    }

    /// <summary>Gets the names of all checks.</summary>
    public static IEnumerable<string> CheckNames => AllChecks.Select(check => check.Name);

    /// <summary>Gets the observation that supplies the cluster's ID and its member list.</summary>
    public Observation Reference { get; }

    /// <summary>Gets the members, by name.</summary>
    public IReadOnlyList<MemberCondition> Members { get; }

    /// <summary>Gets the replicated state, or null if no reachable member has caught up.</summary>
    public StateStatus? State { get; }

    /// <summary>Gets the leader, or 0.</summary>
    public ulong LeaderId { get; }

    /// <summary>Gets whether the cluster has a leader, and a quorum that can vote.</summary>
    public bool HasQuorum { get; }

    /// <summary>Gets the number of voters.</summary>
    public int Voters { get; }

    /// <summary>Gets the size of a quorum.</summary>
    public int Quorum => (Voters / 2) + 1;

    /// <summary>Gets the number of voters that are known to work.</summary>
    public int WorkingVoters { get; }

    /// <summary>Gets how many more voters may fail, from the voters and links that are known to work.</summary>
    public int Tolerance { get; }

    /// <summary>Gets whether the <see cref="Tolerance"/> would be the same if all that is unknown worked.</summary>
    public bool IsToleranceExact { get; }

    /// <summary>Gets at least one result of every check.</summary>
    public IReadOnlyList<Finding> Findings =>
        field ??= [
            .. AllChecks.SelectMany(check => check.Run(this).Select(found => found with { Check = check.Name })),
        ];

    /// <summary>Gets the findings that are problems.</summary>
    public IEnumerable<Finding> Problems => Findings.Where(finding => finding.Verdict == Verdict.Problem);

    /// <summary>Gets whether all members that have answered run inside an application.</summary>
    internal bool IsEmbedded =>
        Observations.All(seen => seen.Own.IsEmbedded) && Reporting.All(found => found.Status.IsEmbedded);

    /// <summary>Gets how advice names the members' options.</summary>
    internal OptionNames Options => IsEmbedded ? OptionNames.Embedded : OptionNames.Flags;

    internal IReadOnlyList<Observation> Observations { get; }

    internal DateTimeOffset Now { get; }

    /// <summary>Gets the members that have run before. The others have nothing to check.</summary>
    internal IEnumerable<MemberCondition> Started => Members.Where(member => !member.IsPending);

    internal IEnumerable<MemberCondition> Reachable => Started.Where(member => !member.IsUnreachable);

    /// <summary>Gets the members whose status is current.</summary>
    internal IEnumerable<(MemberCondition Member, MemberStatus Status)> Reporting =>
        Members.Where(member => member.Status is not null).Select(member => (member, member.Status!));

    /// <summary>
    /// Returns the observation that knows the most about the cluster of the first started observer, or about the
    /// latest generation of its store that answers.
    /// </summary>
    public static Observation ChooseReference(IReadOnlyList<Observation> observations)
    {
        var first = observations.FirstOrDefault(seen => seen.Own.HasStarted) ?? observations[0];
        first = observations.Aggregate(first, (latest, seen) =>
            seen.Own.Generation.IsLaterThan(latest.Own.Generation) ? seen : latest
        );
        return observations
            .Where(seen => seen.Own.ClusterId == first.Own.ClusterId)
            .MaxBy(seen => (seen.Own.HasStarted, seen.Own.LeaderId != 0, seen.Own.AppliedSlot))!;
    }

    /// <summary>
    /// Returns the link between two members. Each side tests both directions, so it is unknown while they disagree.
    /// </summary>
    public PeerLink GetLink(ulong from, ulong to)
    {
        var (there, back) = (_links.GetValueOrDefault((from, to)), _links.GetValueOrDefault((to, from)));
        return (there.State, back.State) switch
        {
            (LinkState.Unknown, _) => new PeerLink(to, back.State, back.RoundTrip),
            (_, LinkState.Unknown) => there,
            _ when there.State == back.State => there,
            _ => new PeerLink(to, LinkState.Unknown),
        };
    }

    /// <summary>
    /// Returns whether a member has itself answered that it follows a leader and keeps up. Its peers would repeat that
    /// for seconds after it has stopped.
    /// </summary>
    public bool Serves(MemberCondition member) =>
        member is { MayVote: true, Lag: 0, Status: { State: not null, LeaderId: not 0, StuckSlot: null } }
        && member.Status.Outage == Outage.None
        && Observations.Any(seen => ReferenceEquals(seen.Own, member.Status));

    /// <summary>Returns whether the other voters are known to form a quorum without a member.</summary>
    public bool CanSpare(MemberCondition member)
    {
        var others = Members.Where(other => other.IsVoter && other.Id != member.Id && Serves(other)).ToList();
        return !member.IsVoter
            || others.Exists(leader =>
                others.Count(other => other.Id == leader.Id || GetLink(leader.Id, other.Id).State == LinkState.Up)
                >= Quorum
            );
    }

    internal static string Names(IEnumerable<MemberCondition> members) =>
        string.Join(", ", members.Select(member => member.Name));

    /// <summary>Names the members on which a check lacks its data, if there are any.</summary>
    internal IEnumerable<Finding> NotChecked(Func<MemberStatus, bool>? hasData = null) =>
        from member in Started
        where member.Status is not { } status || hasData?.Invoke(status) == false
        let reason = member switch
        {
            { Status: null, IsUnreachable: true } => "no answer",
            { Status: null, Last: not null } => "no recent answer",
            _ => "no data",
        }
        group member by reason into members
        select Finding.Unknown(
            $"not checked on {Names(members)}: {members.Key}",
            mayPass: members.Any(member => !member.IsUnreachable)
        );

    /// <summary>Withholds advice that can't succeed now.</summary>
    internal Finding NeedsQuorum(Finding problem) =>
        HasQuorum ? problem : problem with { Advice = "Restore the quorum first.", Command = null };

    /// <summary>A voter that lacks only its link to the leader can still elect the next one.</summary>
    internal bool IsCutFromLeader(MemberCondition member) => GetLink(member.Id, LeaderId).State == LinkState.Down;

    private bool MayWork(MemberCondition voter) =>
        voter.MayVote
        && voter.Status?.StuckSlot is null
        && (voter.Status is null or { State: not null, LeaderId: not 0 } || (IsCutFromLeader(voter) && voter.Lag == 0));

    private int ComputeTolerance(List<MemberCondition> voters, Func<LinkState, bool> counts) =>
        HasQuorum ? FaultTolerance.Compute(voters, Quorum, (x, y) => counts(GetLink(x.Id, y.Id).State)) : 0;

    /// <summary>A member that has not started has only the list from its flags, and may not be in it.</summary>
    private List<MemberCondition> ListMembers()
    {
        var own = Reference.Own;
        var newest = Observations
            .SelectMany(seen => seen.GetStatuses())
            .Where(aged => aged.Status.ClusterId == own.ClusterId && aged.Status.HasStarted == own.HasStarted)
            .OrderBy(aged => aged.Age)
            .DistinctBy(aged => aged.Status.Id)
            .ToDictionary(aged => aged.Status.Id);
        return
        [
            .. Reference
                .Members.Append(new MemberInfo(own.Id, own.Name, [], [], IsNonVoting: true))
                .DistinctBy(member => member.Id)
                .Where(member => own.HasStarted || newest.ContainsKey(member.Id))
                .Select(member => new MemberCondition(member, newest.GetValueOrDefault(member.Id)))
                .OrderBy(member => member.Name, StringComparer.Ordinal),
        ];
    }

    private List<MemberCondition> Compare(List<MemberCondition> members, IReadOnlyList<PortFailure> ports)
    {
        List<ulong> connected = [Reference.Own.Id];
        for (var i = 0; i < connected.Count; i++)
        {
            var others = members.Select(member => member.Id).Except(connected);
            connected.AddRange([.. others.Where(other => GetLink(connected[i], other).State == LinkState.Up)]);
        }

        var settledSlot = members.Max(member => member.Status?.SettledSlot);
        return members.ConvertAll(member =>
        {
            var links = connected.Contains(member.Id) ? [] : connected.ConvertAll(other => GetLink(other, member.Id));
            return member with
            {
                IsUnreachable = links.Exists(link => link.State == LinkState.Down),
                Stranger = links.Select(link => link.Stranger).FirstOrDefault(stranger => stranger is not null),
                Port = ports.FirstOrDefault(port => port.MemberId == member.Id),
                Lag = settledSlot - member.Status?.AppliedSlot is { } lag ? Math.Max(0, lag) : null,
            };
        });
    }
}
