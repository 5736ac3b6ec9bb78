using Microsoft.Playwright;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests.Browser;

[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class ChangesTests(Chromium chromium)
{
    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public Task A_change_names_its_author_and_is_reverted_and_a_session_is_ended() =>
        chromium.RunAsync(1, ["--zookeeper-max-session-timeout=10m"], async (cluster, profile) =>
        {
            var page = await profile.OpenAsync(cluster, "keys");
            await RevertKeysAsync(cluster, page);
            await RevertZnodesAsync(cluster, page);
            await RevertCompactedAsync(cluster, page);
            await EndSessionsAsync(cluster, page);
        });

    private static ILocator RevertOf(IPage page, string text) =>
        page.Having(".changes tr", text).First.GetByRole(AriaRole.Button);

    private static async Task RevertKeysAsync(AllApisCluster cluster, IPage page)
    {
        await cluster.SetManyAsync(300, i => $"consul/flags/{i:D3}", "on");
        await cluster.SetAsync("config/timeout", "30s");
        (await cluster.Consul.DeleteAsync("kv/flags/?recurse")).EnsureSuccessStatusCode();
        await Expect(page.Locator(".changes tr").First).ToContainTextAsync("300 keys in consul/flags/*");
        await Expect(page.Locator(".changes .author").First).ToHaveTextAsync("127.0.0.1 · consul");
        await page.CaptureAsync("dashboard-changes");

        await cluster.SetAsync("config/timeout", "30s");
        await Expect(page.Locator(".changes tr").First).ToContainTextAsync("config/timeout");
        await page.Button("Hide heartbeats").ClickAsync();
        await Expect(page.Locator(".changes tr").First).ToContainTextAsync("300 keys in consul/flags/*");
        await page.Button("Show heartbeats").ClickAsync();

        await RevertOf(page, "300 keys").ClickAsync();
        await Expect(page.Locator(".revert tr")).ToHaveCountAsync(301);
        await cluster.SetAsync("consul/flags/001", "unseen");
        await page.ConfirmAsync("Revert");
        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("0 of 300 were reverted");
        Assert.Equal("unseen", await cluster.GetAsync("consul/flags/001"));
        await page.ConfirmAsync("Cancel");

        await RevertOf(page, "300 keys").ClickAsync();
        await Expect(page.Having(".revert tr", "flags/001")).ToContainTextAsync("unseen");
        await page.CaptureAsync("dashboard-revert");
        await page.ConfirmAsync("Revert");
        await Expect(page.Locator(".changes .author").First).ToHaveTextAsync("127.0.0.1 · dashboard");
        Assert.Equal("on", await cluster.GetAsync("consul/flags/299"));
    }

    private static async Task RevertZnodesAsync(AllApisCluster cluster, IPage page)
    {
        using var client = await ZkClient.ConnectAsync(cluster.ZooKeeperPort, timeoutMs: 600_000);
        await client.DoAsync(
            ZkRequest.Auth("deploy:secret"),
            ZkRequest.Create("/config", "v1"),
            ZkRequest.Delete("/config")
        );

        await page.Link("Znodes").ClickAsync();
        await page.Link("/config").First.ClickAsync();
        await Expect(page.Locator(".entry .mud-alert")).ToContainTextAsync("digest:deploy · 127.0.0.1 · zookeeper");
        await Expect(page.Locator(".versions")).ToContainTextAsync("digest:deploy");
        await page.CaptureAsync("dashboard-deleted-znode");

        await page.Link("Close").ClickAsync();
        await RevertOf(page, "deleted").ClickAsync();
        await page.ConfirmAsync("Revert");
        await Expect(page.Having(".tree .row", "/config")).ToBeVisibleAsync();
        Assert.Equal("v1", (await client.DoAsync(ZkRequest.GetData("/config"))).Data);
        await client.DoAsync(ZkRequest.CloseSession());
    }

    private static async Task RevertCompactedAsync(AllApisCluster cluster, IPage page)
    {
        (await cluster.Consul.DeleteAsync("kv/flags/?recurse")).EnsureSuccessStatusCode();
        await cluster.SetAsync("config/timeout", "60s");
        var revision = await cluster.Grpc.ReadRevisionAsync(AllApisCluster.Timeout);
        await cluster.Grpc.Kv.CompactAsync(new() { Revision = revision });

        // The former page has the same button.
        await page.Link("Keys").ClickAsync();
        await Expect(page.Button("New key")).ToBeVisibleAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Search older changes" }).ClickAsync();
        await page.CaptureAsync("dashboard-older-changes");
        await RevertOf(page, "300 keys").ClickAsync();
        await page.ConfirmAsync("Revert");
        await Expect(page.Locator(".changes .author").First).ToHaveTextAsync("127.0.0.1 · dashboard");
        Assert.Equal("on", await cluster.GetAsync("consul/flags/299"));

        await page.Link("config/timeout").First.ClickAsync();
        await page.Having(".tabs a", "History").ClickAsync();
        await Expect(page.Locator(".versions a")).ToHaveCountAsync(3);
        await Expect(page.Locator(".entry")).ToContainTextAsync("30s");
    }

    private static async Task EndSessionsAsync(AllApisCluster cluster, IPage page)
    {
        await cluster.SetAsync("leader", "a", await cluster.GrantLeaseAsync());
        var session = await cluster.PutJsonAsync("session/create", new { Name = "scheduler" });
        await cluster.PutAsync($"kv/leader?acquire={StoreSetup.Field(session, "ID")}", "b");
        using var client = await ZkClient.ConnectAsync(cluster.ZooKeeperPort, timeoutMs: 600_000);
        await client.DoAsync(ZkRequest.Create("/leader", "c", ZkMode.Ephemeral));

        foreach (var address in (string[])["keys?name=leader", "keys?name=consul/leader", "znodes?name=/leader"])
        {
            await page.GotoAsync($"{cluster.Process.ClientUrl}/ui/{address}");
            await page.Locator(".facts a").ClickAsync();
            await Expect(page.Locator(".sessions tbody tr")).ToHaveCountAsync(1);
            await page.Button("End").ClickAsync();
            await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("loses its locks");
            await page.CaptureAsync("dashboard-end-session");
            await page.ConfirmAsync("End");
            await Expect(page.Locator(".sessions tbody tr")).ToHaveCountAsync(0);
        }

        Assert.Null(await cluster.GetAsync("leader"));
        Assert.Equal("[]", await cluster.Consul.GetStringAsync("session/list"));
    }
}
