using System.Text.RegularExpressions;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Playwright;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests.Browser;

[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class ClusterPageTests(Chromium chromium)
{
    [SkippableFact]
    public async Task A_killed_member_turns_red()
    {
        var backups = Directory.CreateTempSubdirectory("paxosstore-backups-");
        await chromium.RunAsync(3, [$"--backup-dir={backups.FullName}", "--backup-interval=1h"], KillMembersAsync);
        backups.Delete(recursive: true);
    }

    private static async Task KillMembersAsync(AllApisCluster cluster, IBrowserContext profile)
    {
        var page = await profile.OpenAsync(cluster, "");
        await page.SetViewportSizeAsync(1280, 1390);
        var verdict = page.Locator(".verdict");
        var third = page.Having(".members tr", "n3").Locator(".state");
        await Expect(verdict).ToContainTextAsync("The cluster works, but its setup is unsafe");
        await Expect(verdict).ToContainTextAsync("1 member may fail");
        await Expect(page.Locator(".problem")).ToContainTextAsync(["Authentication is disabled"]);
        await Expect(page.Locator("#loading")).ToHaveCountAsync(0);
        await Expect(third).ToHaveCSSAsync("color", "rgb(21, 128, 61)");
        await Expect(page.Having(".tiles .card", "Last backup")).ToContainTextAsync("every 1 h");
        await Expect(page.Locator(".timeline")).ToContainTextAsync("became the leader");
        await Expect(page.Locator(".timeline")).ToContainTextAsync("n1 took a backup");

        // The README's picture shows this secured cluster.
        await cluster.EnableAuthAsync();
        var root = await cluster.RootTokenAsync();
        await page.ReloadAsync();
        await page.SignInAsync("root", "secret");
        using (var stop = new CancellationTokenSource())
        {
            var traffic = SendRequestsAsync(cluster, root, stop.Token);
            await Expect(page.Locator(".chart").First.Locator(".legend b"))
                .ToHaveTextAsync([Positive, Positive, Positive]);
            await Expect(page.Having(".clients tr", "consul/load/")).ToContainTextAsync("consul");
            await Expect(page.Having(".clients tr", "app/")).ToContainTextAsync("root · 127.0.0.1 · http");
            await Expect(page.Having(".clients tr", "root · 127.0.0.1 · etcd")).ToContainTextAsync("load/");
            await Expect(page.Locator(".members .requests")).ToHaveTextAsync([Percentiles, Percentiles, Percentiles]);
            await Expect(page.Locator(".members .flushes")).ToHaveTextAsync([Percentiles, Percentiles, Percentiles]);
            await Expect(page.Having(".links .success", " ms")).ToHaveCountAsync(6);
            await Expect(page.Having(".members tr", "n3")).ToContainTextAsync(new Regex(@"\d+%\s+[\d.]+ MiB"));

            // A screenshot needs charts that are full.
            await Task.Delay(TimeSpan.FromMinutes(Pages.ScreenshotDirectory is null ? 0 : 1.7));
            await Expect(verdict).ToContainTextAsync("The cluster is healthy");
            await Expect(page.Locator(".problem")).ToHaveCountAsync(0);
            await Expect(page.Locator(".timeline")).Not.ToContainTextAsync(new Regex("[0-9a-f]{12}"));
            await page.CaptureAsync("dashboard");
            await stop.CancelAsync();
            await traffic;
        }

        // A member forgets its sign-ins when it restarts, and without a quorum nobody can sign in again.
        await cluster.Grpc.Auth.AuthDisableAsync(new AuthDisableRequest(), root);
        await page.ReloadAsync();

        cluster.Cluster.Members[2].Kill();
        await Expect(third).ToHaveTextAsync("Unreachable");
        await Expect(third).ToHaveCSSAsync("color", "rgb(220, 38, 38)");
        await Expect(verdict).ToContainTextAsync("The cluster needs attention");
        await Expect(verdict).ToContainTextAsync("No further member may fail");

        // The member has recorded all this by itself, so a new page shows it at once.
        await page.ReloadAsync();
        await Expect(page.Locator(".timeline")).ToContainTextAsync("n3 became unreachable");
        await Expect(page.Locator(".chart").First.Locator(".line").Last).ToHaveAttributeAsync("d", Positive);
        await Expect(page.Having(".links .error", "No answer")).ToHaveCountAsync(4);
        await page.CaptureAsync("dashboard-failure");

        cluster.Cluster.Members[1].Kill();
        await Expect(verdict).ToContainTextAsync("The cluster is unavailable");
        await page.ReloadAsync();
        await Expect(verdict).ToContainTextAsync("It needs 2 of its 3 voting members");
        await page.CaptureAsync("dashboard-no-quorum");

        cluster.Process.Kill();
        await Expect(page.Locator("#offline")).ToBeVisibleAsync();
        await Expect(verdict).ToBeHiddenAsync();
        await Expect(page.Link("n2")).ToHaveAttributeAsync("href", $"{cluster.Cluster.Members[1].ClientUrl}/ui/");
        cluster.Process.Start();
        await Expect(page.Locator(".message")).ToContainTextAsync("Member n3 does not answer on its peer port");
        await page.CaptureAsync("dashboard-not-ready");

        cluster.Cluster.Members[1].Start();
        cluster.Cluster.Members[2].Start();
        await Expect(verdict).ToContainTextAsync("The cluster works, but its setup is unsafe");

        await cluster.Grpc.Maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace }
        );
        await Expect(verdict).ToContainTextAsync("The cluster refuses writes");
        await Expect(page.Having(".problem", "NOSPACE")).ToContainTextAsync("paxosctl alarm disarm");
        await Expect(page.Locator(".timeline")).ToContainTextAsync("The alarm NOSPACE was raised");
        await page.CaptureAsync("dashboard-alarm");
    }

    private static Regex Percentiles => new(@"[\d.]+ / [\d.]+");

    private static Regex Positive => new("[1-9]");

    private static async Task SendRequestsAsync(AllApisCluster cluster, Metadata root, CancellationToken stop)
    {
        cluster.Consul.DefaultRequestHeaders.Add("X-Consul-Token", root[0].Value);
        cluster.Etcd.DefaultRequestHeaders.Add("Authorization", $"Bearer {root[0].Value}");
        using var zooKeeper = await ZkClient.ConnectAsync(cluster.ZooKeeperPort);
        await zooKeeper.DoAsync(ZkRequest.Auth("root:secret"), ZkRequest.Create("/load"));
        var random = new Random(1);
        var writes = 8.0;
        for (var round = 0; !stop.IsCancellationRequested; round++)
        {
            writes = Math.Clamp(writes + ((random.NextDouble() - 0.5) / 2), 5, 10);
            await Task.WhenAll([
                .. Enumerable
                    .Range(0, (int)writes)
                    .Select(i =>
                        cluster
                            .Cluster.Clients[1 + (i / 4 % 2)]
                            .Kv.PutAsync(
                                new() { Key = StoreSetup.Bytes($"load/{i}") },
                                root,
                                cancellationToken: default
                            )
                            .ResponseAsync
                    ),
                .. Enumerable.Range(0, random.Next(1, 6)).Select(i => cluster.PutAsync($"kv/load/{i}", $"{round}")),
                cluster.Etcd.PutAsync("kv/app/color", new StringContent($"{round}"), CancellationToken.None),
                zooKeeper.DoAsync(ZkRequest.SetData("/load", $"{round}")),
                Task.Delay(100, CancellationToken.None),
            ]);
        }
    }
}
