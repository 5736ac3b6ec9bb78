using System.Globalization;
using System.Text.RegularExpressions;
using Etcdserverpb;
using Microsoft.Playwright;
using PaxosStore.Testing;
using static PaxosStore.Dashboard.Tests.StoreSetup;

namespace PaxosStore.Dashboard.Tests.Browser;

/// <summary>The pages claim only what the member knows, and only while it holds.</summary>
[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
[Trait("Shard", "Nightly")]
public class ClaimTests(Chromium chromium)
{
    [SkippableFact]
    public Task The_command_that_the_page_recommends_works_while_it_is_open() =>
        chromium.RunAsync(1, ["--bcrypt-cost=4"], async (cluster, profile) =>
        {
            await cluster.Grpc.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
            await cluster.Grpc.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
            var page = await profile.OpenAsync(cluster, "users");
            await Expect(page.Locator(".command")).ToHaveTextAsync("paxosctl auth enable");

            // The cluster's own probes have run a moment ago, and a restart makes the member forget them.
            cluster.Process.Kill();
            await Expect(page.Locator("#offline")).ToBeVisibleAsync();
            cluster.Process.Start();
            await Expect(page.Locator("#offline")).ToBeHiddenAsync();
            await Expect(page.Locator(".users")).ToBeVisibleAsync();

            string[] command = [$"--endpoints={cluster.Process.ClientUrl}", "auth", "enable"];
            (await Programs.RunAsync(Target.ControlProgram(), command)).EnsureSuccess();
            await Expect(page.Button("Sign in")).ToBeVisibleAsync();
        });

    [SkippableFact]
    public Task Locks_tell_what_is_unknown_and_TTLs_are_exact() =>
        chromium.RunAsync(1, ["--zookeeper-max-session-timeout=10m"], async (cluster, profile) =>
        {
            foreach (var ttl in (int[])[3661, 599])
            {
                var lease = (await cluster.Grpc.Lease.LeaseGrantAsync(new() { TTL = ttl })).ID;
                await cluster.SetAsync($"registry/web/{lease:x}", "10.0.4.1:80", lease);
                await cluster.SetAsync($"report/{lease:x}", "", lease);
            }

            var session = Field(await cluster.PutJsonAsync("session/create", new { Name = "cron" }), "ID");
            await cluster.PutAsync($"kv/plain?acquire={session}");
            using var client = await ZkClient.ConnectAsync(cluster.ZooKeeperPort, timeoutMs: 599_500);
            var join = ZkRequest.Create("/servers/member_", "10.0.4.1:80", ZkMode.EphemeralSequential);
            await client.DoAsync(ZkRequest.Create("/servers"), join, join);

            var page = await profile.OpenAsync(cluster, "locks");
            await page.SetViewportSizeAsync(1280, 1000);
            await Expect(page.Locator(".locks b:not(:empty)")).ToHaveTextAsync(["report", "consul/plain"]);
            await Expect(page.Locator(".locks .state")).ToHaveTextAsync(["Holds", "Waits", "Holds"]);
            await Expect(page.Having(".locks tbody", "consul/plain")).ToContainTextAsync("Consul keeps no queue");
            await Expect(page.Locator(".groups b:not(:empty)")).ToHaveTextAsync(["registry/web", "/servers"]);
            await Expect(page.Locator(".groups .state")).ToHaveTextAsync(["Oldest", "Newer", "Oldest", "Newer"]);
            foreach (var limit in (string[])["TTL 1 h 1 min 1 s", "TTL 9 min 59 s", "timeout 9 min 59.5 s"])
            {
                await Expect(page.Locator(".sessions")).ToContainTextAsync($"({limit})");
            }

            await page.CaptureAsync("dashboard-groups");
        });

    [SkippableFact]
    public Task A_revert_marks_each_later_deletion_also_in_compacted_history() =>
        chromium.RunAsync(1, [], async (cluster, profile) =>
        {
            // The revision changes a, and deletes the others. Later a is deleted, and c is created and deleted again.
            await cluster.SetManyAsync(3, i => $"mix/{"abc"[i]}", "old");
            RequestOp[] mix =
            [
                new()
                {
                    RequestPut = new() { Key = Bytes("mix/a"), Value = Bytes("new") },
                },
                new()
                {
                    RequestDeleteRange = new() { Key = Bytes("mix/b"), RangeEnd = Bytes("mix/d") },
                },
            ];
            var revision = (await cluster.Grpc.Kv.TxnAsync(new() { Success = { mix } })).Header.Revision;
            await cluster.Grpc.Kv.DeleteRangeAsync(new() { Key = Bytes("mix/a") });
            await cluster.SetAsync("mix/c", "again");
            await cluster.Grpc.Kv.DeleteRangeAsync(new() { Key = Bytes("mix/c") });
            await cluster.SetAsync("other", "");

            var page = await profile.OpenAsync(cluster, "keys");
            await ExpectMarksAsync();
            await cluster.Grpc.Kv.CompactAsync(new() { Revision = revision + 4, Physical = true });
            await page.Button("Search older changes").ClickAsync();
            await ExpectMarksAsync();

            async Task ExpectMarksAsync()
            {
                await page.Having(".changes tr", $"revision {revision} ").GetByRole(AriaRole.Button).ClickAsync();
                await Expect(page.Modal()).ToContainTextAsync("undoes the later changes of 2 keys");
                await Expect(page.Locator(".revert td:nth-child(2) span"))
                    .ToHaveTextAsync(["mix/a", "changed later", "mix/c", "changed later", "mix/b"]);
                await page.ConfirmAsync("Cancel");
            }
        });

    [SkippableFact]
    public Task History_has_clock_times_and_a_deleted_long_key_keeps_its_link() =>
        chromium.RunAsync(1, [], async (cluster, profile) =>
        {
            var key = new string('k', 700);
            var start = DateTimeOffset.UtcNow.AddSeconds(-1);
            await cluster.SetAsync(key, "first");
            await cluster.Grpc.Kv.DeleteRangeAsync(new() { Key = Bytes(key) });
            await cluster.SetAsync(key, "second");
            var page = await profile.OpenAsync(cluster, "keys");
            await ExpectTimesAsync(".changes tr", 3);
            await page.Locator(".changes a").First.ClickAsync();
            await ExpectTimesAsync(".facts", 1);
            await page.Having(".tabs a", "History").ClickAsync();
            await ExpectTimesAsync(".versions .clock", 3);

            await cluster.Grpc.Kv.DeleteRangeAsync(new() { Key = Bytes(key) });
            await page.ReloadAsync();
            await Expect(page.Locator(".value")).ToHaveTextAsync("first");
            await ExpectTimesAsync(".entry .mud-alert", 1);
            await page.CaptureAsync("dashboard-deleted-long-key");

            async Task ExpectTimesAsync(string selector, int count)
            {
                await Expect(page.Locator(selector)).ToHaveCountAsync(count);
                foreach (var text in await page.Locator(selector).AllInnerTextsAsync())
                {
                    var clock = Regex.Match(text, @"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC").Groups[1].Value;
                    var shown = DateTimeOffset.Parse($"{clock}Z", CultureInfo.InvariantCulture);
                    Assert.InRange(shown, start, DateTimeOffset.UtcNow);
                }
            }
        });

    [SkippableFact]
    public Task A_service_stays_on_the_screen_when_another_one_fails() =>
        chromium.RunAsync(1, [], async (cluster, profile) =>
        {
            await cluster.RegisterAsync("api", 1);
            await cluster.RegisterAsync("web", 1);
            var page = await profile.OpenAsync(cluster, "services");
            await Expect(page.Locator("h1")).ToHaveTextAsync("api");
            await cluster.RegisterAsync("web", 1, "critical");
            await Expect(page.Locator(".service .label").First).ToHaveTextAsync("web");
            await Expect(page.Locator("h1")).ToHaveTextAsync("api");
        });

    [SkippableFact]
    public Task Fields_keep_every_character_while_the_member_answers_slowly() =>
        chromium.RunAsync(1, [], async (cluster, profile) =>
        {
            const string Text = "services/payments/config";
            await cluster.SetAsync(Text, "found");
            var page = await profile.NewPageAsync();
            await page.RouteWebSocketAsync("**/_blazor", browser =>
            {
                var delivered = Task.CompletedTask;
                browser.ConnectToServer().OnMessage(frame => delivered = DeliverLateAsync(browser, frame, delivered));
            });
            await page.GotoAsync($"{cluster.Process.ClientUrl}/ui/keys");
            var search = page.Locator(".search input");

            // Each pause is long enough to start a search, and ends before its answer.
            await search.PressSequentiallyAsync(Text, new() { Delay = 260 });
            await Expect(page).ToHaveURLAsync(new Regex($"prefix={Text}$"));
            await Expect(page.Locator(".tree .label")).ToHaveTextAsync([Text]);
            await Expect(search).ToHaveValueAsync(Text);
            await page.Link("Keys").ClickAsync();
            await Expect(search).ToHaveValueAsync("");

            await page.Link("Users").ClickAsync();
            await page.Button("Add a role").ClickAsync();
            await page.Modal().GetByLabel("Name").PressSequentiallyAsync(Text, new() { Delay = 90 });
            await page.Keyboard.PressAsync("Enter");
            await Expect(page.Locator(".roles b")).ToContainTextAsync([Text]);
        });

    [SkippableFact]
    public Task A_warning_begins_with_a_hang_and_no_error_outlasts_an_outage() =>
        chromium.RunAsync(3, [], async (cluster, profile) =>
        {
            await cluster.SetAsync("flag", "off");
            var page = await profile.OpenAsync(cluster, "");
            var verdict = page.Locator(".verdict");
            await Expect(verdict).ToContainTextAsync("3 of 3 voting members work");

            // The warning must come before Blazor gives up the connection, and the same page must go on afterwards.
            await page.EvaluateAsync("document.body.classList.add('same')");
            cluster.Process.Pause();
            await Expect(page.Locator("#silent")).ToBeVisibleAsync();
            await Expect(verdict).ToBeHiddenAsync();
            await Expect(page.Link("n2")).ToHaveAttributeAsync("href", $"{cluster.Cluster.Members[1].ClientUrl}/ui/");
            await page.CaptureStillAsync("dashboard-silent");
            cluster.Process.Resume();
            await Expect(page.Locator(".same .verdict")).ToBeVisibleAsync();
            await Expect(page.Locator("#silent")).ToBeHiddenAsync();

            await page.GotoAsync($"{cluster.Process.ClientUrl}/ui/keys?name=flag");
            await page.EditAsync("on");
            var others = cluster.Cluster.Members.Skip(1).ToList();
            others.ForEach(member => member.Pause());
            await Expect(page.Locator("main")).ToContainTextAsync("This member has no leader");
            await page.Button("Save").ClickAsync();
            await Expect(page.Locator(".entry .mud-alert")).ToContainTextAsync("was cut off from the majority");
            others.ForEach(member => member.Resume());
            await Expect(page.Locator("main")).Not.ToContainTextAsync(new Regex("has no leader|is out of service"));
        });

    private static async Task DeliverLateAsync(IWebSocketRoute browser, IWebSocketFrame frame, Task earlier)
    {
        await Task.WhenAll(earlier, Task.Delay(400));
        if (frame.Binary is { } bytes)
        {
            browser.Send(bytes);
        }
        else
        {
            browser.Send(frame.Text!);
        }
    }
}
