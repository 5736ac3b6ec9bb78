using System.Net.Http.Json;
using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>Keeps the store nearly full with the data that is most expensive to read through each API.</summary>
internal sealed class PressureData(MemberClient etcd, MemberPorts ports, string token) : IDisposable
{
    /// <summary>The prefix of all keys. It is the Consul API's root, so both APIs see them.</summary>
    public const string Root = "consul/";

    public const string Tiny = Root + "tiny/";
    public const string Junk = Root + "junk";
    public const string CrowdedNode = "crowded";
    public const string WideZnode = "/wide";
    public const long LargeLease = 7;
    public const int LargeZnodes = 10;

    private const int TinyKeys = 150_000;
    private const int KeysPerTxn = 5_000;
    private const int LargeKeys = 30;

    private static readonly ByteString LargeValue = Bytes(500_000);

    private readonly Metadata _root = [new("token", token)];
    private readonly HttpClient _consul = new()
    {
        BaseAddress = new Uri($"http://127.0.0.1:{ports.Consul}/v1/"),
        DefaultRequestHeaders = { { "X-Consul-Token", token } },
    };

    public static string LargeZnode(int index) => $"/large{index % LargeZnodes}";

    public static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    public static ByteString EndOf(string prefix) => Text(prefix[..^1] + (char)(prefix[^1] + 1));

    public static ByteString Bytes(int count) => ByteString.CopyFrom(new byte[count]);

    public async Task FillAsync()
    {
        for (var i = 0; i < LargeKeys; i++)
        {
            await OverwriteAsync(i, CancellationToken.None);
        }

        using var client = await ZkClient.ConnectAsync(ports.ZooKeeper);
        await client.DoAsync(ZkRequest.Auth($"root:{Identity.Password}"), ZkRequest.Create(WideZnode));
        for (var i = 0; i < LargeZnodes; i++)
        {
            await client.DoAsync(ZkRequest.Create(LargeZnode(i), new string('z', 1_000_000)));
        }

        foreach (var names in Enumerable.Range(0, 30_000).Chunk(KeysPerTxn))
        {
            await client.DoAsync(ZkRequest.Multi([.. names.Select(i => ZkRequest.Create($"{WideZnode}/{i}"))]));
        }

        await RepairAsync();
        await SendAsync(HttpMethod.Post, "query", new { Name = "all", Service = new { Service = "web" } });
    }

    /// <summary>Replaces a large value, so that the history grows.</summary>
    public async Task OverwriteAsync(int index, CancellationToken cancellation) =>
        await etcd.Kv.PutAsync(
            new PutRequest { Key = Text($"{Root}large/{index % LargeKeys}"), Value = LargeValue },
            _root,
            cancellationToken: cancellation
        );

    /// <summary>Deletes what an attack has added, and puts back what it has deleted.</summary>
    public async Task RepairAsync()
    {
        await etcd.Kv.DeleteRangeAsync(new() { Key = Text(Junk), RangeEnd = EndOf(Junk) }, _root);
        await SendAsync(HttpMethod.Put, "catalog/deregister", new { Node = "junk" });
        foreach (var session in await _consul.GetFromJsonAsync<JsonElement[]>("session/list") ?? [])
        {
            await SendAsync(HttpMethod.Put, $"session/destroy/{session.GetProperty("ID")}", new { });
        }

        var count = await etcd.Kv.RangeAsync(
            new()
            {
                Key = Text(Tiny),
                RangeEnd = EndOf(Tiny),
                CountOnly = true,
            },
            _root
        );
        if (count.Count < TinyKeys)
        {
            await PutTinyKeysAsync();
        }

        if ((await _consul.GetStringAsync($"catalog/service/web?filter=ServiceID==%220%22")) == "[]")
        {
            await RegisterServicesAsync();
        }
    }

    public void Dispose() => _consul.Dispose();

    private async Task PutTinyKeysAsync()
    {
        if ((await etcd.Lease.LeaseTimeToLiveAsync(new() { ID = LargeLease }, _root)).TTL < 0)
        {
            await etcd.Lease.LeaseGrantAsync(new() { ID = LargeLease, TTL = 100_000 }, _root);
        }

        foreach (var numbers in Enumerable.Range(0, TinyKeys).Chunk(KeysPerTxn))
        {
            var puts = numbers.Select(i => new RequestOp
            {
                RequestPut = new PutRequest { Key = Text($"{Tiny}{i:x5}"), Lease = i < 50_000 ? LargeLease : 0 },
            });

            // Nesting fits many puts into one transaction under the default limit of operations.
            var nested = puts.Chunk(50).Select(ops => new RequestOp { RequestTxn = new() { Success = { ops } } });
            foreach (var ops in nested.Chunk(50))
            {
                await etcd.Kv.TxnAsync(new TxnRequest { Success = { ops } }, _root);
            }
        }
    }

    /// <summary>The health of each instance includes all checks of its node, so that reply is their product.</summary>
    private async Task RegisterServicesAsync()
    {
        var checks = Enumerable.Range(0, 50).Select(i => new { Name = $"{i}", Status = "passing" });
        await SendAsync(
            HttpMethod.Put,
            "catalog/register",
            new
            {
                Node = CrowdedNode,
                Address = "127.0.0.8",
                Checks = checks,
            }
        );
        foreach (var ids in Enumerable.Range(0, 2_000).Chunk(100))
        {
            var ops = ids.Select(id => new
            {
                Service = new
                {
                    Verb = "set",
                    Node = CrowdedNode,
                    Service = new { ID = $"{id}", Service = "web" },
                },
            });
            await SendAsync(HttpMethod.Put, "txn", ops);
        }
    }

    private async Task SendAsync(HttpMethod method, string path, object body)
    {
        using var request = new HttpRequestMessage(method, path)
        {
            Content = new StringContent(JsonSerializer.Serialize(body)),
        };
        using var reply = await _consul.SendAsync(request);
        Assert.True(reply.IsSuccessStatusCode, $"{path}: {await reply.Content.ReadAsStringAsync()}");
    }
}
