using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Http.Mapping;

/// <summary>The base of the tests that build their own application in front of a member.</summary>
public abstract class MappingTest : IAsyncLifetime
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    private protected ApiHost Api { get; private set; } = null!;

    public async Task InitializeAsync() => Api = await WebHost.StartMemberAsync();

    public async Task DisposeAsync()
    {
        await Api.DisposeAsync();
        Assert.DoesNotContain(Api.Log.Lines(), line => line.StartsWith("Error", StringComparison.Ordinal));
    }

    private protected static (string, string) Basic(string user) =>
        ("Authorization", "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{user}")));

    private protected static string Txn(string json) => json.Replace('\'', '"');

    private protected static void AssertProblem(int status, string cause, FacadeReply reply)
    {
        Assert.True(reply.Status == status, $"{reply.Status} {reply.Text}");
        Assert.Contains(cause, reply.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
    }

    /// <summary>Returns the first event of a watch that reports more than progress.</summary>
    private protected static async Task<SseItem<JsonElement>> NextEventAsync(FacadeReply watch)
    {
        Assert.True(watch.Status == 200, watch.Text);
        using var limit = new CancellationTokenSource(Limit);
        return await watch.ReadEvents(limit.Token).FirstAsync(item => item.EventType != "progress", limit.Token);
    }

    /// <summary>Reads a key through the member's own port. Returns null if it does not exist.</summary>
    private protected async Task<string?> StoredAsync(string key) =>
        (await Api.Client.Kv.RangeAsync(new() { Key = Expect.Bytes(key) })).Kvs.SingleOrDefault()?.Value.ToStringUtf8();

    /// <summary>Checks that put, get, delete, transaction and watch give the right results below a path.</summary>
    private protected async Task AssertWorksAsync(WebHost web, string path, params (string, string)[] headers)
    {
        var key = $"{path}/kv/k/a%2Fb//c%3F";
        foreach (var value in (string[])["old", "new", "a=" + new string('x', 100_000)])
        {
            var put = await web.SendAsync("PUT", key, value, headers);
            Assert.True(put.Status == 204, $"{put.Status} {put.Text}");
            Assert.Equal(value, await StoredAsync("k/a/b//c?"));
            var got = await web.GetAsync(key, headers);
            Assert.Equal((200, value, put.Header("ETag")), (got.Status, got.Text, got.Header("ETag")));
        }

        Assert.Equal(204, (await web.SendAsync("DELETE", key, body: null, headers)).Status);
        AssertProblem(404, "does not exist", await web.GetAsync(key, headers));

        using var first = await web.GetAsync($"{path}/watch?prefix=k/", headers);
        using var second = await web.GetAsync($"{path}/watch?prefix=k/", headers);
        var once = Txn("{'if':[{'key':'k/t','exists':false}],'then':[{'type':'put','key':'k/t','value':'a+b&c'}]}");
        Assert.Equal(204, (await web.SendAsync("POST", $"{path}/txn", once, headers)).Status);
        Assert.Equal(412, (await web.SendAsync("POST", $"{path}/txn", once, headers)).Status);
        foreach (var watch in (FacadeReply[])[first, second])
        {
            var change = (await NextEventAsync(watch)).Data.GetProperty("changes")[0];
            Assert.Equal("a+b&c", change.GetProperty("value").GetString());
        }
    }
}
