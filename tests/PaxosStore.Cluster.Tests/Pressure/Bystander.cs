using System.Diagnostics;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>A well-behaved client of all three APIs at one member. It never retries, so a refusal fails the test.</summary>
internal sealed class Bystander(MemberClient etcd, MemberPorts ports, Identity user) : IDisposable
{
    public const string Prefix = PressureData.Root + "bystander/";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly Metadata _token = [new("token", user.Token!)];
    private readonly HttpClient _consul = new() { DefaultRequestHeaders = { { "X-Consul-Token", user.Token } } };
    private ZkClient? _zooKeeper;

    /// <summary>Signs in at the ZooKeeper API, and sends each request once.</summary>
    public async Task ConnectAsync()
    {
        _zooKeeper = await ZkClient.ConnectAsync(ports.ZooKeeper);
        await _zooKeeper.DoAsync(ZkRequest.Auth($"{user.Name}:{Identity.Password}"), ZkRequest.Exists("/"));
        await RunAsync(Task.CompletedTask);
    }

    /// <summary>Sends requests until <paramref name="attack"/> ends, and returns the longest wait for one.</summary>
    public async Task<TimeSpan> RunAsync(Task attack)
    {
        Func<Task>[] requests =
        [
            () => etcd.Kv.PutAsync(new PutRequest { Key = PressureData.Text(Prefix + "key") }, _token).ResponseAsync,
            () => _consul.GetStringAsync($"http://127.0.0.1:{ports.Consul}/v1/kv/bystander/key"),
            () => _zooKeeper!.DoAsync(ZkRequest.Sync(), ZkRequest.GetData(PressureData.WideZnode)),
        ];
        var longest = TimeSpan.Zero;
        do
        {
            foreach (var request in requests)
            {
                var started = Stopwatch.GetTimestamp();
                await request();
                longest = new TimeSpan(Math.Max(longest.Ticks, Stopwatch.GetElapsedTime(started).Ticks));
            }
        } while (await Task.WhenAny(attack, Task.Delay(Pause)) != attack);
        return longest;
    }

    public void Dispose()
    {
        _consul.Dispose();
        _zooKeeper?.Dispose();
    }
}
