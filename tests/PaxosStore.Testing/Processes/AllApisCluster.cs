using Etcdserverpb;

namespace PaxosStore.Testing.Processes;

/// <summary>A cluster whose first member serves all three APIs and DNS.</summary>
internal sealed class AllApisCluster : IAsyncDisposable
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private AllApisCluster(int size, string[] flags)
    {
        string[] apis =
        [
            $"--consul-listen-urls=http://127.0.0.1:{Consul.BaseAddress!.Port}",
            $"--consul-dns-port={DnsPort}",
            $"--zookeeper-listen-urls=tcp://127.0.0.1:{ZooKeeperPort}",
        ];
        Cluster = TestCluster.Prepare(
            new ClusterPlan("all-apis", size)
            {
                Target = Target.PaxosStore,
                FlagsOf = i => i == 0 ? [.. apis, .. flags] : [],
            }
        );
        Etcd = new HttpClient { BaseAddress = new Uri(Process.ClientUrl) };
    }

    public TestCluster Cluster { get; }

    public MemberProcess Process => Cluster.Members[0];

    public MemberClient Grpc => Cluster.Clients[0];

    public HttpClient Etcd { get; }

    public HttpClient Consul { get; } = new() { BaseAddress = new Uri($"http://127.0.0.1:{FreePorts.One()}/v1/") };

    public int ZooKeeperPort { get; } = FreePorts.One();

    public int DnsPort { get; } = FreePorts.One();

    /// <summary>Starts the cluster and runs a scenario. Only the first member gets the flags.</summary>
    public static async Task RunAsync(int size, string[] flags, Func<AllApisCluster, Task> scenario)
    {
        await using var member = new AllApisCluster(size, flags);
        await member.Cluster.RunAsync(async () =>
        {
            await member.Cluster.StartAllAsync();
            await scenario(member);
        });
    }

    /// <summary>Sends a PUT to the Consul API, which must succeed, and returns the reply.</summary>
    public async Task<string> PutAsync(string path, string body = "")
    {
        using var reply = await Consul.PutAsync(path, new StringContent(body));
        var text = await reply.Content.ReadAsStringAsync();
        Assert.True(reply.IsSuccessStatusCode, $"{path}: {reply.StatusCode} {text}");
        return text;
    }

    /// <summary>Adds the user <c>root</c> with the password <c>secret</c>, and closes all APIs.</summary>
    public async Task EnableAuthAsync()
    {
        await Grpc.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await Grpc.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await Grpc.CloseAllApisAsync("secret");
    }

    public ValueTask DisposeAsync()
    {
        Etcd.Dispose();
        Consul.Dispose();
        return Cluster.DisposeAsync();
    }
}
