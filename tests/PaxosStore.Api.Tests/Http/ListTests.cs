using System.Text.Json;
using Etcdserverpb;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Http;

/// <summary>The list of the HTTP facade.</summary>
public class ListTests : FacadeTest
{
    [Fact]
    public async Task A_page_has_text_as_text_and_other_bytes_in_base64()
    {
        await PutAsync("/kv/app/color", "gr\u00FCn \"<b>\"\n");
        await SendAsync("PUT", "/kv/app/%FF", [0xFF, 0]);
        await PutAsync("/kv/other", "");

        Assert.Equal(
            """{"revision":4,"entries":[{"key":"app/color","value":"grün \"<b>\"\n","revision":2},"""
                + """{"keyBase64":"YXBwL/8=","valueBase64":"/wA=","revision":3}]}""",
            (await GetAsync("/kv?prefix=app/")).Text.TrimEnd()
        );
        Assert.Equal("""{"revision":4,"entries":[]}""", (await GetAsync("/kv?prefix=none")).Text.TrimEnd());
        Assert.Equal(3, (await GetAsync("/kv")).Json.GetProperty("entries").GetArrayLength());
    }

    [Theory]
    [InlineData("/kv?prefix=a+%26/&limit=2")]
    [InlineData("/kv?limit=2")]
    public async Task All_pages_show_the_revision_of_the_first(string first)
    {
        // The long key would not fit into a link.
        string[] keys = ["a &/", "a &/\0", "a &/+" + new string('x', 100_000), "a &/2", "a &/20", "a &/3", "a &/ä"];
        foreach (var key in keys)
        {
            await Api.Client.PutAsync(key, "old");
        }

        var pages = await ListAsync(first, between: async () =>
        {
            await Api.Client.PutAsync("a &/25", "added");
            await Api.Client.PutAsync("a &/ä", "new");
            await Api.Client.Kv.TxnAsync(Expect.Txn([Expect.Delete("a &/3")]));
        });

        Assert.Equal([2, 2, 2, 1], pages.Select(page => page.Length));
        Assert.Equal(keys, pages.SelectMany(page => page).Select(entry => entry.GetProperty("key").GetString()));
        Assert.All(pages.SelectMany(page => page), entry =>
            Assert.Equal("old", entry.GetProperty("value").GetString())
        );
    }

    [Fact]
    public async Task Large_values_shorten_a_page()
    {
        // Each of these characters needs an escape or several bytes, and so some of them straddle the writer's pieces.
        var value = string.Concat(Enumerable.Repeat("\u0001\u20AC\U0001F600\"", 70_000));
        for (var i = 0; i < 5; i++)
        {
            await Api.Client.PutAsync($"large/{i}", value);
        }

        var pages = await ListAsync("/kv?prefix=large/&limit=99999", between: () => Task.CompletedTask);

        Assert.Equal([2, 2, 1], pages.Select(page => page.Length));
        Assert.All(pages.SelectMany(page => page), entry =>
            Assert.Equal(value, entry.GetProperty("value").GetString())
        );
    }

    [Fact]
    public async Task A_compaction_between_two_pages_ends_the_list()
    {
        await Api.Client.PutAsync("a");
        await Api.Client.PutAsync("b");
        var next = (await GetAsync("/kv?limit=1")).Json.GetProperty("next").GetString()!;

        await Api.Client.Kv.CompactAsync(
            new CompactionRequest { Revision = (await Api.Client.PutAsync("b")).Header.Revision }
        );

        await AssertRefusedAsync(410, "GET", "/" + next);
    }

    private async Task<List<JsonElement[]>> ListAsync(string first, Func<Task> between)
    {
        var pages = new List<JsonElement[]>();
        for (var target = first; target is not null; await between())
        {
            var page = (await GetAsync(target)).Json;
            pages.Add([.. page.GetProperty("entries").EnumerateArray()]);
            target = page.TryGetProperty("next", out var next) ? "/" + next.GetString() : null;
        }

        return pages;
    }
}
