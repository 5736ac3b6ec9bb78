using System.Diagnostics.Metrics;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Common;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing;
using Paxosstorepb;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The one diagnosis that <c>status</c>, <c>doctor</c>, the dashboard and the metrics show.</summary>
public sealed class HealthTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Theory]
    [InlineData("vote", "member n4 cannot vote yet")]
    [InlineData("disk", "the disk of n4 is full")]
    [InlineData("database", "the database of n4 is down")]
    [InlineData("leader", "member n4 has no leader")]
    [InlineData("state", "member n4 has not caught up since its start")]
    public async Task A_peer_that_does_not_work_is_named_and_lowers_the_tolerance(string fault, string message)
    {
        var faulty = Peer(4, self =>
        {
            self.LacksVote = fault == "vote";
            self.IsDatabaseDown = fault == "database";
            self.HasLeader = fault != "leader";
            self.HasState = fault != "state";
        });
        SetPeers(Peer(2), Peer(3), faulty with { IsDiskFull = fault == "disk" }, Peer(5) with { IsUnreachable = true });

        var report = await AskAsync();

        Assert.Equal((true, 3, 0), (report.HasQuorum, report.WorkingVoters, report.Tolerance));
        Assert.Equal($"{message}; the cluster tolerates no further failure", Problems(report, "quorum")[0].Message);
        using var http = new HttpClient();
        var metrics = await http.GetStringAsync($"{_api.Endpoint}/metrics");
        Assert.Contains("paxosstore_problems{check=\"quorum\"} 2", metrics, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(3, 0, false)]
    [InlineData(2, 1, true)]
    [InlineData(3, 1, true)]
    [InlineData(3, 2, false)]
    [InlineData(4, 2, true)]
    [InlineData(5, 3, false)]
    [InlineData(7, 3, true)]
    public async Task Founders_that_are_no_majority_are_a_problem(int voters, int founders, bool isProblem)
    {
        var peers = Enumerable
            .Range(2, voters - 1)
            .Select(id => Peer((ulong)id, id == 2 ? Found : null) with { PeerUrls = [$"url{id}"] });
        SetPeers([.. peers, Peer(9) with { PeerUrls = ["replica"], IsNonVoting = true, IsReplica = true }]);

        var problems = Problems(await AskAsync(), "founding");

        Assert.Equal(isProblem ? [2UL] : [], problems.Select(problem => problem.MemberId));
        Assert.All(problems, problem => Assert.DoesNotMatch("url2|replica", problem.Advice));

        void Found(SelfReport self) => self.FounderUrls.Add(Enumerable.Range(2, founders).Select(id => $"url{id}"));
    }

    [Fact]
    public async Task A_member_without_a_vote_neither_raises_nor_lowers_the_tolerance()
    {
        var replica = Peer(4) with { IsNonVoting = true, IsReplica = true, IsUnreachable = true };
        SetPeers(Peer(2), Peer(3), replica, Peer(5) with { IsNonVoting = true }, Peer(6) with { IsNonVoting = true });

        var report = await AskAsync();

        Assert.Equal((3, 1), (report.Voters, report.Tolerance));
        Assert.Equal(
            [
                "member n4 does not answer on its peer port",
                "member n5 waits for its promotion",
                "member n6 waits for its promotion",
            ],
            Problems(report, "quorum").Select(problem => problem.Message)
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Advice_that_needs_a_quorum_is_given_only_with_one(bool hasQuorum)
    {
        var pending = new MemberInfo(4, "", [], [], IsNonVoting: true);
        SetPeers(
            Peer(2) with
            {
                IsUnreachable = !hasQuorum,
            },
            Peer(3) with
            {
                IsUnreachable = true,
                AppliedSlot = 99,
            },
            pending
        );
        await _api.Store.ExecuteAsync(new AlarmCommand(Raise: true, MemberId: 3, AlarmKind.Corrupt), default);

        var advice = string.Join('\n', (await AskAsync()).Findings.Select(found => $"{found.Advice} {found.Command}"));

        Assert.All(["replaces itself", "member remove 4", "alarm disarm"], step =>
            Assert.Equal(hasQuorum, advice.Contains(step, StringComparison.Ordinal))
        );
        Assert.Equal(!hasQuorum, advice.Contains("one has the most data", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_member_that_can_serve_nothing_else_reports_its_health()
    {
        _api.Store.IsReading = true;
        _api.Store.LacksVote = true;
        _api.Store.Stall = new TaskCompletionSource();

        var report = await AskAsync();

        Assert.Contains(Problems(report, "quorum"), problem => problem.Message == "member one cannot vote yet");
        Assert.DoesNotContain(report.Findings, found =>
            found is { Check: "alarms", Verdict: Finding.Types.Verdict.Ok }
        );
    }

    [Fact]
    public async Task A_store_full_of_live_data_names_its_largest_prefixes_but_only_to_root()
    {
        _api.Store.QuotaBytes = 1 << 20;
        await _api.Client.PutAsync("/service/leader", new string('x', 10_000));
        for (var i = 0; i < 9; i++)
        {
            await _api.Client.PutAsync($"app/cache/{i}", new string('x', 100_000));
        }

        var problem = Assert.Single(Problems(await AskAsync(withNames: true), "space"));
        Assert.Matches(@"parts are app/cache/ \(8\S+ KiB\), /service/leader \(", problem.Advice);
        Assert.Empty(problem.Command);

        await _api.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await _api.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await _api.Client.Auth.AuthEnableAsync(new());
        await Assert.ThrowsAsync<RpcException>(() => AskAsync(withNames: true));
        Assert.DoesNotContain("app/", $"{await AskAsync()}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(31, 0)]
    [InlineData(1, 1)]
    public async Task A_certificate_of_a_member_that_expires_soon_is_a_problem(int days, int problems)
    {
        var meter = _api.Services.GetRequiredService<IMeterFactory>().Create("test");
        meter.CreateObservableGauge("paxosstore_peer_ca_expiry_timestamp_seconds", () => InDays(days));

        Assert.Equal(problems, Problems(await AskAsync(), "certificates").Length);
    }

    [Fact]
    public async Task A_client_is_named_until_any_member_has_seen_its_new_certificate()
    {
        SetPeers(WithCaller(2, days: 5), Peer(3));
        var problem = Assert.Single(Problems(await AskAsync(withNames: true), "certificates"));
        Assert.StartsWith(
            "the certificate of a client (CN=patroni) expires in",
            problem.Message,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("patroni", $"{await AskAsync()}", StringComparison.Ordinal);

        SetPeers(WithCaller(2, days: 5), WithCaller(3, days: 365));
        Assert.Empty(Problems(await AskAsync(), "certificates"));

        static MemberInfo WithCaller(ulong id, int days) => Peer(id, self => self.Certificates.Add(
                    new CertificateExpiry
                    {
                        Use = CertificateExpiry.Types.Use.Caller,
                        Caller = "CN=patroni",
                        UnixSeconds = InDays(days),
                    }
                ));
    }

    [Theory]
    [InlineData(90, 0)]
    [InlineData(121, 1)]
    [InlineData(null, 1)]
    public async Task A_missing_or_old_backup_is_a_problem(int? minutes, int problems)
    {
        SetPeers(Peer(2) with { Backups = new BackupStatus(TimeSpan.FromHours(1), minutes * TimeSpan.FromMinutes(1)) });

        Assert.Equal(problems, Problems(await AskAsync(), "backup").Length);
    }

    [Theory]
    [InlineData("snapshot", "member n2 can't write snapshots: access denied")]
    [InlineData("short", "the disk of n2 has only")]
    [InlineData("refusal", "the store refuses new data")]
    public async Task Failed_snapshots_and_short_disks_are_problems(string fault, string message)
    {
        SetPeers(Peer(2, self =>
            {
                self.FreeBytes = 1 << 20;
                self.SnapshotError = fault == "snapshot" ? "access denied" : "";
                self.MissingDiskBytes = fault == "short" ? 1 << 20 : 0;
                self.RefusesData = fault == "refusal";
            }));

        Assert.StartsWith(
            message,
            Assert.Single(Problems(await AskAsync(), "space")).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_late_report_is_not_lag_but_a_stalled_member_is()
    {
        var estimator = new LagEstimator();
        Dictionary<ulong, long> lags = [];
        for (var second = 0; second <= 10; second++)
        {
            MemberInfo[] members = [At(1, second * 5000), At(2, (second - 2) * 5000), At(3, 10_000)];
            lags = estimator.Estimate(members, TimeSpan.FromSeconds(second));
        }

        Assert.Equal([0, 0, 20_000], lags.Values);

        static MemberInfo At(ulong id, long slot) => Peer(id) with { AppliedSlot = slot };
    }

    private static long InDays(int days) => TimeProvider.System.GetUtcNow().AddDays(days).ToUnixTimeSeconds();

    private static Finding[] Problems(HealthReport report, string check) =>
        [.. report.Findings.Where(found => found.Check == check && found.Verdict == Finding.Types.Verdict.Problem)];

    private static MemberInfo Peer(ulong id, Action<SelfReport>? change = null)
    {
        var self = new SelfReport
        {
            Version = SelfObserver.Version,
            HasState = true,
            HasLeader = true,
        };
        change?.Invoke(self);
        return new MemberInfo(id, $"n{id}", [], [], IsNonVoting: false)
        {
            Load = new LoadReport { Self = self }.ToByteArray(),
        };
    }

    private void SetPeers(params MemberInfo[] peers) => _api.Store.Members = [_api.Store.Members[0], .. peers];

    private async Task<HealthReport> AskAsync(bool withNames = false) =>
        await _api.Client.Report.HealthAsync(new HealthRequest { WithNames = withNames });
}
