using System.Text;
using System.Text.Json;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Client;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cli.Tests;

/// <summary>
/// Tests <c>paxosctl akka</c> on written keys. The Akka package's <c>OperatorTests</c> run real nodes.
/// </summary>
public sealed class AkkaTests : IAsyncLifetime, IDisposable
{
    private const string RecordedId = "orders/é 1%";
    private const string Shop = "akka/clusters/shop/";

    private ApiHost _api = null!;
    private PaxosStoreClient _store = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync();
        _store = new PaxosStoreClient(_api.Endpoint);
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    public void Dispose() => _store.Dispose();

    [Fact]
    public async Task It_shows_the_state_of_each_node_its_work_and_the_last_downing()
    {
        await _store.PutAsync(
            Shop + "roster",
            """
            {"Version":7,"Survivors":["a:1#1","b:1#2","c:1#3"],"Downed":["d:1#4"],"LastDowning":
             {"Nodes":["d:1#4"],"Reason":"unreachable\u001b[2J","DecidedBy":"a:1#1","At":"2026-01-31T04:00:00+01:00"}}
            """
        );
        await using var session = await _store.CreateLeaseAsync();
        await _store.PutAsync(Operation.Put(Shop + "sessions/a:1#1", "leased", session.Id));
        foreach (var key in "sessions/a:1#1/5000ms sessions/b:1#2 stopping/b:1#2 sessions/d:1#4 sessions/e:1#5".Split())
        {
            await _store.PutAsync(Shop + key, "");
        }

        await LeaseAsync("shop-singleton-akka://shop/user/billing#eu", " #eu");
        await LeaseAsync("shop-shard-order-lines-x-1", " #/order-lines");
        await LeaseAsync("shop-shard-order-lines-2", "");
        await LeaseAsync("other-shard-carts-1", " #/carts");
        await LeaseAsync("nightly-report", "");

        var run = (await Run.Async(_api, "akka")).AssertSuccess();

        Assert.Equal(
            [
                "cluster shop has 5 nodes",
                "NODE STATE",
                "a:1#1 running",
                "b:1#2 stopping",
                "c:1#3 no session",
                "d:1#4 downed",
                "e:1#5 not recorded",
                "NODE RUNS ROLE NAME",
                "a:1#1 singleton eu /user/billing",
                "a:1#1 2 shards - order-lines",
                @"last downing: d:1#4 at 2026-01-31T03:00:00Z: unreachable\x1b[2J (recorded by a:1#1)",
            ],
            run.Lines,
            StringComparer.OrdinalIgnoreCase
        );
        var json = (await Run.Async(_api, "akka", "shop", "-w", "json")).AssertSuccess().Json[0];
        Assert.Equal(2, json.GetProperty("shards")[0].GetProperty("count").GetInt32());
        Assert.Equal("d:1#4", json.GetProperty("last_downing").GetProperty("nodes")[0].GetString());

        Task LeaseAsync(string name, string scope) =>
            _store.PutAsync(Operation.Put($"akka/leases/{name}", $"shop@a:1 00{scope}", session.Id));
    }

