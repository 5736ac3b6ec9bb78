using System.IO.Compression;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Playwright;
using PaxosStore.Testing;
using Paxosstorepb;
using static Authpb.Permission.Types.Type;
using static PaxosStore.Dashboard.Tests.StoreSetup;

namespace PaxosStore.Dashboard.Tests.Browser;

/// <summary>Asks for the protected data of each API through every way out of a member.</summary>
[Collection(nameof(Chromium))]
[Trait("Suite", "Long")]
public class WaysOutTests(Chromium chromium)
{
    // Each API's protected names and values contain its word.
    private const string Etcd = "hidden-etcd";
    private const string Consul = "hidden-consul";
    private const string Znode = "hidden-znode";

    // These two are protected only by users: a key that was deleted and compacted, and an open znode of an application.
    private const string Compacted = "hidden-compacted";
    private const string Neighbor = "hidden-neighbor";

    private const string ManagementToken = "11111111-0000-4000-8000-000000000000";

    private static readonly string[] All = [Etcd, Consul, Znode, Compacted, Neighbor];

    /// <summary>Each way, with the words that it shows to root. That proves that it reaches the data.</summary>
    private static readonly (string Name, Func<Asker, Task<string>> Ask, string[] ShowsRoot)[] Ways =
    [
        ("range", a => a.CallAsync(a.Grpc.Kv.RangeAsync, AllKeys), [Etcd, Consul]),
        ("facade", a => a.GetAsync(a.Cluster.Etcd, $"/kv/registry/{Etcd}"), [Etcd]),
        ("Consul's keys", a => a.GetAsync(a.Cluster.Consul, "kv/?recurse"), [Consul]),
        ("Consul's catalog", a => a.GetAsync(a.Cluster.Consul, "catalog/services"), [Consul]),
        ("Consul's snapshot", a => a.GetAsync(a.Cluster.Consul, "snapshot"), [Etcd, Consul, Znode]),
        ("snapshot", a => a.SaveAsync(), [Etcd, Consul, Znode]),
        ("znodes", a => a.ReadZnodesAsync(), [Neighbor]),
        ("changes", a => a.CallAsync(a.Grpc.History.ChangesAsync, new ChangesRequest { Limit = 99 }), All),
        ("history of keys", a => a.ReadHistoryAsync("", znodes: false), [Etcd, Consul]),
        ("history of the own keys", a => a.ReadHistoryAsync("shop/", znodes: false), [Compacted]),
        ("history of znodes", a => a.ReadHistoryAsync("/", znodes: true), [Znode, Neighbor]),
        ("plan of a revert of keys", a => a.PlanRevertAsync("", znodes: false, revision: null), [Etcd, Consul]),
        (
            "plan of a revert of the own keys",
            a => a.PlanRevertAsync("shop/", znodes: false, a.BeforeDeletion),
            [Compacted]
        ),
        ("plan of a revert of znodes", a => a.PlanRevertAsync("/", znodes: true, revision: null), [Znode]),
        ("top", a => a.CallAsync(a.Grpc.Load.TopAsync, new TopRequest()), []),
        ("report", a => a.CallAsync(a.Grpc.Report.HealthAsync, new HealthRequest { WithNames = true }), []),
        ("summary", a => a.CallAsync(a.Grpc.Restore.SummaryAsync, new RestoreSummaryRequest()), []),
        ("metrics", a => a.GetAsync(a.Cluster.Etcd, "/metrics"), []),
        .. ((string[])["dump", "wchc", "wchp", "cons", "stat", "mntr"]).SelectMany(word =>
            ((string, Func<Asker, Task<string>>, string[])[])
                [
                    (word, a => ZkClient.WordAsync(a.Cluster.ZooKeeperPort, word), []),
                    ($"/commands/{word}", a => a.GetAsync(a.Cluster.Etcd, $"/commands/{word}"), []),
                ]
        ),
        ("dashboard", a => a.BrowseAsync(), [Etcd, Consul, Neighbor]),
    ];

    private static RangeRequest AllKeys => new() { Key = Bytes("\0"), RangeEnd = Bytes("\0") };

