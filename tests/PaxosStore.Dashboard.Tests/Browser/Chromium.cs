using System.Collections.Concurrent;
using Microsoft.Playwright;

namespace PaxosStore.Dashboard.Tests.Browser;

/// <summary>The chromium from the path. All browser tests share it, and run one after the other.</summary>
public sealed class Chromium : IAsyncLifetime
{
    private const float TimeoutMs = 60_000;

    // Blazor's own script throws these if its connection ends just as it starts or sends. The page then reloads.
    private static readonly string[] LostConnectionErrors =
    [
        "Cannot send data if the connection is not in",
        "Circuit host not initialized",
    ];

    private IPlaywright? _playwright;
    private IBrowser? _browser;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await (_browser?.CloseAsync() ?? Task.CompletedTask);
        _playwright?.Dispose();
    }

    /// <summary>
    /// Runs a scenario with a new cluster and a new browser profile. It fails if a script fails, the browser blocks
    /// something, a page uses another host, or the member logs an error. It agrees when the browser asks before it
    /// leaves a page.
    /// </summary>
    internal async Task RunAsync(int size, string[] flags, Func<AllApisCluster, IBrowserContext, Task> scenario)
    {
        Programs.Require("chromium");
        _browser ??= await LaunchAsync();
        await using var profile = await _browser.NewContextAsync(
            new()
            {
                IgnoreHTTPSErrors = true,
                ViewportSize = new() { Width = 1280, Height = 800 },
            }
        );
        profile.SetDefaultTimeout(TimeoutMs);
        var problems = new ConcurrentQueue<string>();
        profile.WebError += (_, error) => Note(!LostConnectionErrors.Any(error.Error.Contains), error.Error);
        profile.Dialog += (_, dialog) =>
        {
            Note(dialog.Type is not ("beforeunload" or "confirm"), $"A script opened a dialog: {dialog.Message}");
            _ = dialog.AcceptAsync();
        };
        profile.Console += (_, message) => Note(message.Text.Contains("Content Security Policy"), message.Text);
        profile.Request += (_, request) => Note(!request.Url.Contains("//127.0.0.1:"), request.Url);

        await AllApisCluster.RunAsync(size, flags, async cluster =>
        {
            try
            {
                await scenario(cluster, profile);
            }
            catch when (profile.Pages is [.., var page])
            {
                await page.ScreenshotAsync(new() { Path = Path.Combine(cluster.Cluster.Directory, "failure.png") });
                throw;
            }

            Assert.Empty(problems);
            Assert.DoesNotContain(" ERR ", cluster.Process.LogSinceStart, StringComparison.Ordinal);
        });

        void Note(bool isProblem, string text)
        {
            if (isProblem)
            {
                problems.Enqueue(text);
            }
        }
    }

    private async Task<IBrowser> LaunchAsync()
    {
        SetDefaultExpectTimeout(TimeoutMs);
        _playwright = await Playwright.CreateAsync();
        var program = Programs.Require("chromium");
        return await _playwright.Chromium.LaunchAsync(
            new() { ExecutablePath = program, Args = ["--disable-gpu", "--disable-quic", "--disable-lcd-text"] }
        );
    }
}

[CollectionDefinition(nameof(Chromium))]
public sealed class ChromiumCollection : ICollectionFixture<Chromium>;
