using System.Text;
using System.Text.Json;
using Authpb;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace PaxosStore.Dashboard.Tests;

/// <summary>Prepares and inspects a cluster through its APIs.</summary>
internal static class StoreSetup
{
    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static Task SetAsync(this AllApisCluster cluster, string key, string value, long lease = 0) =>
        cluster.SetAsync(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), lease);

    public static async Task SetAsync(this AllApisCluster cluster, byte[] key, byte[] value, long lease = 0) =>
        await cluster.Grpc.Kv.PutAsync(
            new PutRequest
            {
                Key = ByteString.CopyFrom(key),
                Value = ByteString.CopyFrom(value),
                Lease = lease,
            }
        );

    public static async Task<Mvccpb.KeyValue?> GetAsync(
        this AllApisCluster cluster,
        ByteString key,
        Metadata? token = null
    ) => (await cluster.Grpc.Kv.RangeAsync(new RangeRequest { Key = key }, token)).Kvs.SingleOrDefault();

    public static async Task<string?> GetAsync(this AllApisCluster cluster, string key, Metadata? token = null) =>
        (await cluster.GetAsync(Bytes(key), token))?.Value.ToStringUtf8();

    public static async Task SetManyAsync(this AllApisCluster cluster, int count, Func<int, string> key, string value)
    {
        await Parallel.ForEachAsync(
            Enumerable.Range(0, count).Chunk(128),
            new ParallelOptions { MaxDegreeOfParallelism = 16 },
            async (chunk, cancellation) =>
            {
                var puts = chunk.Select(i => new PutRequest { Key = Bytes(key(i)), Value = Bytes(value) });
                var txn = new TxnRequest { Success = { puts.Select(put => new RequestOp { RequestPut = put }) } };
                await cluster.Grpc.Kv.TxnAsync(txn, cancellationToken: cancellation);
            }
        );
    }

    public static async Task<long> GrantLeaseAsync(this AllApisCluster cluster) =>
        (await cluster.Grpc.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 })).ID;

    /// <summary>Adds a user with the password <c>secret</c>, and a role of the same name.</summary>
    public static async Task AddUserAsync(this AllApisCluster cluster, string name, params Permission[] permissions)
    {
        var auth = cluster.Grpc.Auth;
        await auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = "secret" });
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = name });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
        foreach (var permission in permissions)
        {
            await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = name, Perm = permission });
        }
    }

    /// <summary>Returns a permission for the keys under <c>FOLDER/</c>.</summary>
    public static Permission Folder(string folder, Permission.Types.Type type) =>
        new()
        {
            Key = Bytes(folder + "/"),
            RangeEnd = Bytes(folder + "0"),
            PermType = type,
        };

    public static async Task<Metadata> RootTokenAsync(this AllApisCluster cluster)
    {
        var reply = await cluster.Grpc.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "root", Password = "secret" }
        );
        return new Metadata { { "token", reply.Token } };
    }

    public static Task<string> PutJsonAsync(this AllApisCluster cluster, string path, object body) =>
        cluster.PutAsync(path, JsonSerializer.Serialize(body));

    public static Task RegisterAsync(
        this AllApisCluster cluster,
        string service,
        int node,
        string status = "passing",
        string output = "HTTP GET /health: 200 OK"
    ) =>
        cluster.PutJsonAsync(
            "catalog/register",
            new
            {
                Node = $"app-{node}",
                Address = $"10.0.4.{node + 10}",
                Service = new
                {
                    ID = $"{service}-{node}",
                    Service = service,
                    Port = 8080,
                    Tags = (string[])["v2"],
                },
                Check = new
                {
                    CheckID = $"{service}-{node}-http",
                    Name = "HTTP health",
                    ServiceID = $"{service}-{node}",
                    Status = status,
                    Output = output,
                },
            }
        );

    public static string Field(string json, string name) => JsonElement.Parse(json).GetProperty(name).GetString()!;
}
