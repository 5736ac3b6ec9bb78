using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// In each API, the user <c>eraser</c> deletes entries at one member, and <c>flooder</c> floods another with reads. The
/// operator uses the third.
/// </summary>
[Trait("Suite", "Long")]
public sealed class WhoChangedItTests(ITestOutputHelper output) : IDisposable
{
    private const int Entries = 300;
    private const string Password = "the-password";
    private const string Value = "the-value";

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private static readonly (string Api, string Prefix, string[] Flags)[] Apis =
    [
        ("etcd", "app/", []),
        ("consul", "consul/app/", []),
        ("zookeeper", "/app/", ["--znodes"]),
    ];

    private readonly int[] _consulPorts = [FreePorts.One(), FreePorts.One(), FreePorts.One()];
    private readonly int[] _zooKeeperPorts = [FreePorts.One(), FreePorts.One(), FreePorts.One()];
    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("paxosstore-who-");
    private TestCluster _cluster = null!;

    [Fact]
    public async Task The_operator_finds_both_users_and_brings_the_entries_back()
    {
        await using var cluster = _cluster = await TestCluster.StartAsync(
            new ClusterPlan("who", 3) { Target = Target.PaxosStore, FlagsOf = GetFlags }
        );
        await cluster.RunAsync(async () =>
        {
            var root = await PrepareAsync();
            await DeleteAsync();
            await FindFlooderAsync();
            await CheckAuditLogAsync();
            await CompactAsync(root);
            foreach (var member in cluster.Members)
            {
                member.Kill();
            }

            foreach (var member in cluster.Members)
            {
                member.Start();
            }

            await Task.WhenAll(cluster.Members.Select(member => member.WaitReadyAsync(Limit)));
            var revisions = await FindEraserAsync();
            await RevertAsync(root, revisions);

            await DeleteAsync();
            var backup = Path.Combine(_files.FullName, "backup");
            await PaxosctlAsync("snapshot", "save", backup);
            await PaxosctlAsync("erase-history", "--yes");
            Assert.DoesNotContain("eraser", await PaxosctlAsync("changes"), StringComparison.Ordinal);
            await RevertAsync(root, await FindEraserAsync("--backup", backup), "--backup", backup);
        });
    }

    public void Dispose() => _files.Delete(recursive: true);

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private static RangeRequest Under(string prefix) =>
        new() { Key = Text(prefix), RangeEnd = Text(prefix[..^1] + "0") };

    private static IEnumerable<int> All => Enumerable.Range(0, Entries);

    private string[] GetFlags(int member) =>
        [
            $"--consul-listen-urls=http://127.0.0.1:{_consulPorts[member]}",
            "--consul-dns-port=0",
            $"--zookeeper-listen-urls=tcp://127.0.0.1:{_zooKeeperPorts[member]}",
            $"--audit-log={Path.Combine(_files.FullName, $"audit-{member}.log")}",
            "--bcrypt-cost=4",
        ];

    /// <summary>Creates the entries and the users, closes all APIs, and returns the token of root.</summary>
    private async Task<Metadata> PrepareAsync()
    {
        var client = _cluster.Clients[0];
        var puts =
            from api in Apis[..2]
            from i in All
            select new RequestOp
            {
                RequestPut = new() { Key = Text($"{api.Prefix}{i}"), Value = Text(Value) },
            };
        foreach (var chunk in puts.Chunk(100))
        {
            await client.Kv.TxnAsync(new() { Success = { chunk } });
        }

        using var zooKeeper = await ZkClient.ConnectAsync(_zooKeeperPorts[0]);
        await zooKeeper.DoAsync(
            ZkRequest.Create("/no", acl: [ZkAcl.World(ZkAcl.Read)]),
            ZkRequest.Create("/app"),
            ZkRequest.Multi([.. All.Select(i => ZkRequest.Create($"/app/{i}", Value))])
        );

        await client.Auth.RoleAddAsync(new() { Name = "app" });
        foreach (var keys in Apis[..2].Select(api => Under(api.Prefix)))
        {
            var type = Authpb.Permission.Types.Type.Readwrite;
            var permission = new Authpb.Permission
            {
                Key = keys.Key,
                RangeEnd = keys.RangeEnd,
                PermType = type,
            };
            await client.Auth.RoleGrantPermissionAsync(new() { Name = "app", Perm = permission });
        }

        foreach (var (user, role) in new[] { ("root", "root"), ("eraser", "app"), ("flooder", "app") })
        {
            await client.Auth.UserAddAsync(new() { Name = user, Password = Password });
            await client.Auth.UserGrantRoleAsync(new() { User = user, Role = role });
        }

        return new Metadata { { "token", await client.CloseAllApisAsync(Password) } };
    }

