using Microsoft.Playwright;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests.Browser;

[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class OtherApisTests(Chromium chromium)
{
    private const string Refused = "dial tcp 10.0.4.12:8080: connect: connection refused";

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public Task Checks_znodes_and_the_locks_of_all_apis_are_shown_live() =>
        chromium.RunAsync(1, ["--zookeeper-max-session-timeout=10m"], async (cluster, profile) =>
        {
            var page = await profile.NewPageAsync();
            await page.GotoAsync(new Uri(cluster.Consul.BaseAddress!, "/").ToString());
            await Expect(page).ToHaveURLAsync($"{cluster.Process.ClientUrl}/ui/");
            await ShowServicesAsync(cluster, page);
            await ShowZnodesAsync(cluster, page);
            await ShowLocksAsync(cluster, page);
        });

    private static async Task ShowServicesAsync(AllApisCluster cluster, IPage page)
    {
        foreach (var service in (string[])["checkout", "inventory", "search", "web"])
        {
            await Task.WhenAll(Enumerable.Range(1, 3).Select(node => cluster.RegisterAsync(service, node)));
        }

        await page.Link("Services").ClickAsync();
        await page.Having(".service", "search").ClickAsync();
        await Expect(page.Locator(".instance > header .state")).ToHaveTextAsync(["Passing", "Passing", "Passing"]);
        await cluster.RegisterAsync("search", 2, "critical", Refused);
        await cluster.RegisterAsync("web", 1, "warning", "HTTP GET /health: 429 Too Many Requests");
        await Expect(page.Locator(".check.error")).ToContainTextAsync(Refused);
        await Expect(page.Locator(".service .label").Nth(1)).ToHaveTextAsync("web");
        await Expect(page.Having(".service", "search")).ToContainTextAsync("2 of 3 passing");
        await page.CaptureAsync("dashboard-services");
    }

    private static async Task ShowZnodesAsync(AllApisCluster cluster, IPage page)
    {
        using var client = await ConnectAsync(cluster);
        using var broker = await ConnectAsync(cluster);
        await client.DoAsync(
            ZkRequest.Create("/brokers"),
            ZkRequest.Create("/brokers/ids"),
            ZkRequest.Create("/config", "retention=7d"),
            ZkRequest.Create("/queue"),
            ZkRequest.Create("/vault", "hidden", acl: [ZkAcl.Digest("ops:secret")])
        );
        foreach (var chunk in Enumerable.Range(0, 100_000).Chunk(2000))
        {
            await client.DoAsync(ZkRequest.Multi([.. chunk.Select(i => ZkRequest.Create($"/queue/job-{i:D6}"))]));
        }

        await broker.DoAsync(
            ZkRequest.Create("/brokers/ids/1", """{"host":"kafka-1","port":9092}""", ZkMode.Ephemeral)
        );
        await page.Link("Znodes").ClickAsync();
        await Expect(page.Having(".tree .row", "/queue")).ToContainTextAsync("100,000");
        await Expect(page.Locator(".largest tr").First).ToContainTextAsync("100,001 znodes");
        await page.CaptureAsync("dashboard-znode-overview");
        await page.Locator(".changes").GetByText("/brokers/ids/1").ClickAsync();
        await Expect(page.Locator(".tree .selected")).ToContainTextAsync("ephemeral");
        await Expect(page.Locator(".facts")).ToContainTextAsync($"session 0x{broker.Session.Id:x}");
        await page.CaptureAsync("dashboard-znodes");
        await broker.DoAsync(ZkRequest.CloseSession());
        await Expect(page.Locator(".entry")).ToContainTextAsync("This znode was deleted");

        await page.SelectAsync("/vault");
        await Expect(page.Locator(".entry")).ToContainTextAsync("lack the permission");
        await page.Button("Add identity").ClickAsync();
        await page.GetByLabel("User").FillAsync("ops");
        await page.GetByLabel("Password").FillAsync("secret");
        await page.CaptureAsync("dashboard-identity");
        await page.ConfirmAsync("Add");
        await Expect(page.Locator(".value")).ToHaveTextAsync("hidden");

        await page.SearchAsync("/queue/job-0735");
        await page.SelectAsync("/queue/job-073512");
        await page.EditAsync("mine");
        await client.DoAsync(ZkRequest.SetData("/queue/job-073512", "theirs"));
        await page.Button("Save").ClickAsync();
        await page.Button("Overwrite with mine").ClickAsync();
        await page.ConfirmAsync("Overwrite");
        await page.Having(".tabs a", "History").ClickAsync();
        await Expect(page.Locator(".diff div")).ToHaveTextAsync(["theirs", "mine"]);
        await page.Button("Restore this version").ClickAsync();
        await page.ConfirmAsync("Restore");
        await Expect(page.Locator(".versions a")).ToHaveCountAsync(4);
        Assert.Equal("theirs", (await client.DoAsync(ZkRequest.GetData("/queue/job-073512"))).Data);
        await page.Button("Delete").ClickAsync();
        await page.ConfirmAsync("Delete");
        await Expect(page.Locator(".entry")).ToContainTextAsync("This znode was deleted");

        await page.Button("New znode").ClickAsync();
        await page.GetByLabel("Name").FillAsync("/vault/new");
        await page.Locator(".editor").FillAsync("also hidden");
        await page.CaptureAsync("dashboard-create");
        await page.ConfirmAsync("Create");
        await Expect(page.Locator(".value")).ToHaveTextAsync("also hidden");
        Assert.Equal(ZkError.NoAuth, (await client.AskAsync(ZkRequest.GetData("/vault/new"))).Error);
        await client.DoAsync(ZkRequest.CloseSession());
    }

    private static async Task ShowLocksAsync(AllApisCluster cluster, IPage page)
    {
        var leases = new[] { await cluster.GrantLeaseAsync(), await cluster.GrantLeaseAsync() };
        await cluster.SetAsync($"locks/report/{leases[1]:x}", "", leases[1]);
        await cluster.SetAsync($"locks/report/{leases[0]:x}", "", leases[0]);
        var session = await cluster.PutJsonAsync("session/create", new { Name = "scheduler", TTL = "600s" });
        await cluster.PutAsync($"kv/service/scheduler/leader?acquire={StoreSetup.Field(session, "ID")}", "app-3");
        using var holder = await ConnectAsync(cluster);
        using var waiter = await ConnectAsync(cluster);
        await holder.DoAsync(
            ZkRequest.Create("/election"),
            ZkRequest.Create("/election/z-latch-", "hbase-1", ZkMode.EphemeralSequential)
        );
        await waiter.DoAsync(ZkRequest.Create("/election/a-latch-", "hbase-2", ZkMode.EphemeralSequential));

        var patroni = await cluster.GrantLeaseAsync();
        await cluster.SetAsync("/service/orders/leader", "pg-2", patroni);
        await cluster.SetAsync("/service/orders/members/pg-2", """{"role":"primary","state":"running"}""", patroni);

        await page.Link("Locks and sessions").ClickAsync();
        await Expect(page.Having(".leased tr", "members/pg-2")).ToContainTextAsync("primary");
        await Expect(page.Locator(".locks tr:has(.state)"))
            .ToContainTextAsync(["pg-2", $"{leases[1]:x}", $"{leases[0]:x}", "app-3", "hbase-1", "hbase-2"]);
        await Expect(page.Locator(".locks .state"))
            .ToHaveTextAsync(["Holds", "Holds", "Waits", "Holds", "Holds", "Waits"]);
        await Expect(page.Locator(".sessions tbody tr")).ToHaveCountAsync(6);
        await page.CaptureAsync("dashboard-locks");
        await holder.DoAsync(ZkRequest.CloseSession());
        await Expect(page.Having(".locks tr", "hbase-2")).ToContainTextAsync("Holds");
    }

    private static Task<ZkClient> ConnectAsync(AllApisCluster cluster) =>
        ZkClient.ConnectAsync(cluster.ZooKeeperPort, timeoutMs: 600_000);
}
