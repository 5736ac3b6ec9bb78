using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using V3Lockpb;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Uses etcd's leases and its Lock service. Each request goes to a random member.</summary>
internal sealed class EtcdLockClient(ClusterAccess access, Random random) : ISessionClient
{
    private readonly Connections _connections = new(access.Cluster);
    private long _lease;
    private ByteString _key = ByteString.Empty;

    public ClientKind Kind => ClientKind.Etcd;

    public string SessionId => $"{_lease:x}";

    private static DateTime Deadline => MemberClient.Within(ClusterAccess.Timeout);

    private MemberClient Member => _connections.Any(random);

    public async Task<SessionReply> OpenAsync(string name, TimeSpan timeout)
    {
        var request = new LeaseGrantRequest { TTL = (long)timeout.TotalSeconds };
        var reply = await Member.Lease.LeaseGrantAsync(request, deadline: Deadline);
        _lease = reply.ID;
        return new SessionReply(Timeout: TimeSpan.FromSeconds(reply.TTL));
    }

    public async Task<SessionReply> RenewAsync()
    {
        try
        {
            var reply = await Member.KeepAliveAsync(_lease, ClusterAccess.Timeout);
            return new SessionReply(reply.TTL > 0, TimeSpan.FromSeconds(reply.TTL));
        }
        catch (InvalidOperationException e)
        {
            throw new IOException("the stream ended during a write", e);
        }
    }

    public async Task<SessionReply> CloseAsync()
    {
        try
        {
            await Member.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = _lease }, deadline: Deadline);
            return new SessionReply();
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.NotFound)
        {
            return new SessionReply(Succeeded: false);
        }
    }

    /// <summary>Waits for the lock, and reads the create revision of its key, which is the fencing token.</summary>
    public async Task<SessionReply> AcquireAsync(string name)
    {
        var member = Member;
        var request = new LockRequest { Name = ByteString.CopyFromUtf8(name), Lease = _lease };
        _key = (await member.Locks.LockAsync(request, deadline: Deadline)).Key;
        var reply = await member.Kv.RangeAsync(new RangeRequest { Key = _key }, deadline: Deadline);
        return reply.Kvs is [var entry]
            ? new SessionReply(Token: entry.CreateRevision)
            : new SessionReply(Succeeded: false);
    }

    public async Task<SessionReply> ReleaseAsync(string name)
    {
        await Member.Locks.UnlockAsync(new UnlockRequest { Key = _key }, deadline: Deadline);
        return new SessionReply();
    }

    public async Task<SessionReply> InspectAsync(string name)
    {
        var request = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8(name + "/"),
            RangeEnd = RecordingClient.PrefixEnd(name + "/"),
        };
        var reply = await Member.Kv.RangeAsync(request, deadline: Deadline);
        return new SessionReply(Holder: reply.Kvs.MinBy(kv => kv.CreateRevision) is { } kv ? $"{kv.Lease:x}" : null);
    }

    public void Abandon()
    {
        // Only requests renew a lease.
    }

    public void Dispose() => _connections.Dispose();
}
