using Microsoft.Playwright;
using static Authpb.Permission.Types.Type;
using static PaxosStore.Dashboard.Tests.StoreSetup;

namespace PaxosStore.Dashboard.Tests.Browser;

/// <summary>However a sign-in ends, the next user of the tab finds nothing that the former one has typed.</summary>
[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class DraftOwnerTests(Chromium chromium)
{
    private const string Address = "ui/keys?name=consul/a";
    private const string Private = "private-text";
    private const string Next = "next";

    private static readonly Func<Tab, Task>[] IndependentWays =
    [
        SignOutAsync,
        SignOutInAnotherTabAsync,
        SignInInAnotherTabAsync,
        ChangePasswordAsync,
        ReuseNameAsync,
        DeleteTokenAsync,
        LoseCookieAsync,
        SignInTooOftenAsync,
        LeaveSecretOnScreenAsync,
    ];

    [SkippableFact]
    public Task No_end_of_a_sign_in_leaves_a_draft_to_the_next_user() =>
        chromium.RunAsync(1, ["--bcrypt-cost=4"], async (cluster, profile) =>
        {
            await cluster.SetAsync("consul/a", "stored");
            foreach (var user in IndependentWays.Select(way => way.Method.Name).Append(Next))
            {
                await cluster.AddUserAsync(user, Folder("consul", Readwrite));
            }

            using var tab = await Tab.OpenAsync(cluster, profile, "root");
            await tab.TypeAsync();
            await cluster.EnableAuthAsync();
            await tab.ExpectNothingAsync("root");

            await Task.WhenAll(
                IndependentWays.Select(async way =>
                {
                    using var own = await Tab.OpenAsync(cluster, profile, way.Method.Name);
                    await way(own);
                    await own.Page.CloseAsync();
                })
            );

            await tab.TypeAsync();
            cluster.Process.Kill();
            cluster.Process.Start();
            await tab.ExpectNothingAsync(Next);

            await tab.TypeAsync();
            await cluster.Grpc.Auth.AuthDisableAsync(new(), await cluster.RootTokenAsync());
            await tab.Page.ReloadAsync();
            await tab.ExpectNothingAsync(user: null);
        });

    private static async Task SignOutAsync(Tab tab)
    {
        await tab.SignInAndTypeAsync();
        await tab.Page.Button("Sign out").DispatchEventAsync("click");
        await tab.Page.WaitForURLAsync($"{tab.Link.Url}ui/");
        await Expect(tab.Page.Button("Sign in")).ToBeVisibleAsync();
        Assert.DoesNotContain(Private, await tab.ReadStorageAsync());
        await tab.Page.GotoAsync(tab.Url);
        await tab.ExpectNothingAsync(Next);
    }

    private static async Task SignOutInAnotherTabAsync(Tab tab)
    {
        await tab.SignInAndTypeAsync();
        var other = await tab.OpenAnotherAsync();
        await other.Button("Sign out").ClickAsync();
        await Expect(tab.Page.Button("Sign in")).ToBeVisibleAsync();
        Assert.DoesNotContain(Private, await tab.ReadStorageAsync());
        await other.CloseAsync();
        await tab.ExpectNothingAsync(Next);
    }

    /// <summary>The first tab changes its user without ever showing the form.</summary>
    private static async Task SignInInAnotherTabAsync(Tab tab)
    {
        var other = await tab.OpenAnotherAsync();
        await tab.SignInAndTypeAsync();
        await other.SignInAsync(Next, "secret");
        await Expect(tab.Page.Locator(".account")).ToContainTextAsync(Next);
        await other.CloseAsync();
        await tab.ExpectNothingAsync(user: null);
    }

    /// <summary>The same user gets the text back, and only the next one does not.</summary>
    private static async Task ChangePasswordAsync(Tab tab)
    {
        var (auth, root) = (tab.Cluster.Grpc.Auth, await tab.Cluster.RootTokenAsync());
        await tab.SignInAndTypeAsync();
        await auth.UserChangePasswordAsync(new() { Name = tab.User, Password = "second" }, root);
        await tab.Page.SignInAsync(tab.User, "second");
        await Expect(tab.Page.Modal().Locator(".editor")).ToHaveValueAsync(Private);
        await Expect(tab.Page.Locator(".entry .editor")).ToHaveValueAsync(Private);
        await auth.UserChangePasswordAsync(new() { Name = tab.User, Password = "third" }, root);
        await tab.ExpectNothingAsync(Next);
    }

    private static async Task ReuseNameAsync(Tab tab)
    {
        var (auth, root) = (tab.Cluster.Grpc.Auth, await tab.Cluster.RootTokenAsync());
        await tab.SignInAndTypeAsync();
        await auth.UserDeleteAsync(new() { Name = tab.User }, root);
        await Expect(tab.Page.Button("Sign in")).ToBeVisibleAsync();
        await auth.UserAddAsync(new() { Name = tab.User, Password = "secret" }, root);
        await auth.UserGrantRoleAsync(new() { User = tab.User, Role = tab.User }, root);
        await tab.ExpectNothingAsync(tab.User);
    }

    private static async Task DeleteTokenAsync(Tab tab)
    {
        const string Rules = """key_prefix "" { policy = "write" }""";
        var root = (await tab.Cluster.RootTokenAsync()).GetValue("token");
        var grant = new { Policies = new[] { new { Name = "keys" } } };
        await tab.Cluster.PutJsonAsync($"acl/policy?token={root}", new { Name = "keys", Rules });
        var first = await tab.Cluster.PutJsonAsync($"acl/token?token={root}", grant);
        var second = await tab.Cluster.PutJsonAsync($"acl/token?token={root}", grant);
        await tab.Page.UseTokenAsync(Field(first, "SecretID"));
        await tab.TypeAsync();
        using var reply = await tab.Cluster.Consul.DeleteAsync($"acl/token/{Field(first, "AccessorID")}?token={root}");
        reply.EnsureSuccessStatusCode();
        await tab.Page.UseTokenAsync(Field(second, "SecretID"));
        await tab.ExpectNothingAsync(user: null);
    }

    /// <summary>No page runs while the sign-in ends, as when it expires while the tab shows another site.</summary>
    private static async Task LoseCookieAsync(Tab tab)
    {
        await tab.SignInAndTypeAsync();
        await tab.Page.GotoAsync($"{tab.Link.Url}version");
        await tab.Page.Context.ClearCookiesAsync(new() { Name = $"paxosstore-{tab.Link.Url.Port}" });
        await tab.Page.GoBackAsync();
        await tab.ExpectNothingAsync(Next);
    }

    /// <summary>The member ends the oldest sign-in, in the same way as one that is 12 hours old.</summary>
    private static async Task SignInTooOftenAsync(Tab tab)
    {
        await tab.SignInAndTypeAsync();
        using var browsers = new HttpClient(new HttpClientHandler { UseCookies = false, AllowAutoRedirect = false });
        browsers.DefaultRequestHeaders.Add("Origin", tab.Link.Url.GetLeftPart(UriPartial.Authority));
        for (var i = 0; i < 32; i++)
        {
            using var form = new FormUrlEncodedContent([new("user", tab.User), new("password", "secret")]);
            using var reply = await browsers.PostAsync(tab.Url, form);
            Assert.True(reply.Headers.Contains("Set-Cookie"));
        }

        await tab.ExpectNothingAsync(Next);
    }

    /// <summary>A password is in no storage, so its page waits with the reload. The next user ends that wait.</summary>
    private static async Task LeaveSecretOnScreenAsync(Tab tab)
    {
        await tab.Page.SignInAsync(tab.User, "secret");
        await tab.Page.Link("Znodes").ClickAsync();
        await tab.Page.Button("Add identity").ClickAsync();
        await tab.Page.GetByLabel("Password").FillAsync(Private);
        await tab.Cluster.Grpc.Auth.UserDeleteAsync(new() { Name = tab.User }, await tab.Cluster.RootTokenAsync());
        await Expect(tab.Page.Locator("#held")).ToBeVisibleAsync();

        var other = await tab.OpenAnotherAsync();
        await other.SignInAsync(Next, "secret");
        await Expect(tab.Page.Locator(".account")).ToContainTextAsync(Next);
        await Expect(tab.Page.Modal()).ToHaveCountAsync(0);
        await other.CloseAsync();
    }

    /// <summary>A tab at a port of its own, so that it shares no cookie and no storage with the others.</summary>
    private sealed record Tab(AllApisCluster Cluster, FaultyLink Link, IPage Page, string User) : IDisposable
    {
        public string Url => $"{Link.Url}{Address}";

        public static async Task<Tab> OpenAsync(AllApisCluster cluster, IBrowserContext profile, string user)
        {
            var link = new FaultyLink(new Uri(cluster.Process.ClientUrl));
            var tab = new Tab(cluster, link, await profile.NewPageAsync(), user);
            await tab.Page.GotoAsync(tab.Url);
            return tab;
        }

        public async Task<IPage> OpenAnotherAsync()
        {
            var other = await Page.Context.NewPageAsync();
            await other.GotoAsync(Url);
            return other;
        }

        public async Task SignInAndTypeAsync()
        {
            await Page.SignInAsync(User, "secret");
            await TypeAsync();
        }

        /// <summary>Begins an edit and a new key.</summary>
        public async Task TypeAsync()
        {
            await Page.EditAsync(Private);
            await Page.Button("New key").ClickAsync();
            await Page.Modal().Locator(".editor").FillAsync(Private);
            await Page.GetByLabel("Name").FillAsync(Private);
            Assert.Equal(3, (await ReadStorageAsync()).Split(Private).Length - 1);
        }

        public Task<string> ReadStorageAsync() => Page.EvaluateAsync<string>("JSON.stringify(sessionStorage)");

        /// <param name="user">The user who signs in first, or null if the page needs no sign-in.</param>
        public async Task ExpectNothingAsync(string? user)
        {
            await (user is null ? Task.CompletedTask : Page.SignInAsync(user, "secret"));
            await Expect(Page.Locator(".entry .value")).ToHaveTextAsync("stored");
            await Expect(Page.Locator(".editor")).ToHaveCountAsync(0);
            Assert.DoesNotContain(Private, await ReadStorageAsync());
        }

        public void Dispose() => Link.Dispose();
    }
}