    private async Task DeleteAsync()
    {
        using var eraser = await SignInAsync("eraser", member: 0);
        var keys = Under("app/");
        await _cluster.Clients[0].Kv.DeleteRangeAsync(new() { Key = keys.Key, RangeEnd = keys.RangeEnd }, eraser.Token);
        (await eraser.Consul.DeleteAsync("app/?recurse")).EnsureSuccessStatusCode();
        await eraser.ZooKeeper.DoAsync(ZkRequest.Multi([.. All.Select(i => ZkRequest.Delete($"/app/{i}"))]));
    }

    private async Task FindFlooderAsync()
    {
        using var flooder = await SignInAsync("flooder", member: 1);
        using var stop = new CancellationTokenSource();
        var rounds = 0;
        var flood = Task.Run(async () =>
        {
            for (; !stop.IsCancellationRequested; rounds++)
            {
                await _cluster.Clients[1].Kv.RangeAsync(Under("app/"), flooder.Token);
                using var reply = await flooder.Consul.GetAsync("app/?recurse");
                await flooder.ZooKeeper.DoAsync(ZkRequest.GetChildren("/app"));
            }
        });
        await Poll.UntilAsync("the flood has begun", () => rounds > 50 || flood.IsCompleted);

        var top = await PaxosctlAsync("top", "--by=user,address,api", "-w", "json");
        await stop.CancelAsync();
        await flood;

        foreach (var (api, _, _) in Apis)
        {
            var busiest = JsonElement.Parse(top).EnumerateArray().First(row => Field(row, "api") == api);
            Assert.Equal(("flooder", "127.0.0.1"), (Field(busiest, "user"), Field(busiest, "address")));
        }
    }

    /// <summary>Returns the revision of each API's deletion.</summary>
    private async Task<long[]> FindEraserAsync(params string[] flags)
    {
        var changes = JsonElement.Parse(
            await PaxosctlAsync(["changes", "--since=1h", "--deletes", "--limit=3", "-w", "json", .. flags])
        );
        Assert.Equal(
            Apis.Select(api => $"eraser 127.0.0.1 {api.Api} {Entries} {api.Prefix}"),
            changes.EnumerateArray().Select(change => Field(change, "user", "address", "via", "deleted", "prefix"))
        );
        return [.. changes.EnumerateArray().Select(change => change.GetProperty("revision").GetInt64())];
    }

    private async Task CompactAsync(Metadata root)
    {
        var last = await _cluster.Clients[2].Kv.PutAsync(new() { Key = Text("last") }, root);
        await _cluster.Clients[2].Kv.CompactAsync(new() { Revision = last.Header.Revision }, root);
    }

    private async Task RevertAsync(Metadata root, long[] deletions, params string[] flags)
    {
        foreach (var (i, api) in Apis.Index())
        {
            await PaxosctlAsync(["revert", api.Prefix, $"--to={deletions[i] - 1}", "--yes", .. api.Flags, .. flags]);
        }

        foreach (var api in Apis[..2])
        {
            var keys = await _cluster.Clients[0].Kv.RangeAsync(Under(api.Prefix), root);
            Assert.Equal(Enumerable.Repeat(Value, Entries), keys.Kvs.Select(key => key.Value.ToStringUtf8()));
        }

        using var reader = await SignInAsync("flooder", member: 1);
        await reader.ZooKeeper.DoAsync(ZkRequest.Sync());
        foreach (var i in All)
        {
            Assert.Equal(Value, (await reader.ZooKeeper.DoAsync(ZkRequest.GetData($"/app/{i}"))).Data);
        }
    }

