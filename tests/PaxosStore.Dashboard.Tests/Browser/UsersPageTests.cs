using System.Net;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Playwright;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests.Browser;

[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class UsersPageTests(Chromium chromium)
{
    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public Task Root_manages_users_roles_and_tokens_and_sees_who_has_called_another_member() =>
        chromium.RunAsync(3, ["--bcrypt-cost=4"], async (cluster, profile) =>
        {
            const string Rules = """key_prefix "web/" { policy = "write" }""";
            const string ForAll = """key_prefix "public/" { policy = "read" }""";
            await cluster.EnableAuthAsync();
            var root = (await cluster.RootTokenAsync()).GetValue("token");
            await cluster.PutJsonAsync($"acl/policy?token={root}", new { Name = "web", Rules });
            await cluster.PutJsonAsync($"acl/policy?token={root}", new { Name = "default-policy", Rules = ForAll });
            var page = await profile.OpenAsync(cluster, "users");
            await page.SignInAsync("root", "secret");
            await Expect(page.Having(".tokens tr", "Anonymous")).ToContainTextAsync("read key public/*");
            await AddPatroniAsync(page);
            await UseAndRevokeAsync(cluster, page, await AddTokenAsync(cluster, page));

            await page.Button("Sign out").ClickAsync();
            await page.SignInAsync("patroni", "pw");
            await page.Link("Users").ClickAsync();
            await Expect(page.Locator("main")).ToContainTextAsync("You lack the permission");
            await Expect(page.Locator(".users")).ToHaveCountAsync(0);
        });

    private static ILocator Action(IPage page, string table, string row, string name) =>
        page.Having($".{table} tbody tr", row).GetByRole(AriaRole.Button, new() { Name = name });

    private static async Task SubmitAsync(IPage page, string verb, params (string Label, string Value)[] fields)
    {
        foreach (var (label, value) in fields)
        {
            await page.GetByRole(AriaRole.Dialog).GetByLabel(label, new() { Exact = true }).FillAsync(value);
        }

        await page.ConfirmAsync(verb);
    }

    private static async Task AddPatroniAsync(IPage page)
    {
        await page.Button("Add a role").ClickAsync();
        await SubmitAsync(page, "Add", ("Name", "databases"));
        await Action(page, "roles", "databases", "Grant a permission").ClickAsync();
        await page.GetByText("read and write", new() { Exact = true }).ClickAsync();
        await page.CaptureAsync("dashboard-grant");
        await SubmitAsync(page, "Grant", ("Key", "/service/*"));
        await page.Button("Add a user").ClickAsync();
        await SubmitAsync(page, "Add", ("Name", "patroni"), ("Password", "pw"));
        await Action(page, "users", "patroni", "Grant a role").ClickAsync();
        await SubmitAsync(page, "Grant", ("Role", "typo"));
        await Expect(page.GetByRole(AriaRole.Dialog)).ToContainTextAsync("There is no such role");
        await SubmitAsync(page, "Grant", ("Role", "databases"));
        await Expect(page.Having(".users tr", "patroni")).ToContainTextAsync("read and write /service/*");
        await Expect(page.Having(".users tr", "patroni").Locator(".seen")).ToContainTextAsync("not in the last");
    }

    private static async Task<string> AddTokenAsync(AllApisCluster cluster, IPage page)
    {
        await page.Button("Add a token").ClickAsync();
        await SubmitAsync(page, "Add", ("Description", "web servers"), ("Policies", "web"));
        var secret = await page.Locator(".mud-dialog .command").InnerTextAsync();
        await page.ConfirmAsync("Close");
        await Expect(page.Having(".tokens tr", "web servers")).ToContainTextAsync("read and write key web/*");
        Assert.Equal(HttpStatusCode.OK, (await cluster.Consul.GetAsync($"acl/token/self?token={secret}")).StatusCode);
        return secret;
    }

    private static async Task UseAndRevokeAsync(AllApisCluster cluster, IPage page, string secret)
    {
        var other = cluster.Cluster.Clients[2];
        var signedIn = await other.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "patroni", Password = "pw" }
        );
        var token = new Metadata { { "token", signedIn.Token } };
        var put = new PutRequest { Key = StoreSetup.Bytes("/service/leader") };
        await other.Kv.PutAsync(put, token);
        await Expect(page.Having(".users tr", "patroni").Locator(".seen")).ToContainTextAsync("ago");
        await Expect(page.Having(".tokens tr", "web servers").Locator(".seen")).ToContainTextAsync("ago");
        await page.CaptureAsync("dashboard-users");

        await Action(page, "roles", "databases", "Revoke this permission").ClickAsync();
        await SubmitAsync(page, "Revoke");
        await Expect(page.Having(".users tr", "patroni")).ToContainTextAsync("nothing");
        await Assert.ThrowsAsync<RpcException>(() => other.Kv.PutAsync(put, token).ResponseAsync);

        await Action(page, "tokens", "web servers", "Delete").ClickAsync();
        await SubmitAsync(page, "Delete");
        await Expect(page.Having(".tokens tr", "web servers")).ToHaveCountAsync(0);
        Assert.False((await cluster.Consul.GetAsync($"acl/token/self?token={secret}")).IsSuccessStatusCode);
    }
}
