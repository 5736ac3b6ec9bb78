using System.Diagnostics;
using Authpb;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Loads for etcd's gRPC API. Each request picks one of <paramref name="keys"/> keys at random.</summary>
internal sealed class EtcdApi(Security? security, int keys = 10_000, int valueBytes = ClientApi.ValueBytes) : ClientApi
{
    private static readonly ByteString Prefix = ByteString.CopyFromUtf8("load/");
    private static readonly ByteString PrefixEnd = ByteString.CopyFromUtf8("load0");

    private readonly ByteString _value = ByteString.CopyFrom(CreateValue(valueBytes));

    public override IReadOnlyList<string> Operations { get; } =
    ["put", "range", "range-serializable", "txn", "mixed", "watch", "lease", "connect"];

    public override Security? Security => security;

    /// <summary>Gets the length of each key.</summary>
    public int KeyBytes { get; init; } = 21;

    /// <summary>Gets the size of all keys and their current values.</summary>
    public long DataBytes => (long)keys * (KeyBytes + valueBytes);

    private static DateTime Deadline => TimeProvider.System.GetUtcNow().UtcDateTime + Timeout;

    public override async Task ProbeAsync(MemberPlan member)
    {
        using var connection = new EtcdConnection(member.ClientPort, security);
        await ProbeAsync(connection);
    }

    public override async Task<bool> IsLeaderAsync(MemberPlan member)
    {
        using var connection = new EtcdConnection(member.ClientPort, security);
        var status = await connection.Maintenance.StatusAsync(new StatusRequest(), deadline: Deadline);
        return status.Leader == status.Header.MemberId;
    }

