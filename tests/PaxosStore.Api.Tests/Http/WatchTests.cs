using System.Net.ServerSentEvents;
using System.Text.Json;
using Etcdserverpb;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using PaxosStore.Testing.Users;

namespace PaxosStore.Api.Tests.Http;

/// <summary>The watch of the HTTP facade. The black box resumes it at other members, under faults.</summary>
public class WatchTests : FacadeTest
{
    [Fact]
    public async Task An_event_holds_all_changes_of_its_revision()
    {
        await PutAsync("/kv/app/a", "before");
        await using var events = await WatchAsync("/watch?prefix=app/");
        Assert.Equal("""progress 2 {"revision":2}""", await NextAsync(events, skipsProgress: false));

        await PutAsync("/kv/other", "v");
        await Api.Client.Kv.TxnAsync(Expect.Txn([Expect.Put("app/b", "two\n\nid: 9"), Expect.Delete("app/a")]));

        Assert.Equal(
            """message 4 {"revision":4,"changes":[{"type":"put","key":"app/b","value":"two\n\nid: 9"},"""
                + """{"type":"delete","key":"app/a"}]}""",
            await NextAsync(events)
        );
    }

    [Theory]
    [InlineData("/watch?key=k&after=0", null, 2)]
    [InlineData("/watch?key=k&after=2", null, 4)]
    [InlineData("/watch?key=k&after=1", "4", 5)]
    [InlineData("/watch?key=k", "2", 4)]
    public async Task A_watch_resumes_after_its_last_event(string target, string? lastId, int expected)
    {
        foreach (var key in (string[])["k", "k2", "k", "k"])
        {
            await Api.Client.PutAsync(key);
        }

        await using var events = await WatchAsync(target, lastId is null ? [] : [("Last-Event-ID", lastId)]);

        Assert.StartsWith($"message {expected} ", await NextAsync(events), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_client_that_reads_late_gets_every_revision_once()
    {
        await using var events = await WatchAsync("/watch?prefix=k");
        for (var i = 0; i < 100; i++)
        {
            await Api.Client.PutAsync($"k{i % 3}", new string('v', 200_000));
        }

        for (var revision = 2; revision <= 101; revision++)
        {
            Assert.StartsWith($"message {revision} ", await NextAsync(events), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_watch_from_compacted_history_is_refused()
    {
        for (var i = 0; i < 3; i++)
        {
            await Api.Client.PutAsync("k");
        }

        await Api.Client.Kv.CompactAsync(new CompactionRequest { Revision = 4 });

        var gone = await AssertRefusedAsync(410, "GET", "/watch?key=k", ("Last-Event-ID", "2"));
        Assert.Equal(4, gone.Json.GetProperty("compactRevision").GetInt64());
        await using var events = await WatchAsync("/watch?key=k&after=3");
        Assert.StartsWith("message 4 ", await NextAsync(events), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_revoked_permission_ends_the_watch_before_the_next_event()
    {
        await AuthTestUsers.CreateAsync(Api.Client);
        await using var events = await WatchAsync("/watch?prefix=k/", Basic("reader"));
        var root = await Api.Client.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "root", Password = "root" }
        );

        await Api.Client.Auth.UserRevokeRoleAsync(
            new AuthUserRevokeRoleRequest { Name = "reader", Role = "reader" },
            [new("token", root.Token)]
        );
        await PutAsync("/kv/k/1", "secret", Basic("writer"));

        await AssertEndsWithAsync(events, "PermissionDenied");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_without_a_leader_sends_its_watchers_away()
    {
        await using var events = await WatchAsync("/watch");
        Api.Store.LeaderId = 0;
        await AssertEndsWithAsync(events, "NoLeader");
    }

    [Fact]
    public async Task A_stopping_member_sends_its_watchers_away()
    {
        await using var events = await WatchAsync("/watch");
        var stopping = Api.StopAsync();
        await AssertEndsWithAsync(events, "Stopped");
        await stopping;
    }

    [Fact]
    public async Task A_watch_is_charged_until_its_client_leaves()
    {
        var before = Api.Store.Memory.HeldBytes;
        var watches = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => GetAsync("/watch")));
        Assert.True(Api.Store.Memory.HeldBytes > before);

        Array.ForEach(watches, watch => watch.Dispose());

        await Poll.UntilAsync("the watches hold no memory", () => Api.Store.Memory.HeldBytes <= before);
    }

    private static async Task AssertEndsWithAsync(IAsyncEnumerator<SseItem<JsonElement>> events, string code)
    {
        Assert.StartsWith("problem ", await NextAsync(events), StringComparison.Ordinal);
        Assert.Equal(code, events.Current.Data.GetProperty("code").GetString());
        Assert.False(await events.MoveNextAsync());
    }

    private static async Task<string> NextAsync(
        IAsyncEnumerator<SseItem<JsonElement>> events,
        bool skipsProgress = true
    )
    {
        do
        {
            Assert.True(await events.MoveNextAsync(), "the stream has ended");
        } while (skipsProgress && events.Current.EventType == "progress");

        return $"{events.Current.EventType} {events.Current.EventId} {events.Current.Data.GetRawText()}";
    }

    private async Task<IAsyncEnumerator<SseItem<JsonElement>>> WatchAsync(
        string target,
        params (string, string)[] headers
    )
    {
        var reply = await GetAsync(target, headers);
        Assert.True(reply.Status == 200, reply.Text);
        return reply.ReadEvents(Limit).GetAsyncEnumerator(Limit);
    }
}
