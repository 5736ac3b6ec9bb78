using System.Net;
using System.Text.Json.Nodes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Loads for Consul's key-value API. Each client has its own connection and key.</summary>
internal sealed class ConsulApi : ClientApi
{
    private static readonly byte[] Value = CreateValue(ValueBytes);

    public override IReadOnlyList<string> Operations { get; } = ["put", "get-consistent", "get-stale"];

    public override async Task ProbeAsync(MemberPlan member)
    {
        using var http = CreateClient(member.ClientPort);
        using var response = await http.GetAsync("kv/probe?consistent");

        // With ACLs, the leader refuses the read.
        if (response.StatusCode is not (HttpStatusCode.NotFound or HttpStatusCode.Forbidden))
        {
            response.EnsureSuccessStatusCode();
        }
    }

    public override async Task<bool> IsLeaderAsync(MemberPlan member)
    {
        using var http = CreateClient(member.ClientPort);
        return (await http.GetStringAsync("status/leader")).Trim() == $"\"127.0.0.1:{member.AdvertisedPeerPort}\"";
    }

    public override async Task HoldLeaseAsync(int port, PeriodicTimer renewals)
    {
        using var http = CreateClient(port);

        // A Consul that has just started may not have registered the check of its node yet.
        var session = JsonNode.Parse(await PutAsync("session/create", """{"TTL":"30s","NodeChecks":[]}"""))!["ID"];
        while (await renewals.WaitForNextTickAsync())
        {
            await PutAsync($"session/renew/{session}");
        }

        await PutAsync($"session/destroy/{session}");

        async Task<string> PutAsync(string path, string body = "")
        {
            using var content = new StringContent(body);
            using var response = await http.PutAsync(path, content);
            return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
        }
    }

    public override IClients CreateClients(Load load, int[] ports) => new Clients(load, ports);

    private static HttpClient CreateClient(int port) =>
        new(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new Uri($"http://127.0.0.1:{port}/v1/"),
            Timeout = Timeout,
        };

    private sealed class Clients(Load load, int[] ports) : IClients
    {
        private readonly HttpClient[] _clients =
        [
            .. Enumerable.Range(0, load.Clients).Select(i => CreateClient(ports[i % ports.Length])),
        ];

        public Task ConnectAsync() => Task.WhenAll(Enumerable.Range(0, load.Clients).Select(CreateKeyAsync));

        public ValueTask SendAsync(int client) =>
            new(
                load.Operation switch
                {
                    "put" => PutAsync(client),
                    "get-stale" => _clients[client].GetByteArrayAsync($"kv/load/{client}?stale"),
                    _ => _clients[client].GetByteArrayAsync($"kv/load/{client}?consistent"),
                }
            );

        public void Dispose() => Array.ForEach(_clients, client => client.Dispose());

        private async Task CreateKeyAsync(int client)
        {
            await PutAsync(client);

            // A stale read on a follower finds the key only after that member has applied the put.
            while (load.Operation == "get-stale")
            {
                using var response = await _clients[client].GetAsync($"kv/load/{client}?stale");
                if (response.StatusCode != HttpStatusCode.NotFound)
                {
                    return;
                }

                await Task.Delay(10);
            }
        }

        private async Task PutAsync(int client)
        {
            using var content = new ByteArrayContent(Value);
            using var response = await _clients[client].PutAsync($"kv/load/{client}", content);
            response.EnsureSuccessStatusCode();
        }
    }
}