    public override async Task HoldLeaseAsync(int port, PeriodicTimer renewals)
    {
        using var connection = new EtcdConnection(port, security);
        var lease = await connection.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 30 }, deadline: Deadline);
        using var stream = connection.Lease.LeaseKeepAlive();
        while (await renewals.WaitForNextTickAsync())
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease.ID });
            if (!await stream.ResponseStream.MoveNext().WaitAsync(Timeout) || stream.ResponseStream.Current.TTL <= 0)
            {
                throw new InvalidOperationException("the lease has ended");
            }
        }

        await connection.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease.ID }, deadline: Deadline);
    }

    public override async Task AddUsersAsync(int port)
    {
        if (security is null)
        {
            return;
        }

        using var connection = new EtcdConnection(port, security);
        var auth = connection.Auth;
        var permission = new Permission
        {
            PermType = Permission.Types.Type.Readwrite,
            Key = Prefix,
            RangeEnd = PrefixEnd,
        };
        await auth.RoleAddAsync(new() { Name = Security.App }, deadline: Deadline);
        await auth.RoleGrantPermissionAsync(new() { Name = Security.App, Perm = permission }, deadline: Deadline);
        foreach (var user in (string[])[Security.Root, Security.App])
        {
            await auth.UserAddAsync(new() { Name = user, Password = "secret" }, deadline: Deadline);
            await auth.UserGrantRoleAsync(new() { User = user, Role = user }, deadline: Deadline);
        }

        await auth.AuthEnableAsync(new(), deadline: Deadline);
    }

    public override Task FillAsync(int port) => FillAsync(port, first: 0);

    /// <summary>Writes the keys from an index on, with four writers and in transactions of 100 puts.</summary>
    /// <returns>The longest time without any reply, in milliseconds.</returns>
    public async Task<double> FillAsync(int port, int first)
    {
        var pauses = new PauseMeter();
        using var connection = new EtcdConnection(port, security);
        await Parallel.ForEachAsync(
            Enumerable.Range(first, keys - first).Chunk(100),
            new ParallelOptions { MaxDegreeOfParallelism = 4 },
            async (chunk, cancellation) =>
            {
                var puts = chunk.Select(i => new RequestOp { RequestPut = Put(Key(i)) });
                await connection.Kv.TxnAsync(new TxnRequest { Success = { puts } }, null, Deadline, cancellation);
                pauses.OnReply();
            }
        );
        return pauses.LongestMs;
    }

    /// <summary>Compacts all history.</summary>
    public async Task CompactAsync(int port)
    {
        using var connection = new EtcdConnection(port, security);
        var read = await connection.Kv.RangeAsync(new RangeRequest { Key = Prefix }, deadline: Deadline);
        await connection.Kv.CompactAsync(new CompactionRequest { Revision = read.Header.Revision }, deadline: Deadline);
    }

    /// <summary>Throws unless the store holds all keys.</summary>
    public async Task VerifyKeysAsync(int port)
    {
        using var connection = new EtcdConnection(port, security);
        var request = new RangeRequest
        {
            Key = Prefix,
            RangeEnd = PrefixEnd,
            CountOnly = true,
        };
        var count = (await connection.Kv.RangeAsync(request, deadline: Deadline)).Count;
        if (count != keys)
        {
            throw new InvalidOperationException($"the store holds {count:N0} of {keys:N0} keys");
        }
    }

    public override IClients CreateClients(Load load, int[] ports) => new Clients(this, load, ports);

    private static async Task ProbeAsync(EtcdConnection connection) =>
        await connection.Kv.RangeAsync(new RangeRequest { Key = Prefix }, deadline: Deadline);

    private ByteString Key(int index) =>
        ByteString.CopyFromUtf8("load/" + $"{index:x}".PadLeft(KeyBytes - Prefix.Length, '0'));

    private ByteString RandomKey() => Key(Random.Shared.Next(keys));

    private PutRequest Put(ByteString key) => new() { Key = key, Value = _value };

    private TxnRequest CompareAndPut(ByteString key) =>
        new()
        {
            Compare =
            {
                new Compare
                {
                    Key = key,
                    Target = Compare.Types.CompareTarget.Version,
                    Result = Compare.Types.CompareResult.Greater,
                    Version = 0,
                },
            },
            Success = { new RequestOp { RequestPut = Put(key) } },
            Failure = { new RequestOp { RequestRange = new RangeRequest { Key = key } } },
        };

    private sealed class Clients(EtcdApi api, Load load, int[] ports) : IClients
    {
        private const int ClientsPerConnection = 10;
        private const int Watchers = 100;

        private readonly EtcdConnection[] _connections =
        [
            .. Enumerable
                .Range(0, (load.Clients + ClientsPerConnection - 1) / ClientsPerConnection)
                .Select(i => new EtcdConnection(ports[i % ports.Length], api.Security, Security.App)),
        ];
        private readonly List<Task> _watchers = [];
        private long _missingEvents;

        public async Task ConnectAsync()
        {
            await Task.WhenAll(_connections.Select(ProbeAsync));
            for (var i = 0; load.Operation == "watch" && i < Watchers; i++)
            {
                var call = _connections[i % _connections.Length].Watch.Watch();
                var create = new WatchCreateRequest { Key = Prefix, RangeEnd = PrefixEnd };
                await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
                await call.ResponseStream.MoveNext();
                _watchers.Add(CountEventsAsync(call.ResponseStream));
            }
        }

        public async ValueTask SendAsync(int client)
        {
            var connection = _connections[client % _connections.Length];
            var key = api.RandomKey();
            switch (load.Operation)
            {
                case "put" or "watch":
                case "mixed" when Random.Shared.Next(5) == 0:
                    await connection.Kv.PutAsync(api.Put(key), deadline: Deadline);
                    Interlocked.Add(ref _missingEvents, _watchers.Count);
                    break;
                case "txn":
                    await connection.Kv.TxnAsync(api.CompareAndPut(key), deadline: Deadline);
                    break;
                case "lease":
                    var leases = connection.Lease;
                    var lease = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 }, deadline: Deadline);
                    await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease.ID }, deadline: Deadline);
                    break;
                case "connect":
                    using (var opened = new EtcdConnection(ports[client % ports.Length], api.Security, Security.App))
                    {
                        await opened.Kv.RangeAsync(new() { Key = key, Serializable = true }, deadline: Deadline);
                    }

                    break;
                default:
                    var range = new RangeRequest { Key = key, Serializable = load.Operation == "range-serializable" };
                    if ((await connection.Kv.RangeAsync(range, deadline: Deadline)).Kvs.Count != 1)
                    {
                        throw new InvalidOperationException($"the key {key.ToStringUtf8()} is missing");
                    }

                    break;
            }
        }

        public async Task DrainAsync()
        {
            var stopwatch = Stopwatch.StartNew();
            while (Interlocked.Read(ref _missingEvents) is > 0 and var missing)
            {
                if (stopwatch.Elapsed > 3 * Timeout)
                {
                    var cause = _watchers.Find(watcher => watcher.IsFaulted)?.Exception?.InnerException?.Message;
                    throw new TimeoutException($"{missing:N0} watch events did not arrive. {cause}");
                }

                await Task.Delay(1);
            }
        }

        /// <summary>Closes the connections, which also ends the watches.</summary>
        public void Dispose() => Array.ForEach(_connections, connection => connection.Dispose());

        private async Task CountEventsAsync(IAsyncStreamReader<WatchResponse> responses)
        {
            while (await responses.MoveNext())
            {
                Interlocked.Add(ref _missingEvents, -responses.Current.Events.Count);
            }
        }
    }
}
