using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>What a comparison with a real Consul can't show: queries that wait, and clients on other hosts.</summary>
public class ConsulCatalogTests
{
    [Fact]
    public async Task A_waiting_query_wakes_when_its_service_changes_and_not_before()
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient { BaseAddress = host.Address };
        await PutAsync(client, "agent/service/register", """{"Name":"web"}""");
        var (_, index) = await GetAsync(client, "health/service/web");
        await PutAsync(client, "agent/service/register", """{"Name":"db"}""");

        // A compaction takes the history that the client has seen. It must not make the query answer at once.
        await host.Store.ExecuteAsync(new CompactCommand(host.Store.View.Revision), default);

        // Timers count on this clock, which is coarser than a Stopwatch.
        var start = Environment.TickCount64;
        var (same, unchanged) = await GetAsync(client, $"health/service/web?index={index}&wait=100ms");
        Assert.InRange(Environment.TickCount64 - start, 100, long.MaxValue);
        Assert.Equal(index, unchanged);
        Assert.Single(same.AsArray());

        var waiting = GetAsync(client, $"health/service/web?index={index}&wait=1m");
        await PutAsync(client, "agent/service/deregister/web", "");
        var (gone, newer) = await waiting.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Empty(gone.AsArray());
        Assert.True(newer > index);
    }

    [Fact]
    public async Task After_a_restore_only_a_client_with_a_discarded_version_gets_an_answer_at_once()
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient { BaseAddress = host.Address };
        await PutAsync(client, "kv/k", "saved");
        var (_, saved) = await GetAsync(client, "kv/k");
        using var backup = new KvSnapshotReader();
        backup.Add([.. KvSnapshot.Write(host.Store.View).SelectMany(chunk => chunk.ToArray())]);
        var image = new RestoreImage(backup.Complete(RestoreOptions.ForRunningCluster).View, id: 1, isMigration: false);
        await PutAsync(client, "kv/k", "discarded");
        var (_, discarded) = await GetAsync(client, "kv/k");
        KvCommand[] restore = [new RestoreBeginCommand(image.Offer), .. image.Pieces(), new RestoreCommitCommand(1)];
        foreach (var step in restore)
        {
            await host.Store.ExecuteAsync(step, default);
        }

        // A restore closes the earlier connections.
        using var reconnected = new HttpClient { BaseAddress = host.Address };
        var (pairs, next) = await GetAsync(reconnected, $"kv/k?index={discarded}&wait=1m")
            .WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(saved, (long)pairs[0]!["ModifyIndex"]!);
        Assert.InRange(next, discarded + 1, discarded + 4);
        foreach (var index in (long[])[saved, next])
        {
            var since = Stopwatch.StartNew();
            Assert.Equal(index, (await GetAsync(reconnected, $"kv/k?index={index}&wait=200ms")).Index);
            Assert.True(since.Elapsed >= TimeSpan.FromMilliseconds(190), $"answered after {since.Elapsed}");
        }
    }

    [Fact]
    public async Task Clients_wait_for_the_next_event_by_the_index_that_they_make_of_its_id()
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient { BaseAddress = host.Address };
        await PutAsync(client, "event/fire/deploy", "v1");
        await host.Store.ExecuteAsync(new ConsulMigrationCommand(1_000), default);

        var (events, index) = await GetAsync(client, "event/list?name=deploy");
        var id = Assert.Single(events.AsArray())!["ID"]!.ToString().Replace("-", "", StringComparison.Ordinal);
        Assert.Equal(
            index,
            long.Parse(id[..16], NumberStyles.HexNumber, CultureInfo.InvariantCulture)
                ^ long.Parse(id[16..], NumberStyles.HexNumber, CultureInfo.InvariantCulture)
        );

        Assert.Equal($"{host.Store.View.Cluster.Incarnation:x16}", id[..16]);

        var waiting = GetAsync(client, $"event/list?name=deploy&index={index}&wait=1m");
        await PutAsync(client, "event/fire/deploy", "v2");
        Assert.Equal(2, (await waiting.WaitAsync(TimeSpan.FromSeconds(30))).Body.AsArray().Count);
    }

    [Theory]
    [InlineData(1024, 256, HttpStatusCode.OK)]
    [InlineData(1025, 1, HttpStatusCode.BadRequest)]
    [InlineData(1, 257, HttpStatusCode.BadRequest)]
    public async Task A_registration_does_not_copy_a_long_name_into_countless_checks(
        int letters,
        int checks,
        HttpStatusCode expected
    )
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient { BaseAddress = host.Address };
        using var response = await client.PutAsJsonAsync(
            "/v1/agent/service/register",
            new { Name = new string('n', letters), Checks = Enumerable.Repeat(new { TTL = "1h" }, checks) }
        );
        Assert.Equal(expected, response.StatusCode);
    }

    [Theory]
    [InlineData("python-requests/2.28", HttpStatusCode.OK, 0)]
    [InlineData("Mozilla/5.0 Gecko/20100101", HttpStatusCode.MethodNotAllowed, 1)]
    public async Task Old_clients_deregister_by_get_and_browsers_do_not(string agent, HttpStatusCode status, int left)
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient
        {
            BaseAddress = host.Address,
            DefaultRequestHeaders = { { "User-Agent", agent } },
        };
        await PutAsync(client, "agent/service/register", """{"Name":"web"}""");

        using var response = await client.GetAsync(new Uri("/v1/agent/service/deregister/web", UriKind.Relative));

        Assert.Equal((status, left), (response.StatusCode, new CatalogView(host.Store.View).Services.Count()));
    }

    [Theory]
    [InlineData("catalog/nodes")]
    [InlineData("health/state/any")]
    [InlineData("session/list")]
    [InlineData("event/list")]
    [InlineData("agent/services")]
    [InlineData("agent/members")]
    [InlineData("operator/raft/configuration")]
    public async Task While_callers_are_checked_nobody_reads_the_catalog_without_a_token(string path)
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient { BaseAddress = host.Address };
        Assert.Equal(HttpStatusCode.OK, await StatusAsync());
        foreach (
            var command in (KvCommand[])
                [
                    new UserAddCommand("root", null),
                    new RoleAddCommand("root"),
                    new UserRoleCommand("root", "root", Grant: true),
                    new AuthSwitchCommand(Enable: true),
                    new ApiSwitchCommand(ClientApi.Consul, Close: true) { Caller = Caller.Member },
                ]
        )
        {
            Assert.IsNotType<RefusedResult>(await host.Store.ExecuteAsync(command, default));
        }

        Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync());

        async Task<HttpStatusCode> StatusAsync()
        {
            using var response = await client.GetAsync(new Uri("/v1/" + path, UriKind.Relative));
            return response.StatusCode;
        }
    }

    /// <summary>The index serves only large catalogs, which the comparison with Consul does not build.</summary>
    [Fact]
    public async Task Node_metadata_selects_its_records_through_the_index()
    {
        await using var host = await ConsulHost.StartAsync();
        using var client = new HttpClient { BaseAddress = host.Address };
        for (var node = 0; node < 80; node++)
        {
            await RegisterAsync(node, rack: node % 20);
        }

        Assert.Equal(["H27", "H47", "H67", "H7"], await ListAsync("catalog/service/web"));
        await RegisterAsync(47, rack: 8);
        await RegisterAsync(10, rack: 7);

        string[] moved = ["H10", "H27", "H67", "H7"];
        Assert.Equal(moved, await ListAsync("catalog/service/web"));
        Assert.Equal(moved, await ListAsync("health/checks/web"));
        var (health, _) = await GetAsync(client, "health/service/web?node-meta=rack:7");
        Assert.Equal(moved, health.AsArray().Select(entry => (string?)entry!["Node"]!["Node"]));
        var (services, _) = await GetAsync(client, "catalog/services?node-meta=rack:7");
        Assert.Equal("""{"web":["t10","t27","t67","t7"]}""", services.ToJsonString());
        var (everywhere, _) = await GetAsync(client, "catalog/service/web?node-meta=site:a");
        Assert.Equal(80, everywhere.AsArray().Count);

        Task RegisterAsync(int node, int rack) =>
            PutAsync(
                client,
                "catalog/register",
                $$"""
                {"Node":"H{{node}}","Address":"10.0.0.{{node}}","NodeMeta":{"rack":"{{rack}}","site":"a"},
                 "Service":{"Service":"web","Tags":["t{{node}}"]},"Check":{"Name":"up","ServiceID":"web"} }
                """
            );

        async Task<IEnumerable<string?>> ListAsync(string path) =>
            (await GetAsync(client, $"{path}?node-meta=rack:7")).Body.AsArray().Select(row => (string?)row!["Node"]);
    }

    private static async Task PutAsync(HttpClient client, string path, string body)
    {
        using var content = new StringContent(body);
        using var response = await client.PutAsync(new Uri("/v1/" + path, UriKind.Relative), content);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
    }

    private static async Task<(JsonNode Body, long Index)> GetAsync(HttpClient client, string path)
    {
        using var response = await client.GetAsync(new Uri("/v1/" + path, UriKind.Relative));
        return (
            (await response.Content.ReadFromJsonAsync<JsonNode>())!,
            long.Parse(response.Headers.GetValues("X-Consul-Index").Single(), CultureInfo.InvariantCulture)
        );
    }
}
