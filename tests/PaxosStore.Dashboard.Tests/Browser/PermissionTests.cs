using System.Collections.Concurrent;
using System.Text;
using Etcdserverpb;
using Microsoft.Playwright;
using PaxosStore.Testing;
using static Authpb.Permission.Types.Type;
using static PaxosStore.Dashboard.Tests.StoreSetup;

namespace PaxosStore.Dashboard.Tests.Browser;

[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class PermissionTests(Chromium chromium)
{
    // Every name and value that the user may not read contains this word.
    private const string Secret = "classified";

    // With TLS, the browser runs the WebSocket over HTTP/2. The other tests cover HTTP/1.1.
    private readonly string _origin = $"https://127.0.0.1:{FreePorts.One()}";

    private string[] Flags =>
        [
            "--bcrypt-cost=4",
            "--zookeeper-max-session-timeout=10m",
            "--auto-tls",
            $"--listen-client-http-urls={_origin}",
        ];

    [SkippableFact]
    public Task A_restricted_user_sees_and_changes_only_what_they_may() =>
        chromium.RunAsync(1, Flags, async (cluster, profile) =>
        {
            using var zooKeeper = await ZkClient.ConnectAsync(cluster.ZooKeeperPort, timeoutMs: 600_000);
            await FillAsync(cluster, zooKeeper);

            // A page that was opened before authentication was enabled must ask for credentials too.
            var page = await profile.NewPageAsync();
            await page.GotoAsync($"{_origin}/ui/keys");
            await Expect(page.Locator(".tree")).ToContainTextAsync(Secret);
            await cluster.EnableAuthAsync();
            await page.SignInAsync("alice", "wrong");
            await Expect(page.Locator(".error")).ToHaveTextAsync("The user or password is wrong.");
            await Expect(page.Locator("[name=user]")).ToHaveValueAsync("alice");
            await page.CaptureAsync("dashboard-sign-in");

            var received = new ConcurrentQueue<string>();
            page.WebSocket += (_, socket) =>
                socket.FrameReceived += (_, frame) =>
                    received.Enqueue(frame.Text ?? Encoding.Latin1.GetString(frame.Binary!));
            await page.SignInAsync("alice", "secret");
            await BrowseAsync(cluster, page);
            await LoseAccessAsync(cluster, page);
            await UseTokenAsync(cluster, page);

            Assert.Contains(received, frame => frame.Contains("teams/shop/", StringComparison.Ordinal));
            Assert.DoesNotContain(received, frame => frame.Contains(Secret, StringComparison.Ordinal));
        });

    private static async Task FillAsync(AllApisCluster cluster, ZkClient zooKeeper)
    {
        await cluster.AddUserAsync("alice", Folder("teams/shop", Readwrite), Folder("shared", Read));
        await cluster.SetAsync("shared/motd", "hello");
        await cluster.SetAsync("teams/shop/limit", "10");
        await cluster.SetAsync("teams/hr/salaries", Secret);
        await cluster.SetAsync($"{Secret}/plan", Secret);
        foreach (var name in (string[])["teams/shop/lock", $"{Secret}/lock"])
        {
            var lease = await cluster.GrantLeaseAsync();
            await cluster.SetAsync($"{name}/{lease:x}", "", lease);
        }

        await cluster.RegisterAsync("web", 1);
        await cluster.RegisterAsync(Secret, 1);
        var session = await cluster.PutJsonAsync("session/create", new { Name = Secret });
        await cluster.PutAsync($"kv/{Secret}/leader?acquire={Field(session, "ID")}", Secret);

        ZkAcl[] bobOnly = [ZkAcl.Digest("bob:secret")];
        await zooKeeper.DoAsync(
            ZkRequest.Auth("bob:secret"),
            ZkRequest.Create("/alice", "mine", acl: [ZkAcl.Digest("alice:secret")]),
            ZkRequest.Create("/bob", Secret, acl: bobOnly),
            ZkRequest.Create($"/bob/{Secret}-", Secret, ZkMode.EphemeralSequential),
            ZkRequest.Create("/published", Secret, acl: bobOnly),
            ZkRequest.SetData("/published", "redacted"),
            ZkRequest.SetAcl("/published", [ZkAcl.World(ZkAcl.Read)])
        );
    }

    private async Task BrowseAsync(AllApisCluster cluster, IPage page)
    {
        await Expect(page.Locator(".tree .label")).ToHaveTextAsync(["shared/", "teams/"]);
        await Expect(page.Locator(".tree .count")).ToHaveTextAsync(["1", "2"]);
        await Expect(page.Locator(".largest header")).ToContainTextAsync("3 keys");
        await Expect(page.Locator(".changes tr")).ToHaveCountAsync(3);
        await Expect(page.Locator(".changes .author")).ToHaveTextAsync(["etcd", "etcd", "etcd"]);
        await page.Link("shared/motd").ClickAsync();
        await Expect(page.Locator(".entry")).ToContainTextAsync("read-only");
        await Expect(page.Button("Edit")).ToHaveCountAsync(0);

        await page.Button("New key").ClickAsync();
        await page.GetByLabel("Name").FillAsync("shared/new");
        await page.Locator(".editor").FillAsync("denied");
        await page.ConfirmAsync("Create");
        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("lack the permission");
        Assert.Null(await cluster.GetAsync("shared/new", await cluster.RootTokenAsync()));
        await page.ConfirmAsync("Cancel");
        await Expect(page.Modal()).ToHaveCountAsync(0);

        await page.GotoAsync($"{_origin}/ui/keys?name=teams/hr/salaries");
        await Expect(page.Locator(".entry")).ToContainTextAsync("lack the permission");
        await page.CaptureAsync("dashboard-denied");

        await page.Link("Znodes").ClickAsync();
        await Expect(page.Having(".tree .row", "/bob")).ToContainTextAsync("no access");
        await page.SelectAsync("/bob");
        await Expect(page.Locator(".entry")).ToContainTextAsync("lack the permission");
        await page.SelectAsync("/published");
        await Expect(page.Locator(".entry")).ToContainTextAsync("read-only");
        await page.Having(".tabs a", "History").ClickAsync();
        await Expect(page.Locator(".versions a")).ToHaveCountAsync(1);
        await page.SelectAsync("/alice");
        await page.EditAsync("still mine");
        await page.Button("Save").ClickAsync();
        await Expect(page.Locator(".value")).ToHaveTextAsync("still mine");
        await page.SearchAsync("/bob/");
        await Expect(page.Locator(".stack")).ToContainTextAsync("Nothing matches");

        await page.Link("Services").ClickAsync();
        await Expect(page.Locator(".empty")).ToContainTextAsync("No instances");
        await page.Link("Locks and sessions").ClickAsync();
        await Expect(page.Locator(".locks b")).ToHaveTextAsync(["teams/shop/lock"]);
        await Expect(page.Locator(".sessions tbody tr")).ToHaveCountAsync(1);

        await page.Link("Cluster").ClickAsync();
        await Expect(page.Locator(".timeline")).ToBeVisibleAsync();
        await Expect(page.Locator(".clients")).ToHaveCountAsync(0);
    }

    private async Task LoseAccessAsync(AllApisCluster cluster, IPage page)
    {
        var auth = cluster.Grpc.Auth;
        var root = await cluster.RootTokenAsync();
        await page.GotoAsync($"{_origin}/ui/keys?name=teams/shop/limit");
        await page.EditAsync("20");
        await page.Button("Save").ClickAsync();
        await Expect(page.Locator(".value")).ToHaveTextAsync("20");

        // The store itself must refuse the write of an editor that is already open.
        await page.EditAsync("30");
        await auth.RoleGrantPermissionAsync(new() { Name = "alice", Perm = Folder("teams/shop", Read) }, root);
        await page.Button("Save").ClickAsync();
        await Expect(page.Locator(".mud-alert")).ToContainTextAsync("lack the permission");
        Assert.Equal("20", await cluster.GetAsync("teams/shop/limit", root));

        await auth.RoleRevokePermissionAsync(
            new AuthRoleRevokePermissionRequest
            {
                Role = "alice",
                Key = Bytes("teams/shop/"),
                RangeEnd = Bytes("teams/shop0"),
            },
            root
        );
        await Expect(page.Locator(".tree .label")).ToHaveTextAsync(["shared/"]);
        await Expect(page.Locator(".editor")).ToHaveCountAsync(0);

        await auth.UserChangePasswordAsync(new() { Name = "alice", Password = "changed" }, root);
        await page.SignInAsync("alice", "changed");
        await Expect(page.Locator(".account")).ToContainTextAsync("alice");
        await auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "alice" }, root);
        await Expect(page.Button("Sign in")).ToBeVisibleAsync();
    }

    private static async Task UseTokenAsync(AllApisCluster cluster, IPage page)
    {
        const string Rules = """
            service "web" { policy = "read" }
            node_prefix "" { policy = "read" }
            key "rotated" { policy = "read" }
            """;
        cluster.Consul.DefaultRequestHeaders.Add("X-Consul-Token", (await cluster.RootTokenAsync()).GetValue("token"));
        await cluster.PutJsonAsync("acl/policy", new { Name = "web", Rules });
        var token = await cluster.PutJsonAsync("acl/token", new { Policies = new[] { new { Name = "web" } } });
        await cluster.PutJsonAsync("kv/rotated", "old secret");
        await cluster.PutJsonAsync("kv/rotated", "new secret");

        await page.UseTokenAsync(Field(token, "SecretID"));
        await page.Link("Services").ClickAsync();
        await Expect(page.Locator(".service .label")).ToHaveTextAsync(["web"]);
        await page.Link("Keys").ClickAsync();
        await page.SelectAsync("consul/");
        await page.SelectAsync("rotated");
        await page.Having(".tabs a", "History").ClickAsync();
        await Expect(page.Locator(".versions b")).ToHaveTextAsync(["Version 2"]);
        await page.Link("Znodes").ClickAsync();
        await Expect(page.Locator(".empty")).ToContainTextAsync("gives no access to znodes");
        await page.Link("Cluster").ClickAsync();
        await Expect(page.Locator(".empty")).ToContainTextAsync("lack the permission");
        await page.Button("Sign out").ClickAsync();
        await Expect(page.Button("Sign in")).ToBeVisibleAsync();
    }
}
