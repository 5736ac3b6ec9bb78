using System.Net.Http.Json;
using System.Net.Security;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Authpb;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.ClientCheck;

/// <summary>Configures one kind of server with TLS and users, and otherwise with its defaults.</summary>
internal abstract class Store
{
    /// <summary>The ACL token of Consul's programs and agents.</summary>
    public const string AppToken = "22222222-0000-4000-8000-000000000000";

    private const string Rules = """
        key_prefix "app/" { policy = "write" }
        session_prefix "" { policy = "write" }
        node_prefix "" { policy = "write" }
        agent_prefix "" { policy = "read" }
        """;

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(5);
    private static readonly Lazy<SslClientAuthenticationOptions> RootTls = new(
        DotNetProgram.CreateOptions("root").CreateSslOptions
    );

    public static Store Create(string name) =>
        name switch
        {
            "etcd" => new Etcd(Target.Etcd),
            "Consul" => new Consul(),
            "ZooKeeper" => new ZooKeeper(),
            _ => new Ours(),
        };

    /// <summary>Writes the configuration of a member, and returns its command line.</summary>
    public abstract string[] Prepare(LabHost member);

    /// <summary>Writes the configuration of a Consul agent, and returns its command line.</summary>
    public virtual string[] PrepareAgent(LabHost host) => throw new NotSupportedException();

    public abstract Task AddUsersAsync();

    /// <summary>Writes until a member with a bad disk has used up its buffers and preallocated files.</summary>
    public virtual Task ExhaustBuffersAsync(LabHost healthy) => Task.CompletedTask;

    /// <summary>Returns whether a member leads, or null if it does not serve.</summary>
    public async Task<bool?> LeadsAsync(LabHost member)
    {
        try
        {
            return await ProbeAsync(member).WaitAsync(ProbeTimeout);
        }
        catch (Exception e)
            when (e is RpcException or HttpRequestException or IOException or SocketException or TimeoutException)
        {
            return null;
        }
    }

    protected abstract Task<bool?> ProbeAsync(LabHost member);

    private static HttpClient ConnectToConsul(LabHost member) =>
        new(new SocketsHttpHandler { SslOptions = RootTls.Value })
        {
            BaseAddress = new Uri($"https://{member.Address}:8500/v1/"),
        };

    private static async Task AddTokenAsync(HttpClient consul)
    {
        // Consul starts its ACL system some time after the election.
        var first = await Poll.RetryAsync(() => PutAsync("acl/bootstrap", new { }), e => e is HttpRequestException);
        consul.DefaultRequestHeaders.Authorization = new("Bearer", (string?)first["SecretID"]);
        await PutAsync("acl/policy", new { Name = "app", Rules });
        await PutAsync("acl/token", new { SecretID = AppToken, Policies = new[] { new { Name = "app" } } });

        async Task<JsonNode> PutAsync(string path, object body)
        {
            using var reply = await consul.PutAsJsonAsync(path, body, JsonSerializerOptions.Default);
            var text = await reply.Content.ReadAsStringAsync();
            return reply.IsSuccessStatusCode ? JsonNode.Parse(text)! : throw new HttpRequestException(text);
        }
    }

    private class Etcd(Target target) : Store
    {
        public override string[] Prepare(LabHost member) =>
            [
                .. target.Command,
                $"--name={member.Name}",
                $"--data-dir={member.DataDirectory}",
                $"--listen-client-urls=https://{member.Address}:2379",
                $"--advertise-client-urls=https://{member.Address}:2379",
                $"--listen-peer-urls=https://{member.Address}:2380",
                $"--initial-advertise-peer-urls=https://{member.Address}:2380",
                "--initial-cluster=" + string.Join(',', Lab.Members.Select(m => $"{m.Name}=https://{m.Address}:2380")),
                "--cert-file=member.crt",
                "--key-file=member.key",
                "--trusted-ca-file=ca.crt",
                "--client-cert-auth",
                "--peer-cert-file=member.crt",
                "--peer-key-file=member.key",
                "--peer-trusted-ca-file=ca.crt",
                "--peer-client-cert-auth",
            ];

