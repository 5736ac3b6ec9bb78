using Microsoft.Playwright;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests.Browser;

/// <summary>The steps that the browser tests share.</summary>
internal static class Pages
{
    /// <summary>Gets the directory for screenshots, or null if none are wanted.</summary>
    public static string? ScreenshotDirectory { get; } = TestEnvironment.Screenshots;

    public static async Task<IPage> OpenAsync(this IBrowserContext profile, AllApisCluster cluster, string address)
    {
        var page = await profile.NewPageAsync();
        await page.GotoAsync($"{cluster.Process.ClientUrl}/ui/{address}");
        return page;
    }

    public static ILocator Button(this IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });

    public static ILocator Link(this IPage page, string name) =>
        page.GetByRole(AriaRole.Link, new() { Name = name, Exact = true });

    public static ILocator Having(this IPage page, string selector, string text) =>
        page.Locator(selector, new() { HasText = text });

    /// <summary>Waits for the search to start, because it would undo a click on the earlier tree.</summary>
    public static async Task SearchAsync(this IPage page, string text)
    {
        await page.Locator(".search input").FillAsync(text);
        await page.WaitForFunctionAsync("text => new URL(location).searchParams.get('prefix') === text", text);
    }

    public static Task SelectAsync(this IPage page, string label) =>
        page.Locator(".tree").GetByTitle(label, new() { Exact = true }).ClickAsync();

    public static async Task EditAsync(this IPage page, string value)
    {
        await page.Button("Edit").ClickAsync();
        await page.Locator(".editor").FillAsync(value);
    }

    public static Task ConfirmAsync(this IPage page, string verb) =>
        page.GetByRole(AriaRole.Dialog).GetByRole(AriaRole.Button, new() { Name = verb, Exact = true }).ClickAsync();

    public static ILocator Modal(this IPage page) => page.GetByRole(AriaRole.Dialog);

    public static async Task SignInAsync(this IPage page, string user, string password)
    {
        await page.Locator("[name=user]").FillAsync(user);
        await page.Locator("[name=password]").FillAsync(password);
        await page.Button("Sign in").ClickAsync();
    }

    public static async Task UseTokenAsync(this IPage page, string secret)
    {
        await page.GetByText("Use a Consul ACL token").ClickAsync();
        await page.GetByLabel("Secret ID").FillAsync(secret);
        await page.Button("Use token").ClickAsync();
    }

    /// <summary>Saves the page as <c>NAME.png</c> without the member's help, if screenshots are wanted.</summary>
    public static async Task CaptureStillAsync(this IPage page, string name)
    {
        if (ScreenshotDirectory is { } directory)
        {
            await page.Mouse.MoveAsync(0, 0);
            var path = Path.Combine(directory, $"{name}.png");
            await page.ScreenshotAsync(new() { Path = path, Animations = ScreenshotAnimations.Disabled });
        }
    }

    /// <summary>Saves the page as <c>NAME.png</c> and <c>NAME-dark.png</c>, if screenshots are wanted.</summary>
    public static async Task CaptureAsync(this IPage page, string name)
    {
        if (ScreenshotDirectory is null)
        {
            return;
        }

        await Expect(page.Locator(".mud-snackbar")).ToHaveCountAsync(0);
        await page.CaptureStillAsync(name);
        await SwitchThemeAsync("dark");
        await page.CaptureStillAsync($"{name}-dark");
        await SwitchThemeAsync("light");

        async Task SwitchThemeAsync(string theme)
        {
            if (await page.Locator(".top").CountAsync() == 0)
            {
                await page.EvaluateAsync("theme => document.documentElement.dataset.theme = theme", theme);
                return;
            }

            await page.GetByLabel("Switch between light and dark").DispatchEventAsync("click");
            await Expect(page.Locator("html")).ToHaveAttributeAsync("data-theme", theme);
        }
    }
}
