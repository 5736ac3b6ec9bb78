using Grpc.Core;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Platform;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Paxosstorepb;

namespace PaxosStore.Api.Tests.Common;

/// <summary>What a member's API tells about its health. <see cref="DiagnosisTests"/> has the checks.</summary>
public sealed class HealthTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task The_first_status_with_a_state_shows_an_unknown_default_token()
    {
        await using var api = await ApiHost.StartAsync(common: options => options.DefaultToken = "unknown");
        KvCommand[] commands =
        [
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(true),
            new ApiSwitchCommand(ClientApi.Consul, Close: true),
        ];
        foreach (var command in commands)
        {
            await api.Store.ExecuteAsync(command with { Caller = Caller.Member }, default);
        }

        api.Store.IsReading = true;
        Assert.False(api.Store.Observe().Own.Apis!.LacksDefaultToken);
        api.Store.IsReading = false;

        Assert.True(api.Store.Observe().Own.Apis!.LacksDefaultToken);
    }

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

    /// <summary>The allocation meter fails this test if the page allocates a name for each descriptor.</summary>
    [SkippableFact]
    public async Task The_metrics_count_thousands_of_descriptors_within_the_memory_of_a_request()
    {
        const int Files = 12_000;
        Skip.IfNot(OperatingSystem.IsLinux(), "the metric exists only on Linux");
        Skip.IfNot(OpenFiles.GetLimit() > Files + 4_000, "the limit of open files is too low");
        using var http = new HttpClient();
        await http.GetStringAsync($"{_api.Endpoint}/metrics");
        var handles = Enumerable.Range(0, Files).Select(_ => File.OpenHandle("/dev/null")).ToList();
        try
        {
            var metrics = await http.GetStringAsync($"{_api.Endpoint}/metrics");

            Assert.Matches(@"\nprocess_open_fds \d{5}\n", metrics);
        }
        finally
        {
            handles.ForEach(handle => handle.Dispose());
        }
    }

    /// <summary>The allocation meter fails this test if the page reads the status of each thread.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task The_metrics_of_a_process_with_many_threads_stay_within_the_memory_of_a_request()
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "the metric exists only on Linux");
        using var http = new HttpClient();
        await http.GetStringAsync($"{_api.Endpoint}/metrics");
        var scraped = new TaskCompletionSource();
        var threads = Enumerable.Range(0, 2_000).Select(_ => new Thread(() => scraped.Task.Wait())).ToList();
        threads.ForEach(thread => thread.Start());
        try
        {
            var metrics = await http.GetStringAsync($"{_api.Endpoint}/metrics");

            Assert.Matches(@"\nprocess_virtual_memory_bytes \d{10,}\n", metrics);
        }
        finally
        {
            scraped.SetResult();
            threads.ForEach(thread => thread.Join());
        }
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

    /// <summary>A real member throws if its state is read before it has one.</summary>
    [Fact]
    public async Task A_member_without_state_counts_requests_but_names_no_clients()
    {
        await _api.Client.PutAsync("/early", "v");
        _api.Store.IsReading = true;

        await Poll.UntilAsync("the request is counted", () => _api.Store.Observe().Own.Apis!.RequestsPerSecond > 0);

        Assert.Empty(_api.Store.Observe().Own.Apis!.Clients!);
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

    [Theory]
    [InlineData(900, 1, "takes 1.1 KiB of its quota of 1.2 KiB")]
    [InlineData(0, 3, "takes 174 B of its memory quota of 200 B")]
    public async Task A_prefix_near_its_quota_is_a_problem_that_names_it_only_to_root(int bytes, int keys, string text)
    {
        await _api.Client.Quotas.SetAsync(
            new()
            {
                Prefix = "app/",
                Application = "shop",
                LimitBytes = 1_200,
                MemoryLimitBytes = 200,
            }
        );
        for (var i = 0; i < keys; i++)
        {
            Assert.DoesNotContain((await AskAsync()).Problems, found => found.Check == "space");
            await _api.Client.PutAsync($"app/{i}", new string('x', bytes));
        }

        Assert.Equal($"the prefix app/ of the application shop {text}", await GetSpaceProblemAsync(withNames: true));
        Assert.Equal($"a prefix {text}", await GetSpaceProblemAsync(withNames: false));
    }

    [Fact]
    public async Task A_full_rest_and_quotas_that_no_longer_fit_are_problems_with_a_way_out()
    {
        _api.Store.QuotaBytes = 8 << 20;
        await _api.Client.Quotas.SetAsync(
            new()
            {
                Prefix = "app/",
                LimitBytes = 6 << 20,
                MemoryLimitBytes = 1 << 20,
            }
        );
        await _api.Client.PutAsync("1", new string('x', 800_000));
        await _api.Client.PutAsync("2", new string('x', 800_000));
        await Assert.ThrowsAsync<RpcException>(() => _api.Client.PutAsync("3", new string('x', 800_000)));

        Assert.Equal(
            "the data without a quota takes 1.5 MiB of the 1.9 MiB that the quotas leave",
            await GetSpaceProblemAsync(withNames: false)
        );
        var alarm = Assert.Single((await AskAsync()).Problems, found => found.Check == "alarms");
        Assert.EndsWith("outside the quotas", alarm.Message, StringComparison.Ordinal);

        _api.Store.QuotaBytes = 4 << 20;
        var misfit = Assert.Single((await AskAsync()).Problems, found => found.Check == "space");
        Assert.StartsWith(
            "Lower the quotas by 3.7 MiB with 'paxosctl quota set'",
            misfit.Advice,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_client_that_leaks_leases_is_a_problem_before_it_is_refused()
    {
        _api.Store.QuotaBytes = 1 << 20;
        for (var i = 0; i < 420; i++)
        {
            await _api.Client.Lease.LeaseGrantAsync(new() { TTL = 600 });
        }

        Assert.Equal(
            "one client holds 420 leases, and gets no more than 512",
            await GetSpaceProblemAsync(withNames: true)
        );
    }

    private async Task<string> GetSpaceProblemAsync(bool withNames) =>
        Assert.Single((await AskAsync(withNames)).Problems, found => found.Check == "space").Message;

    private async Task<Diagnosis> AskAsync(bool withNames = false)
    {
        var report = await _api.Client.Report.HealthAsync(new HealthRequest { WithNames = withNames });
        return new Diagnosis([Observation.TryDecode(report.Observation.Span)!], [], TimeProvider.System.GetUtcNow());
    }
}