        public override async Task AddUsersAsync()
        {
            using var client = Connect(Lab.Members[0]);
            var keys = new Permission
            {
                PermType = Permission.Types.Type.Readwrite,
                Key = ByteString.CopyFromUtf8("/app/"),
                RangeEnd = ByteString.CopyFromUtf8("/app0"),
            };
            await client.Auth.RoleAddAsync(new() { Name = "app" });
            await client.Auth.RoleGrantPermissionAsync(new() { Name = "app", Perm = keys });
            foreach (var name in (string[])["root", "app"])
            {
                await client.Auth.UserAddAsync(new() { Name = name, Password = "secret" });
                await client.Auth.UserGrantRoleAsync(new() { User = name, Role = name });
            }

            await EnableAuthAsync(client);
        }

        // etcd preallocates 64 MB of its log, and PaxosStore keeps as much in memory.
        public override async Task ExhaustBuffersAsync(LabHost healthy)
        {
            using var client = Connect(healthy);
            var megabyte = new PutRequest
            {
                Key = ByteString.CopyFromUtf8("ballast"),
                Value = ByteString.CopyFrom(new byte[1_000_000]),
            };
            var written = 0;
            await Poll.TryUntilAsync(WriteAsync, TimeSpan.FromSeconds(20));
            Console.WriteLine($"{written} MB written");

            async Task<bool> WriteAsync()
            {
                try
                {
                    await client.Kv.PutAsync(megabyte, deadline: MemberClient.Within(ProbeTimeout));
                    return ++written == 80;
                }
                catch (RpcException e)
                {
                    // If the fault stops all writes, the programs show that.
                    Console.WriteLine(e.Status.Detail);
                    return false;
                }
            }
        }

        protected virtual async Task EnableAuthAsync(MemberClient client) => await client.Auth.AuthEnableAsync(new());

        protected override async Task<bool?> ProbeAsync(LabHost member)
        {
            using var client = Connect(member);
            await client.ReadRevisionAsync(ProbeTimeout);
            var status = await client.Maintenance.StatusAsync(new());
            return status.Leader == status.Header.MemberId;
        }

        private static MemberClient Connect(LabHost member) =>
            new(member.Name, $"https://{member.Address}:2379", RootTls.Value, connectTimeout: ProbeTimeout);
    }

    private sealed class Ours() : Etcd(Target.PaxosStore)
    {
        // The heap that a member gets in a container of 512 MB.
        private const int HeapBytes = 384 << 20;

        public override string[] Prepare(LabHost member) =>
            [
                "env",
                $"DOTNET_GCHeapHardLimit={HeapBytes:x}",
                .. base.Prepare(member),
                $"--consul-listen-urls=https://{member.Address}:8500",
                $"--zookeeper-listen-urls=tls://{member.Address}:2281",
            ];

        public override string[] PrepareAgent(LabHost host)
        {
            File.WriteAllText($"{host.Name}.token", AppToken);
            return
            [
                .. Target.PaxosStore.Command,
                "agent",
                "--servers=" + string.Join(',', Lab.Members.Select(member => $"https://{member.Address}:8500")),
                $"--node={host.Name}",
                $"--advertise={host.Address}",
                $"--client={host.Address}",
                $"--token-file={host.Name}.token",
                "--ca-file=ca.crt",
                "--cert-file=app.crt",
                "--key-file=app.key",
            ];
        }

        protected override async Task EnableAuthAsync(MemberClient client)
        {
            await client.CloseAllApisAsync("secret");
            using var consul = ConnectToConsul(Lab.Members[0]);
            consul.DefaultRequestHeaders.Authorization = new("Certificate");
            await AddTokenAsync(consul);
        }
    }