    [SkippableFact]
    public Task No_way_gives_a_caller_what_its_own_API_refuses() =>
        chromium.RunAsync(1, ["--bcrypt-cost=4", "--zookeeper-max-session-timeout=10m"], async (cluster, profile) =>
        {
            using var grpc = new EtcdClient(cluster.Process.ClientUrl);
            using var owner = await ZkClient.ConnectAsync(cluster.ZooKeeperPort, timeoutMs: 600_000);
            var anybody = new Asker(cluster, grpc, profile, BeforeDeletion: await FillAsync(cluster, owner));
            var failures = new List<string>();

            await AskAsync("anybody without users", anybody, refused: [Znode]);

            await AddUsersAsync(cluster, grpc);
            await AskAsync("anybody", anybody, refused: All);
            await AskAsync("an application", anybody with { User = "shop" }, refused: All);
            await AskAsync("a management token", anybody with { Token = ManagementToken }, [.. All.Except([Consul])]);
            foreach (var (name, ask, shown) in Ways)
            {
                var answer = await ask(anybody with { User = "root" });
                failures.AddRange(shown.Where(word => !answer.Contains(word)).Select(word => $"{name} lacks {word}"));
            }

            Assert.True(failures.Count == 0, string.Join('\n', failures));

            async Task AskAsync(string who, Asker asker, string[] refused)
            {
                foreach (var (name, ask, _) in Ways)
                {
                    var answer = await ask(asker);
                    failures.AddRange(refused.Where(answer.Contains).Select(word => $"{name} gives {word} to {who}"));
                }

                var stat = (await owner.DoAsync(ZkRequest.Exists("/vault"))).Stat!;
                var entry = new WireEntry
                {
                    Name = Bytes("/vault"),
                    Revision = stat.Mzxid,
                    Content = new(),
                };
                entry.Content.Acl.Add(
                    new WireAcl
                    {
                        Rights = ZkAcl.All,
                        Scheme = "world",
                        Id = "anyone",
                    }
                );
                await asker.CallAsync(
                    grpc.History.RevertAsync,
                    new RevertRequest { Znodes = true, Entries = { entry } }
                );
                Assert.Equal(Znode, (await owner.DoAsync(ZkRequest.GetData("/vault"))).Data);
            }
        });

    /// <summary>Returns the last revision at which the compacted key existed.</summary>
    private static async Task<long> FillAsync(AllApisCluster cluster, ZkClient owner)
    {
        await cluster.SetAsync($"shop/{Compacted}", Compacted);
        var deleted = await cluster.Grpc.Kv.DeleteRangeAsync(new() { Key = Bytes($"shop/{Compacted}") });
        await cluster.Grpc.Kv.CompactAsync(new() { Revision = deleted.Header.Revision, Physical = true });
        await cluster.SetAsync($"registry/{Etcd}", Etcd);
        await cluster.PutAsync($"kv/{Consul}", Consul);
        await cluster.RegisterAsync(Consul, 1);
        await owner.DoAsync(
            ZkRequest.Auth("jobs:secret"),
            ZkRequest.Create("/vault", Znode, acl: [ZkAcl.Digest("jobs:secret")]),
            ZkRequest.Create($"/vault/{Znode}", acl: [ZkAcl.Digest("jobs:secret")]),
            ZkRequest.Create($"/vault/{Znode}/lock-", Znode, ZkMode.EphemeralSequential, [ZkAcl.Digest("jobs:secret")]),
            ZkRequest.GetChildren($"/vault/{Znode}", watch: true),
            ZkRequest.Create($"/{Neighbor}", Neighbor)
        );
        return deleted.Header.Revision - 1;
    }

    private static async Task AddUsersAsync(AllApisCluster cluster, EtcdClient grpc)
    {
        await cluster.AddUserAsync("jobs");
        await cluster.AddUserAsync("shop", Folder("shop", Readwrite));
        var quota = new WireQuota
        {
            Prefix = "shop/",
            Application = "shop",
            LimitBytes = 9999,
            MemoryLimitBytes = 9999,
        };
        await grpc.Quotas.SetAsync(quota);
        await cluster.EnableAuthAsync();
        cluster.Consul.DefaultRequestHeaders.Add("X-Consul-Token", (await cluster.RootTokenAsync()).GetValue("token"));
        await cluster.PutJsonAsync("acl/bootstrap", new { BootstrapSecret = ManagementToken });
        cluster.Consul.DefaultRequestHeaders.Clear();
    }

    /// <summary>Presents one set of credentials at every port, and returns whatever the member answers.</summary>
    private sealed record Asker(AllApisCluster Cluster, EtcdClient Grpc, IBrowserContext Profile, long BeforeDeletion)
    {
        public string? User { get; init; }

