using PaxosStore.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Platform.Options;
using static System.StringComparison;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The one diagnosis that <c>status</c>, <c>doctor</c>, the dashboard and the metrics show.</summary>
public sealed class DiagnosisTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(60);
    private static readonly StateStatus State = new() { Alarms = [], OpenApis = [] };

    private readonly SortedDictionary<ulong, MemberInfo> _members = [];
    private readonly SortedDictionary<ulong, AgedStatus> _statuses = [];

    [Fact]
    public void A_healthy_cluster_passes_every_check()
    {
        Start(5);

        Assert.Equal(
            Diagnosis.CheckNames,
            Diagnose().Findings.Where(f => f.Verdict == Verdict.Ok).Select(f => f.Check)
        );
        Assert.Equal(2, Diagnose().Tolerance);
    }

    [Theory]
    [InlineData("vote", "member n4 cannot vote yet")]
    [InlineData("disk", "the disk of n4 is full")]
    [InlineData("database", "the database of n4 is down")]
    [InlineData("leader", "member n4 has no leader")]
    [InlineData("state", "member n4 has not caught up since its start")]
    public void A_peer_that_does_not_work_is_named_and_lowers_the_tolerance(string fault, string message)
    {
        Start(5);
        Stop(5);
        Change(4, status =>
            status with
            {
                LacksVote = fault == "vote",
                LeaderId = fault == "leader" ? 0UL : 1,
                State = fault == "state" ? null : State,
                Storage = new() { Level = fault == "disk" ? DiskLevel.Full : 0, IsDatabaseDown = fault == "database" },
            }
        );

        var diagnosis = Diagnose();

        Assert.Equal((true, 3, 0), (diagnosis.HasQuorum, diagnosis.WorkingVoters, diagnosis.Tolerance));
        Assert.Equal($"{message}; the cluster tolerates no further failure", Problems("quorum")[0].Message);
    }

    [Fact]
    public void Recent_refusals_are_a_problem_except_those_of_a_store_that_is_no_longer_full()
    {
        Start(3);
        Refusals[] refusals = [new(RefusalCause.Memory, 7), new(RefusalCause.Space, 3)];
        Change(2, status => status with { Apis = status.Apis! with { Refusals = refusals } });

        Assert.Equal(
            "n2 has recently refused 7 of its clients' requests or connections, because it lacked memory",
            Assert.Single(Problems("refusals")).Message
        );
    }

    [Fact]
    public void A_cut_between_the_followers_is_found_and_leaves_no_tolerance()
    {
        Start(3);
        Cut(2, 3);

        Assert.Equal(
            "members n2 and n3 cannot reach each other; the cluster tolerates no further failure",
            Assert.Single(Diagnose().Problems).Message
        );
    }

    [Fact]
    public void An_old_status_is_unknown_and_no_problem()
    {
        Start(3);
        Change(3, status => status with { LeaderId = 0, LacksVote = true, Version = "0" });
        _statuses[3] = _statuses[3] with { Age = TimeSpan.FromSeconds(4) };

        var diagnosis = Diagnose();

        Assert.Empty(diagnosis.Problems);
        Assert.Equal(
            "the cluster tolerates at least 0 failures; there is no recent status of n3",
            diagnosis.Findings[0].Message
        );
    }

    [Fact]
    public void The_answer_of_a_member_wins_over_what_its_peers_remember()
    {
        Start(3);
        var fresh = Observe(3);
        Change(3, status => status with { LacksVote = true });

        Assert.NotEmpty(Diagnose().Problems);
        Assert.Empty(new Diagnosis([Observe(1), fresh], [], Now).Problems);
    }

    [Fact]
    public void A_later_generation_is_the_reference_whoever_answers_first()
    {
        Start(3);
        var recovered = _statuses[3].Status with
        {
            ClusterId = 0xB,
            LeaderId = 3,
            Generation = new(StoreId: 0, Number: 1, ClusterId: 0xB),
        };

        var diagnosis = new Diagnosis([Observe(1), new Observation(recovered, [_members[3]], [])], [], Now);

        Assert.Contains("b has replaced the cluster of n1", diagnosis.Findings[0].Advice, Ordinal);
        Assert.Equal(["n3"], diagnosis.Members.Select(member => member.Name));
    }

    [Fact]
    public void Former_members_are_listed_until_they_are_fenced()
    {
        Start(1);
        FormerMember[] former = [new("a", "http://a:1"), new("b", "http://b:1")];
        Change(1, status =>
            MemberStatus.TryDecode((status with { State = State with { FormerMembers = former } }).Encode())!
        );

        var problem = Assert.Single(Problems("fencing"));

        Assert.Equal("2 former members may still serve old data: a (http://a:1), b (http://b:1)", problem.Message);
        Assert.Equal("paxosctl member forget a b", problem.Command);
    }

    [Fact]
    public void Voters_that_wait_for_the_standby_are_told_the_override_and_not_a_recovery()
    {
        Start(3);
        foreach (var id in (ulong[])[1, 2, 3])
        {
            Change(id, status => status with { LeaderId = 0, State = null, AwaitedStandbys = ["r1"] });
        }

        var problem = Assert.Single(Problems("quorum"));

        Assert.Contains("until the standby r1 answers", problem.Message, Ordinal);
        Assert.Equal("paxosctl start-without-standby", problem.Command);
    }

    [Fact]
    public void A_member_that_trusts_one_more_CA_is_named()
    {
        Start(3);
        foreach (var id in (ulong[])[1, 2, 3])
        {
            Change(id, status => status with { ClientTls = new("1", "new", id == 3 ? ["new", "old"] : ["new"]) });
        }

        Assert.Equal("only the client port of n3 trusts the CA old", Assert.Single(Problems("certificates")).Message);
    }

    [Fact]
    public void A_member_that_alone_requires_no_certificate_is_named()
    {
        Start(3);
        foreach (var id in (ulong[])[1, 2, 3])
        {
            _members[id] = _members[id] with { ClientUrls = [$"https://n{id}:2379"] };
        }

        Assert.Empty(Problems("access"));
        Change(1, status => status with { ClientTls = new("1", "ca", ["ca"]) });
        Change(2, status => status with { ClientTls = new("2", "ca", []) });

        Assert.Equal("clients need a certificate at n1, but not at n2, n3", Assert.Single(Problems("access")).Message);
    }

    [Theory]
    [InlineData("backup-recipients", "age1hidden,age1b", "age1b,age1hidden")]
    [InlineData("backup-bucket", "s3://hidden/a", "s3://hidden/a/?endpoint=https://near")]
    public void A_member_that_backs_up_otherwise_is_named_without_the_value(string option, string first, string second)
    {
        Start(4);
        foreach (var (id, text) in ((ulong, string)[])[(1, first), (2, second)])
        {
            var values = new OptionValues();
            values.Read(option, text);
            Change(id, status => status with { Options = values.DescribePublic() });
        }

        Change(4, status => status with { Backups = null });

        Assert.Matches(
            $"^the members differ in --{option}: the digest [0-9a-f]{{8}} on n1, n2; the default on n3$",
            Assert.Single(Problems("options")).Message
        );
    }

    [Fact]
    public void Two_clusters_are_found_by_their_answers_and_by_a_peer()
    {
        Start(3);
        var other = new Observation(_statuses[3].Status with { ClusterId = 0xB, LeaderId = 3 }, [_members[3]], []);
        const string Message = "2 different clusters answer: a with n1; b with n3";
        Assert.Equal(Message, new Diagnosis([Observe(1), other], [], Now).Findings[0].Message);

        Stop(3, new Stranger(0xB, "n3", WaitReason: null));
        Assert.Equal(Message, Diagnose().Findings[0].Message);
    }

    [Fact]
    public void Different_leaders_versions_and_options_are_problems()
    {
        Start(3);
        var options = new Dictionary<string, string>
        {
            ["max-request-bytes"] = "1000",
            ["consul-datacenter"] = "unused",
            ["snapshot-count"] = "5",
        };
        Change(3, status => status with { LeaderId = 3, Version = "2", Options = options });

        Assert.Equal(
            [
                "the members name different leaders: n1 for n1, n2; n3 for n3",
                "the members run different versions: 1 on n1, n2; 2 on n3",
                "the members differ in --max-request-bytes: the default on n1, n2; 1000 on n3",
            ],
            Diagnose().Problems.Select(problem => problem.Message)
        );
    }

    [Theory]
    [InlineData(null, null, false)]
    [InlineData(PortFault.Refused, PortFault.Silent, false)]
    [InlineData(PortFault.Refused, PortFault.Refused, true)]
    public void A_recovery_is_advised_only_if_no_majority_can_run(PortFault? second, PortFault? third, bool isAdvised)
    {
        Start(3);
        Stop(2);
        Stop(3);
        PortFailure[] ports = second is null ? [] : [new(2, second.Value, ""), new(3, third!.Value, "")];

        var advice = new Diagnosis([Observe(1)], ports, Now).Findings[0].Advice!;

        Assert.Equal(isAdvised, advice.Contains("offline recover", Ordinal));
        Assert.Equal(isAdvised, advice.Contains("n1 has the most data", Ordinal));
    }

    [Fact]
    public void An_initial_member_that_waits_names_the_missing_host_and_gets_no_advice_to_recover()
    {
        Start(3);
        var waiting = new MemberStatus
        {
            Id = 1,
            Name = "n1",
            Version = "1",
            WaitReason = "no answer yet from n3",
        };

        var problems = new Diagnosis([new(waiting, [.. _members.Values], [])], [], Now).Problems.ToList();

        Assert.Contains(problems, problem => problem.Message == "member n1 has not started: no answer yet from n3");
        Assert.DoesNotContain(problems, problem => problem.Advice!.Contains("recover", Ordinal));
        Assert.DoesNotContain(problems, problem => problem.Message.Contains("no quorum", Ordinal));
    }

    [Fact]
    public void A_copy_of_a_member_is_found_and_a_second_address_is_none()
    {
        Start(3);
        var copy = Observe(2) with { Own = _statuses[2].Status with { Incarnation = 7 } };

        Assert.Empty(new Diagnosis([Observe(2), Observe(2)], [], Now).Problems);
        Assert.Equal(
            "2 processes answer as member n2",
            Assert.Single(new Diagnosis([Observe(2), copy], [], Now).Problems).Message
        );
    }

    [Theory]
    [InlineData(3, 0, false)]
    [InlineData(2, 1, true)]
    [InlineData(3, 1, true)]
    [InlineData(3, 2, false)]
    [InlineData(4, 2, true)]
    [InlineData(5, 3, false)]
    [InlineData(7, 3, true)]
    public void Initial_members_that_are_no_majority_are_a_problem(int voters, int initialMembers, bool isProblem)
    {
        Start(voters + 1);
        var replica = (ulong)voters + 1;
        _members[replica] = _members[replica] with { PeerUrls = ["replica"], IsNonVoting = true, IsReplica = true };
        Change(1, status =>
            status with
            {
                InitialMemberUrls = [.. Enumerable.Range(1, initialMembers).Select(id => $"url{id}")],
            }
        );

        var problems = Problems("bootstrap");

        Assert.Equal(isProblem ? [1UL] : [], problems.SelectMany(problem => problem.MemberIds));
        Assert.All(problems, problem => Assert.DoesNotMatch("url1|replica", problem.Advice));
    }

    [Fact]
    public void A_member_without_a_vote_neither_raises_nor_lowers_the_tolerance()
    {
        Start(5);
        _members[4] = _members[4] with { IsNonVoting = true, IsReplica = true };
        _members[5] = _members[5] with { IsNonVoting = true };
        Stop(4);

        Assert.Equal((3, 1), (Diagnose().Voters, Diagnose().Tolerance));
        Assert.Equal(
            ["member n4 does not answer on its peer port", "member n5 waits for its promotion"],
            Problems("quorum").Select(problem => problem.Message)
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Advice_that_needs_a_quorum_is_given_only_with_one(bool hasQuorum)
    {
        Start(3);
        _members[4] = new MemberInfo(4, "", [], [], IsNonVoting: true);
        Change(1, status => status with { State = State with { Alarms = [new(3, AlarmKind.Corrupt)] } });
        Stop(3);
        Stop(hasQuorum ? 3UL : 2);

        var advice = string.Join('\n', Diagnose().Findings.Select(found => $"{found.Advice} {found.Command}"));

        Assert.All(["replaces itself", "member remove 4", "alarm disarm"], step =>
            Assert.Equal(hasQuorum, advice.Contains(step, Ordinal))
        );
    }

    [Theory]
    [InlineData(31, 0)]
    [InlineData(1, 1)]
    public void A_certificate_of_a_member_that_expires_soon_is_a_problem(int days, int problems)
    {
        Start(1);
        Change(1, status => status with { Certificates = [new(CertificateKind.PeerCa, Now.AddDays(days))] });

        Assert.Equal(problems, Problems("certificates").Length);
    }

    [Fact]
    public void A_client_is_named_until_any_member_has_seen_its_new_certificate()
    {
        Start(3);
        ShowCaller(2, days: 5);
        var both = new Diagnosis([Observe(1), Observe(2).WithoutNames()], [], Now);
        Assert.StartsWith("the certificate of a client (CN=patroni) ex", Assert.Single(both.Problems).Message, Ordinal);
        Assert.StartsWith("the certificate of a client ex", Assert.Single(DiagnoseWithoutNames()).Message, Ordinal);

        ShowCaller(3, days: 365);
        Assert.Empty(Diagnose().Problems);
        Assert.Empty(DiagnoseWithoutNames());

        IEnumerable<Finding> DiagnoseWithoutNames() => new Diagnosis([Observe(1).WithoutNames()], [], Now).Problems;

        void ShowCaller(ulong id, int days) =>
            Change(id, s => s with { Certificates = [new(CertificateKind.Caller, Now.AddDays(days), "CN=patroni")] });
    }

    [Theory]
    [InlineData(90, false, Verdict.Ok)]
    [InlineData(121, false, Verdict.Problem)]
    [InlineData(null, false, Verdict.Unknown)]
    [InlineData(null, true, Verdict.Problem)]
    public void A_missing_or_old_backup_is_a_problem(int? minutes, bool hasFailed, Verdict verdict)
    {
        Start(1);
        Change(1, s =>
            s with
            {
                Backups = new(TimeSpan.FromHours(1), minutes * TimeSpan.FromMinutes(1), hasFailed ? "no space" : null),
            }
        );

        Assert.Equal(verdict, Assert.Single(Diagnose().Findings, found => found.Check == "backup").Verdict);
    }

    [Theory]
    [InlineData("snapshot", "member n2 can't write snapshots: access denied")]
    [InlineData("damage", "member n2 can't repair 2 of its values: it fails its checksum")]
    [InlineData("repairs", "member n2 has repaired 20 of its values")]
    [InlineData("short", "the disk of n2 has only")]
    [InlineData("history", "the history of n2 is shorter than configured: it is full")]
    [InlineData("refusal", "the store refuses new data")]
    public void Failed_snapshots_and_short_or_failing_disks_are_problems(string fault, string message)
    {
        Start(2);
        var storage = new StorageStatus
        {
            FreeBytes = 1 << 20,
            SnapshotError = fault == "snapshot" ? "access denied" : null,
            MissingBytes = fault == "short" ? 1 << 20 : 0,
            RefusesData = fault == "refusal",
            ShortHistory = fault is "history" or "short" ? "it is full" : null,
            DamagedValues = fault == "damage" ? 2 : 0,
            ValueDamage = "it fails its checksum",
            RepairedValues = fault == "repairs" ? 20 : 19,
        };
        Change(2, status => status with { Storage = storage });

        Assert.StartsWith(message, Assert.Single(Problems("space")).Message, Ordinal);
    }

    [Fact]
    public void A_late_status_is_not_lag_but_a_stalled_member_is()
    {
        Start(3);
        var slots = new Lookback<long>(TimeSpan.FromSeconds(4), 0);
        var settled = Enumerable.Range(0, 11).Max(s => slots.Advance(TimeSpan.FromSeconds(s), s * 5_000L).Value);
        Change(1, status => status with { AppliedSlot = 50_000, SettledSlot = settled });
        Change(2, status => status with { AppliedSlot = 40_000 });
        Change(3, status => status with { AppliedSlot = 10_000 });

        Assert.Equal([0, 0, 20_000], Diagnose().Members.Select(member => member.Lag));
    }

    [Fact]
    public void Percentiles_cover_the_last_ten_seconds()
    {
        var histogram = new LatencyHistogram();
        Array.ForEach([.. Enumerable.Range(1, 1_000)], ms => histogram.Record(TimeSpan.FromMilliseconds(ms)));

        var (p50, p99) = histogram.Read(TimeSpan.FromSeconds(1))!.Value;

        Assert.InRange(p50.TotalMilliseconds, 450, 550);
        Assert.InRange(p99.TotalMilliseconds, 890, 1_090);
        Assert.Null(histogram.Read(TimeSpan.FromSeconds(11)));
    }

    [Theory]
    [InlineData("""{"Name":"a","Version":"9","FromANewerVersion":1}""", true)]
    [InlineData("{}", false)]
    [InlineData("[", false)]
    public void A_status_may_lack_or_add_properties(string json, bool isRead) =>
        Assert.Equal(isRead, MemberStatus.TryDecode(System.Text.Encoding.UTF8.GetBytes(json)) is { Links: [] });

    [Fact]
    public void The_tolerance_of_a_large_cluster_is_exact_with_all_links_and_a_bound_without()
    {
        int[] voters = [.. Enumerable.Range(0, 15)];

        Assert.Equal(7, FaultTolerance.Compute(voters, quorum: 8, (_, _) => true));
        Assert.Equal(0, FaultTolerance.Compute(voters, quorum: 8, (x, y) => x == 0 || y == 0));
    }

    /// <summary>Creates healthy voters that reach each other, and of which the first leads.</summary>
    private void Start(int count)
    {
        ulong[] ids = [.. Enumerable.Range(1, count).Select(id => (ulong)id)];
        foreach (var id in ids)
        {
            _members[id] = new MemberInfo(id, $"n{id}", [$"url{id}"], [], IsNonVoting: false);
            var status = new MemberStatus
            {
                ClusterId = 0xA,
                Id = id,
                Name = $"n{id}",
                Version = "1",
                LeaderId = 1,
                Links = [.. ids.Where(peer => peer != id).Select(peer => new PeerLink(peer, LinkState.Up))],
                Storage = new StorageStatus { FreeBytes = 1L << 40, Flushes = default(FlushStatus) },
                Backups = new BackupStatus(TimeSpan.FromHours(1), TimeSpan.Zero),
                State = State,
                Apis = new ServingStatus([ClientApi.Etcd], [], []),
            };
            _statuses[id] = new AgedStatus(status, TimeSpan.FromSeconds(1));
        }
    }

    private void Change(ulong id, Func<MemberStatus, MemberStatus> change) =>
        _statuses[id] = _statuses[id] with { Status = change(_statuses[id].Status) };

    private void Cut(ulong first, ulong second)
    {
        SetDown(first, new PeerLink(second, LinkState.Down));
        SetDown(second, new PeerLink(first, LinkState.Down));
    }

    private void Stop(ulong id, Stranger? stranger = null)
    {
        _statuses[id] = _statuses[id] with { Age = TimeSpan.FromMinutes(1) };
        _statuses.Keys.ToList().ForEach(peer => SetDown(peer, new PeerLink(id, LinkState.Down, Stranger: stranger)));
    }

    private void SetDown(ulong id, PeerLink down) =>
        Change(id, status =>
            status with
            {
                Links = [.. status.Links.Select(link => link.Peer == down.Peer ? down : link)],
            }
        );

    /// <summary>Passes the observation through its encoding, as <c>paxosctl</c> gets it.</summary>
    private Observation Observe(ulong id)
    {
        var peers = _statuses.Values.Where(peer => peer.Status.Id != id);
        return Observation.TryDecode(new Observation(_statuses[id].Status, [.. _members.Values], [.. peers]).Encode())!;
    }

    private Diagnosis Diagnose() => new([Observe(1)], [], Now);

    private Finding[] Problems(string check) => [.. Diagnose().Problems.Where(found => found.Check == check)];
}