    private async Task CheckAuditLogAsync()
    {
        using var eraser = await SignInAsync("eraser", member: 0);
        var client = _cluster.Clients[0];
        await Assert.ThrowsAsync<RpcException>(async () =>
            await client.Kv.PutAsync(new() { Key = Text("no") }, eraser.Token)
        );
        Assert.Equal(HttpStatusCode.Forbidden, (await eraser.Consul.DeleteAsync("no")).StatusCode);
        foreach (var key in (string[])["app/missing", "txn"])
        {
            using var txn = new StringContent($$$"""[{"KV":{"Verb":"delete","Key":"{{{key}}}"}}]""");
            using var reply = await eraser.Consul.PutAsync("../txn", txn);
        }

        Assert.Equal(ZkError.NoAuth, (await eraser.ZooKeeper.AskAsync(ZkRequest.SetData("/no", Value))).Error);
        foreach (var name in (string[])[Password, "root"])
        {
            await Assert.ThrowsAsync<RpcException>(async () =>
                await client.Auth.AuthenticateAsync(new() { Name = name, Password = Password + "!" })
            );
        }

        var path = Path.Combine(_files.FullName, "audit-0.log");
        string[] lines = [];
        await Poll.UntilAsync("the last refusal is in the audit log", async () =>
        {
            lines = await File.ReadAllLinesAsync(path);
            return lines.Count(line => line.Contains("sign-in", StringComparison.Ordinal)) == 2;
        });

        var events = lines.Select(line => JsonElement.Parse(line)).ToLookup(line => Field(line, "event"));
        Assert.Equal(
            [
                "eraser etcd no",
                "eraser consul consul/no",
                "eraser consul consul/txn",
                "eraser zookeeper /no",
                " etcd ",
                "root etcd ",
            ],
            events["refused"].Select(line => Field(line, "user", "via", "key")).TakeLast(6)
        );
        Assert.Contains("user add eraser", events["admin"].Select(line => Field(line, "operation", "subject")));
        Assert.Equal(3, events["change"].Count(line => Field(line, "user", "deleted") == $"eraser {Entries}"));
        Assert.DoesNotContain(lines, line => new[] { Password, Value, eraser.Token[0].Value }.Any(line.Contains));
        Assert.Contains(
            "permission denied api=etcd user=\"eraser\"",
            _cluster.Members[0].LogSinceStart,
            StringComparison.Ordinal
        );
    }

    private static string Field(JsonElement json, params string[] names) =>
        string.Join(' ', names.Select(name => json.GetProperty(name).ToString()));

    private async Task<string> PaxosctlAsync(params string[] arguments)
    {
        var result = await Programs.RunAsync(
            Target.ControlProgram(),
            [.. arguments, "--timeout=60", $"--user=root:{Password}", $"--endpoints={_cluster.Members[2].ClientUrl}"],
            timeout: 2 * Limit
        );
        Assert.True(result.ExitCode == 0, result.ToString());
        output.WriteLine($"{string.Join(' ', arguments)}: {result.Output[Math.Max(0, result.Output.Length - 700)..]}");
        return result.Output;
    }

    private async Task<Clients> SignInAsync(string user, int member)
    {
        var token = (
            await _cluster.Clients[member].Auth.AuthenticateAsync(new() { Name = user, Password = Password })
        ).Token;
        var consul = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{_consulPorts[member]}/v1/kv/") };
        consul.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);
        var zooKeeper = await ZkClient.ConnectAsync(_zooKeeperPorts[member]);
        await zooKeeper.DoAsync(ZkRequest.Auth($"{user}:{Password}"));
        return new Clients(new Metadata { { "token", token } }, consul, zooKeeper);
    }

    private sealed record Clients(Metadata Token, HttpClient Consul, ZkClient ZooKeeper) : IDisposable
    {
        public void Dispose()
        {
            Consul.Dispose();
            ZooKeeper.Dispose();
        }
    }
}