        public string? Token { get; init; }

        public async Task<string> CallAsync<TRequest, TReply>(
            Func<TRequest, CallOptions, AsyncUnaryCall<TReply>> call,
            TRequest request
        )
            where TReply : IMessage
        {
            try
            {
                return Encoding.Latin1.GetString((await call(request, await SignInAsync())).ToByteArray());
            }
            catch (RpcException e)
            {
                return e.Message;
            }
        }

        public Task<string> ReadHistoryAsync(string prefix, bool znodes) =>
            CallAsync(
                Grpc.History.VersionsAsync,
                new VersionsRequest { Selection = Select(prefix, znodes), Limit = 99 }
            );

        public Task<string> PlanRevertAsync(string prefix, bool znodes, long? revision)
        {
            var request = revision is { } past ? new ListRequest { Revision = past } : new ListRequest();
            request.Selection = Select(prefix, znodes);
            return CallAsync(Grpc.History.ListAsync, request);
        }

        public async Task<string> SaveAsync()
        {
            var saved = new StringBuilder();
            try
            {
                using var call = Grpc.Maintenance.Snapshot(new SnapshotRequest(), await SignInAsync());
                await foreach (var part in call.ResponseStream.ReadAllAsync())
                {
                    saved.Append(Encoding.Latin1.GetString(part.Blob.Span));
                }
            }
            catch (RpcException e)
            {
                saved.Append(e.Message);
            }

            return saved.ToString();
        }

        /// <summary>Leaves out a refusal, which may repeat the name that was asked for.</summary>
        public async Task<string> GetAsync(HttpClient http, string path)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, path);
            request.Headers.Authorization =
                User is not null ? new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{User}:secret")))
                : Token is not null ? new("Bearer", Token)
                : null;
            using var reply = await http.SendAsync(request);
            var body = await reply.Content.ReadAsStreamAsync();
            var isPacked = reply.Content.Headers.ContentType?.MediaType == "application/x-gzip";
            using var text = new StreamReader(isPacked ? new GZipStream(body, CompressionMode.Decompress) : body);
            return reply.IsSuccessStatusCode ? await text.ReadToEndAsync() : "";
        }

        public async Task<string> ReadZnodesAsync()
        {
            using var client = await ZkClient.ConnectAsync(Cluster.ZooKeeperPort);
            await client.DoAsync(ZkRequest.Auth($"{User}:{Token ?? "secret"}"));
            var seen = new List<string?>();
            foreach (var path in (string[])["/", "/vault", $"/{Neighbor}"])
            {
                seen.Add((await client.AskAsync(ZkRequest.GetData(path))).Data);
                seen.AddRange((await client.AskAsync(ZkRequest.GetChildren(path))).Names ?? []);
            }

            return string.Join(' ', seen);
        }

        public async Task<string> BrowseAsync()
        {
            await Profile.ClearCookiesAsync();
            var page = await Profile.OpenAsync(Cluster, "");
            if (User is not null)
            {
                await page.SignInAsync(User, "secret");
            }
            else if (Token is not null)
            {
                await page.UseTokenAsync(Token);
            }

            var seen = new StringBuilder();
            var isRefused = User is null && Token is null && await page.Button("Sign in").IsVisibleAsync();
            string[] addresses = ["keys?prefix=registry/", "znodes?name=/vault", "locks", "services"];
            foreach (var address in isRefused ? [] : addresses)
            {
                await Expect(page.Locator(".top")).ToBeVisibleAsync();
                await page.GotoAsync($"{Cluster.Process.ClientUrl}/ui/{address}");
                await Expect(page.Locator(".tree .label, .empty, .locks, .sessions").First).ToBeVisibleAsync();
                seen.Append(await page.ContentAsync());
            }

            await page.CloseAsync();
            return seen.ToString();
        }

        private static Selection Select(string prefix, bool znodes) =>
            new()
            {
                Name = Bytes(prefix),
                IsPrefix = true,
                Znodes = znodes,
            };

        private async Task<CallOptions> SignInAsync()
        {
            var token = User is null
                ? Token
                : (await Grpc.Auth.AuthenticateAsync(new() { Name = User, Password = "secret" })).Token;
            return new CallOptions(token is null ? [] : [new("token", token)]);
        }
    }
}
