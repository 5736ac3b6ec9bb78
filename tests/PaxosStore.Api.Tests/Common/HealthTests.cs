using Grpc.Core;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Testing;
using Paxosstorepb;

namespace PaxosStore.Api.Tests.Common;

/// <summary>What a member's API tells about its health. <see cref="DiagnosisTests"/> has the checks.</summary>
public sealed class HealthTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task The_metrics_show_the_status_and_count_the_problems()
    {
        var silent = new MemberInfo(2, "n2", [], [], IsNonVoting: true) { IsUnreachable = true };
        _api.Store.Members = [.. _api.Store.Members, silent];
        _api.Store.Certificates = [new(CertificateKind.PeerCa, DateTimeOffset.FromUnixTimeSeconds(77))];

        using var http = new HttpClient();
        var metrics = (await http.GetStringAsync($"{_api.Endpoint}/metrics")).Split('\n');

        Assert.Contains("paxosstore_problems{check=\"quorum\"} 1", metrics);
        Assert.Contains("paxosstore_problems{check=\"certificates\"} 1", metrics);
        Assert.Contains("paxosstore_peer_ca_expiry_timestamp_seconds 77", metrics);
    }

    [Fact]
    public async Task A_member_that_can_serve_nothing_else_reports_its_health()
    {
        _api.Store.IsReading = true;
        _api.Store.LacksVote = true;
        _api.Store.Stall = new TaskCompletionSource();

        var diagnosis = await AskAsync();

        Assert.Contains(diagnosis.Problems, problem => problem.Message == "member one cannot vote yet");
        Assert.DoesNotContain(diagnosis.Findings, found => found is { Check: "alarms", Verdict: Verdict.Ok });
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

        var problem = Assert.Single((await AskAsync(withNames: true)).Problems, found => found.Check == "space");
        Assert.Matches(@"parts are app/cache/ \(8\S+ KiB\), /service/leader \(", problem.Advice);
        Assert.Null(problem.Command);

        await _api.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await _api.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await _api.Client.Auth.AuthEnableAsync(new());
        _api.Store.AskAbout(["root"]);
        await Assert.ThrowsAsync<RpcException>(() => AskAsync(withNames: true));
        var report = await _api.Client.Report.HealthAsync(new HealthRequest());
        Assert.DoesNotMatch("app/|root", report.Observation.ToStringUtf8());
    }

    private async Task<Diagnosis> AskAsync(bool withNames = false)
    {
        var report = await _api.Client.Report.HealthAsync(new HealthRequest { WithNames = withNames });
        return new Diagnosis([Observation.TryDecode(report.Observation.Span)!], [], TimeProvider.System.GetUtcNow());
    }
}