    [Theory]
    [InlineData("", 2, 3, 4, 5)]
    [InlineData("--limit=3", 3, 4, 5)]
    [InlineData("--from=3 --limit=2", 3, 4)]
    [InlineData("My-Shop --from=6")]
    public async Task It_selects_among_the_events_that_an_earlier_release_has_stored(string flags, params int[] numbers)
    {
        await PutRecordedStreamAsync();
        string[] arguments = flags.Split(' ', StringSplitOptions.RemoveEmptyEntries);

        var run = (await Run.Async(_api, ["akka", "--events", RecordedId, "-w", "json", .. arguments])).AssertSuccess();

        string[] payloads = ["", "", "\"b\"", "\"c\"", """{"$":"I4"}""", "\"tagged\""];
        Assert.Equal(
            numbers.Select(number => (number, payloads[number])),
            run.Json.EnumerateArray()
                .Select(item => (item.GetProperty("sequence_nr").GetInt32(), $"{item.GetProperty("event")}"))
        );
        Assert.Contains("the journal has the events 2 to 5", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_event_cannot_control_the_terminal_and_JSON_keeps_its_bytes()
    {
        byte[] bytes = [.. Encoding.UTF8.GetBytes("\e[2J\n[red]"), 0xff];
        var item = new EventItem(0, "", "", new SerializedPayload(9, "type\a", bytes), ["tag\r"]);
        await PutEventAsync(StreamValue.Join([StreamValue.EncodeEvent(item)]));

        var text = (await Run.Async(_api, "akka", "--events", "id")).AssertSuccess();
        var json = (await Run.Async(_api, "akka", "--events", "id", "-w", "json")).AssertSuccess().Json[0];

        Assert.Equal(@"1 0001-01-01T00:00:00.000Z tag\x0d type\x07 \x1b[2J\n[red]\xff", text.Lines[1]);
        Assert.Equal("", text.Error);
        Assert.Equal(bytes, json.GetProperty("event_base64").GetBytesFromBase64());
    }

    [Theory]
    [InlineData("")]
    [InlineData("0200")]
    [InlineData("010100")]
    [InlineData("01FFFFFFFF07")]
    [InlineData("01FFFFFFFF0F")]
    [InlineData("01FFFFFFFFFF")]
    [InlineData("0110FFFFFFFFFFFFFFFF0000010000000000")]
    public async Task A_damaged_event_is_an_error_that_names_its_key(string hex)
    {
        await PutEventAsync(Convert.FromHexString(hex));

        (await Run.Async(_api, "akka", "--events", "id")).AssertFailure(
            Ctl.Failure,
            "akka/persistence/shop/id/events/"
        );
    }

    [Fact]
    public async Task What_is_missing_or_ambiguous_gets_the_next_step()
    {
        Assert.Contains(
            "--key-prefix",
            (await Run.Async(_api, "akka")).AssertSuccess().Error,
            StringComparison.Ordinal
        );
        (await Run.Async(_api, "akka", "shop")).AssertFailure(Ctl.Failure, "has no cluster 'shop'");
        (await Run.Async(_api, "akka", "--events", "x")).AssertFailure(Ctl.Failure, "--key-prefix");
        (await Run.Async(_api, "akka", "--limit", "1")).AssertFailure(Ctl.Usage, "only with --events");

        await PutRecordedStreamAsync();
        await _store.PutAsync("akka/persistence/My-Shop/%index/cursor", "");
        (await Run.Async(_api, "akka", "--events", "x")).AssertFailure(Ctl.Failure, $"it has '{RecordedId}'\n");

        await PutEventAsync([]);
        (await Run.Async(_api, "akka", "--events", "id")).AssertFailure(Ctl.Usage, "such as My-Shop, shop\n");

        await _store.PutAsync(Shop + "roster", "[");
        (await Run.Async(_api, "akka")).AssertFailure(Ctl.Failure, $"did not write the key {Shop}roster");
    }

    private async Task PutEventAsync(byte[] value)
    {
        var keys = new StreamKeys("akka/persistence/shop/", "id");
        await _store.PutAsync(keys.Head, new Head(1, Guid.Empty, 1).ToBytes());
        await _store.PutAsync(keys.Write(1, 1, value.Length), value);
    }

    private async Task PutRecordedStreamAsync()
    {
        var file = Path.Combine(Repository.Root, "tests/PaxosStore.Akka.Tests/Fixtures/stream-1.json");
        var keys = JsonSerializer.Deserialize<Dictionary<string, byte[]>>(await File.ReadAllTextAsync(file))!;
        foreach (var (key, value) in keys)
        {
            await _store.PutAsync(key, value);
        }
    }
}
