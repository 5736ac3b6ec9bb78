using Microsoft.Playwright;
using static PaxosStore.Dashboard.Tests.StoreSetup;

namespace PaxosStore.Dashboard.Tests.Browser;

/// <summary>After a reload, the page tells what became of a write that was under way, and no more.</summary>
[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class InterruptionTests(Chromium chromium)
{
    private const string Key = "flag";

    [SkippableFact]
    public Task A_revert_that_loses_its_connection_says_what_remains() =>
        chromium.RunAsync(1, [], async (cluster, profile) =>
        {
            // A command of a revert takes at most 256 KiB, so these need 50 commands.
            const int Count = 200;
            var value = new string('v', 60 << 10);
            await Parallel.ForAsync(0, Count, async (i, _) => await cluster.SetAsync($"big/{i:D3}", value));
            await cluster.Grpc.Kv.DeleteRangeAsync(new() { Key = Bytes("big/"), RangeEnd = Bytes("big0") });
            using var link = new FaultyLink(new Uri(cluster.Process.ClientUrl));
            var page = await profile.NewPageAsync();
            await page.GotoAsync($"{link.Url}ui/keys");
            await page.Having(".changes tr", $"{Count} keys").GetByRole(AriaRole.Button).ClickAsync();

            using var watch = cluster.Grpc.Watch.Watch();
            await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("big/000") } });
            await watch.ResponseStream.MoveNext(default);
            var confirming = page.ConfirmAsync("Revert");
            await watch.ResponseStream.MoveNext(default);
            link.Reset();
            await confirming;

            await Expect(page.Modal()).ToContainTextAsync($"interrupted while it reverted {Count} keys");
            await page.ReloadAsync();
            await Expect(page.Modal()).ToContainTextAsync("to be reverted");
            var rest = Count - await CountAsync();
            await Expect(page.Modal()).ToContainTextAsync($"may read, {rest} remain");
            await page.CaptureAsync("dashboard-revert-interrupted");

            // On a busy machine, the revert may outrun the cut.
            await page.ConfirmAsync(rest > 0 ? "Revert" : "Cancel");
            await Expect(page.Modal()).ToHaveCountAsync(0);
            Assert.Equal(Count, await CountAsync());
            await page.WaitForFunctionAsync("() => sessionStorage.length === 0");

            async Task<long> CountAsync() =>
                (
                    await cluster.Grpc.Kv.RangeAsync(
                        new()
                        {
                            Key = Bytes("big/"),
                            RangeEnd = Bytes("big0"),
                            CountOnly = true,
                        }
                    )
                ).Count;
        });

    [SkippableFact]
    public Task Only_a_save_that_was_sent_and_applied_is_reported_as_taken_effect() =>
        chromium.RunAsync(1, [], async (cluster, profile) =>
        {
            await cluster.SetAsync(Key, "false");
            var page = await profile.OpenAsync(cluster, $"keys?name={Key}");
            await page.EditAsync("true");
            await cluster.SetAsync(Key, "true");
            await cluster.SetAsync(Key, "false");
            await page.ReloadAsync();
            await ExpectUnsavedAsync(page);

            // A save that the store has rejected is no more in doubt than one that was never sent.
            await page.Button("Save").ClickAsync();
            await Expect(page.Locator(".entry")).ToContainTextAsync("Nothing was written");
            await page.ReloadAsync();
            await ExpectUnsavedAsync(page);
            await page.Button("Discard my changes").ClickAsync();

            await page.EditAsync("true");
            await InterceptSaveAsync(page, isSent: false);
            await cluster.SetAsync(Key, "true");
            await page.ReloadAsync();
            await ExpectUnsavedAsync(page);
            await page.Button("Discard my changes").ClickAsync();

            await page.EditAsync("mine");
            await InterceptSaveAsync(page, isSent: true);
            Assert.Equal("mine", await cluster.GetAsync(Key));
            await page.ReloadAsync();
            await Expect(page.Locator(".mud-snackbar")).ToContainTextAsync("Your save has taken effect");
            await Expect(page.Locator(".value")).ToHaveTextAsync("mine");

            await page.Button("New key").ClickAsync();
            await page.GetByLabel("Name").FillAsync(Key);
            await page.ReloadAsync();
            await Expect(page.GetByLabel("Name")).ToHaveValueAsync(Key);
            await Expect(page.Locator(".editor")).ToBeEditableAsync();
            await page.ConfirmAsync("Create");
            await Expect(page.Modal()).ToContainTextAsync("A key with this name exists. Choose");
        });

    /// <summary>Only a page that has compared the text with the history shows this note.</summary>
    private static async Task ExpectUnsavedAsync(IPage page)
    {
        await Expect(page.Locator(".entry")).ToContainTextAsync("Somebody has changed this key");
        await Expect(page.Locator(".editor")).ToHaveValueAsync("true");
        await Expect(page.Locator(".mud-snackbar")).ToHaveCountAsync(0);
    }

    /// <summary>Saves, and cuts the tab off when it has noted the write, or when it would forget the draft.</summary>
    private static async Task InterceptSaveAsync(IPage page, bool isSent)
    {
        const string Script = """
            isSent => {
                const setItem = Storage.prototype.setItem;
                const silence = () => {
                    WebSocket.prototype.send = () => {};
                    window.isIntercepted = true;
                };
                Storage.prototype.setItem = function (key, text) {
                    setItem.call(this, key, text);
                    if (isSent) {
                        Storage.prototype.removeItem = silence;
                    } else {
                        silence();
                    }
                };
            }
            """;
        await page.EvaluateAsync(Script, isSent);
        await page.Button("Save").ClickAsync();
        await page.WaitForFunctionAsync("() => window.isIntercepted");
    }
}