    /// <summary>Consul with the Raft timing that HashiCorp recommends for production.</summary>
    private sealed class Consul : Store
    {
        public override string[] Prepare(LabHost member) =>
            [.. PrepareAgent(member), "-server", "-bootstrap-expect=3", "-http-port=-1", "-https-port=8500"];

        public override string[] PrepareAgent(LabHost host)
        {
            var configuration = new
            {
                node_name = host.Name,
                data_dir = host.DataDirectory,
                bind_addr = host.Address,
                client_addr = host.Address,
                retry_join = Lab.Members.Where(member => member != host).Select(member => member.Address),
                retry_interval = "1s",
                disable_update_check = true,
                performance = new { raft_multiplier = 1 },
                ca_file = "ca.crt",
                cert_file = "member.crt",
                key_file = "member.key",
                verify_incoming = true,
                verify_outgoing = true,
                primary_datacenter = "dc1",
                acl = new
                {
                    enabled = true,
                    default_policy = "deny",
                    tokens = new { agent = Lab.Agents.Contains(host) ? AppToken : "" },
                },
            };
            File.WriteAllText($"{host.Name}.json", JsonSerializer.Serialize(configuration));
            return ["consul", "agent", $"-config-file={host.Name}.json"];
        }

        public override async Task AddUsersAsync()
        {
            using var consul = ConnectToConsul(Lab.Members[0]);
            await AddTokenAsync(consul);
        }

        protected override async Task<bool?> ProbeAsync(LabHost member)
        {
            using var consul = ConnectToConsul(member);
            var leader = await consul.GetFromJsonAsync<string>("status/leader");
            return string.IsNullOrEmpty(leader) ? null : leader == $"{member.Address}:8300";
        }
    }

    /// <summary>ZooKeeper with the timing of its sample configuration. Only probes use its plaintext port.</summary>
    private sealed class ZooKeeper : Store
    {
        private static readonly string[] Jars = ["zookeeper", "netty-codec", "netty-resolver", "slf4j-simple"];

        public override string[] Prepare(LabHost member)
        {
            Directory.CreateDirectory(member.DataDirectory);
            File.WriteAllText($"{member.DataDirectory}/myid", $"{member.Number}");
            File.WriteAllLines(
                $"{member.Name}.cfg",
                [
                    "tickTime=2000",
                    "initLimit=10",
                    "syncLimit=5",
                    "admin.enableServer=false",
                    $"dataDir={member.DataDirectory}",
                    "clientPort=2181",
                    "secureClientPort=2281",
                    "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
                    "ssl.keyStore.location=member.pem",
                    "ssl.trustStore.location=ca.crt",
                    "ssl.trustStore.type=PEM",
                    "sslQuorum=true",
                    "ssl.quorum.keyStore.location=member.pem",
                    "ssl.quorum.trustStore.location=ca.crt",
                    "ssl.quorum.trustStore.type=PEM",
                    .. Lab.Members.Select(host => $"server.{host.Number}={host.Address}:2888:3888"),
                ]
            );
            return
            [
                "java",
                "-Xmx384m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-XX:-UsePerfData",
                "-cp",
                string.Join(':', Jars.Select(jar => $"/usr/share/java/{jar}.jar")),
                "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                $"./{member.Name}.cfg",
            ];
        }

        // ZooKeeper has no list of users. The ACLs of the programs' znodes name their certificate.
        public override Task AddUsersAsync() => Task.CompletedTask;

        protected override async Task<bool?> ProbeAsync(LabHost member)
        {
            using var connection = new TcpClient();
            await connection.ConnectAsync(member.Address, 2181);
            await connection.GetStream().WriteAsync("srvr"u8.ToArray());
            using var reader = new StreamReader(connection.GetStream());
            var reply = await reader.ReadToEndAsync();
            return reply.Contains("Mode: ", StringComparison.Ordinal)
                ? reply.Contains("Mode: leader", StringComparison.Ordinal)
                : null;
        }
    }
}
