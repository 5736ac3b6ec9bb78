using System.Net.Security;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using PaxosStore.Testing.History;
using ClusterApi = Etcdserverpb.Cluster;

namespace PaxosStore.Testing.Processes;

/// <summary>A separate connection to one member.</summary>
internal sealed class MemberClient : IDisposable
{
    private static readonly byte[] FromFirstKey = [0];
    private readonly GrpcChannel _channel;
    private readonly Paxosstorepb.Apis.ApisClient _apis;

    public MemberClient(
        string name,
        string url,
        SslClientAuthenticationOptions? tls = null,
        Func<string?>? token = null,
        TimeSpan? connectTimeout = null
    )
    {
        Name = name;
        var handler = new SocketsHttpHandler
        {
            EnableMultipleHttp2Connections = false,
            ConnectTimeout = connectTimeout ?? TimeSpan.FromSeconds(2),
        };
        if (tls is not null)
        {
            handler.SslOptions = tls;
        }

        _channel = GrpcChannel.ForAddress(
            url,
            new GrpcChannelOptions
            {
                MaxReceiveMessageSize = null,
                HttpHandler = handler,
                DisposeHttpClient = true,

                // Reconnect soon after a member's restart. The default backoff of one second would inflate the measured
                // downtime.
                InitialReconnectBackoff = TimeSpan.FromMilliseconds(20),
                MaxReconnectBackoff = TimeSpan.FromMilliseconds(100),
            }
        );
        var calls = token is null
            ? _channel.CreateCallInvoker()
            : _channel.Intercept(metadata => WithToken(metadata, token()));
        _apis = new Paxosstorepb.Apis.ApisClient(calls);
        Kv = new KV.KVClient(calls);
        Watch = new Watch.WatchClient(calls);
        Lease = new Lease.LeaseClient(calls);
        Maintenance = new Maintenance.MaintenanceClient(calls);
        Cluster = new ClusterApi.ClusterClient(calls);
        Auth = new Auth.AuthClient(calls);
        Locks = new V3Lockpb.Lock.LockClient(calls);
    }

    public string Name { get; }

    /// <summary>Gets a value indicating whether calls may still fail because an earlier connection failed.</summary>
    public bool IsReconnecting => _channel.State is ConnectivityState.TransientFailure or ConnectivityState.Connecting;

    public KV.KVClient Kv { get; }

    public Watch.WatchClient Watch { get; }

    public Lease.LeaseClient Lease { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    public ClusterApi.ClusterClient Cluster { get; }

    public Auth.AuthClient Auth { get; }

    public V3Lockpb.Lock.LockClient Locks { get; }

    /// <summary>Returns the deadline of a call that begins now and may take <paramref name="limit"/>.</summary>
    public static DateTime Within(TimeSpan limit) => TimeProvider.System.GetUtcNow().UtcDateTime + limit;

    /// <summary>Makes a linearizable read and returns the store's revision.</summary>
    public async Task<long> ReadRevisionAsync(TimeSpan limit)
    {
        var reply = await Kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8("health") },
            deadline: Within(limit)
        );
        return reply.Header.Revision;
    }

    /// <summary>Renews a lease once, on a stream of its own.</summary>
    public async Task<LeaseKeepAliveResponse> KeepAliveAsync(long lease, TimeSpan limit)
    {
        using var call = Lease.LeaseKeepAlive(deadline: Within(limit));
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
        return await call.ResponseStream.MoveNext(CancellationToken.None)
            ? call.ResponseStream.Current
            : throw new RpcException(new Status(StatusCode.Unknown, "the stream ended without an answer"));
    }

    /// <summary>
    /// Returns the whole log, from a watch on all keys from the first revision up to <paramref name="upTo"/>, which
    /// must have changed a key. The default is the current revision.
    /// </summary>
    public async Task<LogDump> DumpAsync(TimeSpan limit, long? upTo = null, long first = 2)
    {
        var last = upTo ?? await ReadRevisionAsync(limit);
        var changes = new List<KeyChange>();
        if (last < first)
        {
            return new LogDump(changes, first, last);
        }

        using var call = Watch.Watch(deadline: Within(limit));
        await call.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = ByteString.CopyFrom(FromFirstKey),
                    RangeEnd = ByteString.CopyFrom(FromFirstKey),
                    StartRevision = first,
                },
            }
        );
        while (changes.Count == 0 || changes[^1].Revision < last)
        {
            if (
                !await call.ResponseStream.MoveNext(CancellationToken.None)
                || call.ResponseStream.Current is { Canceled: true }
            )
            {
                throw new InvalidOperationException(
                    $"{Name} ended the watch from revision {first}: {call.ResponseStream.Current}"
                );
            }

            foreach (var change in call.ResponseStream.Current.Events)
            {
                var value = change.Type == Mvccpb.Event.Types.EventType.Delete ? null : change.Kv.Value.ToStringUtf8();
                changes.Add(new KeyChange(change.Kv.ModRevision, change.Kv.Key.ToStringUtf8(), value));
            }
        }

        // The last reply may also hold later changes, and the members' logs would then seem to differ.
        changes.RemoveAll(change => change.Revision > last);
        return new LogDump(changes, first, last);
    }

    private static Metadata WithToken(Metadata metadata, string? token)
    {
        if (token is not null)
        {
            metadata.Add("token", token);
        }

        return metadata;
    }

    /// <summary>Makes the whole key space the root of the Consul API.</summary>
    public async Task ShareAllKeysAsync() => await _apis.SetConsulRootAsync(new() { Root = "" });

    /// <summary>Enables authentication in all APIs. The user <c>root</c> must exist. Returns its token.</summary>
    public async Task<string> CloseAllApisAsync(string rootPassword)
    {
        await _apis.SwitchAsync(new() { Api = Paxosstorepb.ApiName.Etcd, Close = true });
        var reply = await Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = rootPassword });
        return reply.Token;
    }

    public void Dispose() => _channel.Dispose();
}
