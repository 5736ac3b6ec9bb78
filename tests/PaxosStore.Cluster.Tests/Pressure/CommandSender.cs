using System.Collections.Immutable;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>Sends a generated command as one user's request that makes a member propose it.</summary>
internal sealed class CommandSender(MemberClient etcd, MemberPorts ports, Identity user) : IDisposable
{
    private const int MaxTxnOps = 64;
    private const int MaxNameLength = 1_024;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private readonly Metadata _token = [new("token", user.Token!)];
    private readonly HttpClient _consul = new()
    {
        BaseAddress = new Uri($"http://127.0.0.1:{ports.Consul}/v1/"),
        DefaultRequestHeaders = { { "X-Consul-Token", user.Token } },
        Timeout = Timeout,
    };

    /// <summary>Gets the commands whose size a client chooses, and that it can send.</summary>
    public static ImmutableArray<Type> Commands { get; } =
    [
        typeof(CatalogRegisterCommand),
        typeof(ZnodeWriteCommand),
        typeof(WriteCommand),
        typeof(CatalogDeregisterCommand),
        typeof(SessionCreateCommand),
        typeof(ConsulTxnCommand),
    ];

    /// <summary>Returns whether the member accepted the request. A member under attack may refuse any.</summary>
    public async Task<bool> TrySendAsync(KvCommand command)
    {
        try
        {
            return await SendAsync(command);
        }
        catch (Exception e)
            when (e
                    is RpcException
                        or HttpRequestException
                        or IOException
                        or SocketException
                        or OperationCanceledException
                        or TimeoutException
            )
        {
            return false;
        }
    }

    public void Dispose() => _consul.Dispose();

    private static string Text(ReadOnlyMemory<byte>? bytes) => Encoding.UTF8.GetString(bytes.GetValueOrDefault().Span);

    private static ByteString Key(ReadOnlyMemory<byte> key, int number = 0) =>
        ByteString.CopyFromUtf8($"{PressureData.Root}{Text(key)}{(number > 0 ? number : "")}");

    /// <summary>The API refuses duplicate keys and long lists, so puts are numbered and lists nested.</summary>
    private static RequestOp ToRequest(KvOp op, int number) =>
        op switch
        {
            PutOp put => new()
            {
                RequestPut = new()
                {
                    Key = Key(put.Key, number),
                    Value = ByteString.CopyFrom(put.Value.Span),
                    PrevKv = put.PreviousKv,
                },
            },
            DeleteRangeOp delete => new()
            {
                RequestDeleteRange = new()
                {
                    Key = Key(delete.Range.Start),
                    RangeEnd = PressureData.EndOf(PressureData.Root),
                    PrevKv = delete.PreviousKvs,
                },
            },
            TxnOp txn => new() { RequestTxn = Nest([.. txn.Success.Concat(txn.Failure).Select(ToRequest)]) },
            _ => new() { RequestRange = EtcdAttacks.Everything },
        };

    private static TxnRequest Nest(RequestOp[] ops) =>
        ops.Length <= MaxTxnOps
            ? new TxnRequest { Success = { ops } }
            : Nest([.. ops.Chunk(MaxTxnOps / 2).Select(chunk => new RequestOp { RequestTxn = Nest(chunk) })]);

    private static ZkRequest ToRequest(ZnodeOp op) =>
        op switch
        {
            ZnodeCreate create => new(
                ZkOp.Create,
                create.Path,
                Text(create.Data),
                ToAcl(create.Acl),
                (ZkMode)((int)create.Mode % 4)
            ),
            ZnodeSetData set => ZkRequest.SetData(set.Path, Text(set.Data)),
            ZnodeSetAcl set => ZkRequest.SetAcl(set.Path, ToAcl(set.Acl)),
            ZnodeDelete => ZkRequest.Delete(op.Path),
            _ => ZkRequest.Check(op.Path, ZnodeOp.AnyVersion),
        };

    // The last entry lets the other callers reach the znode.
    private static ZkAcl[] ToAcl(ImmutableArray<AclEntry> acl) =>
        [.. acl.Select(entry => new ZkAcl(ZkAcl.All, entry.Id.Scheme, entry.Id.Id)), ZkAcl.World()];

    private static string Clip(string name) => name[..Math.Min(name.Length, MaxNameLength)];

    private static object ToRegistration(CatalogRegisterCommand register) =>
        new
        {
            Node = Clip(register.Node.Name),
            register.Node.Address,
            SkipNodeUpdate = register.KeepsNode,
            Service = register.Service is { } service
                ? new
                {
                    ID = Clip(service.Id),
                    Service = Clip(service.Name),
                    service.Tags,
                    service.Address,
                }
                : null,
            Checks = register.Checks.Select(check => new
            {
                CheckID = Clip(check.Id),
                check.Name,
                ServiceID = Clip(check.ServiceId),
                check.Notes,
                check.Output,
                Status = check.Status == CheckStatus.Critical ? "critical" : "passing",
            }),
        };

    private static object ToOperation(ConsulKvOp op) =>
        new
        {
            KV = new
            {
                Verb = op.Verb switch
                {
                    <= ConsulVerb.Unlock => "set",
                    >= ConsulVerb.Delete => "delete-tree",
                    _ => "get-tree",
                },
                Key = Text(op.Key),
                Value = op.Value.ToArray(),
            },
        };

    private async Task<bool> SendAsync(KvCommand command) =>
        command switch
        {
            WriteCommand write => (
                await etcd.Kv.TxnAsync(Nest([ToRequest(write.Op, 0)]), _token, MemberClient.Within(Timeout))
            ).Succeeded,
            ZnodeWriteCommand write => await WriteZnodesAsync(write),
            CatalogRegisterCommand register => await PutAsync("catalog/register", ToRegistration(register)),
            CatalogDeregisterCommand remove => await PutAsync("catalog/deregister", remove),
            SessionCreateCommand { Session: var session } => await PutAsync(
                "session/create",
                new
                {
                    session.Name,
                    session.Node,
                    Checks = session.NodeChecks.Concat(session.ServiceChecks),
                }
            ),
            ConsulTxnCommand txn => await PutAsync("txn", txn.Ops.Take(MaxTxnOps).Select(ToOperation)),
            _ => throw new NotSupportedException($"{command.GetType().Name} has no request."),
        };

    private async Task<bool> PutAsync(string path, object body)
    {
        using var content = new StringContent(JsonSerializer.Serialize(body));
        using var reply = await _consul.PutAsync(path, content);
        return reply.IsSuccessStatusCode;
    }

    private async Task<bool> WriteZnodesAsync(ZnodeWriteCommand write)
    {
        using var client = await ZkClient.ConnectAsync(ports.ZooKeeper);
        var ops = write.Ops.Select(ToRequest).ToArray();
        ZkRequest[] requests =
        [
            ZkRequest.Auth($"{user.Name}:{Identity.Password}"),
            ZkRequest.Exists("/"),
            .. write.Ids.Select(id => ZkRequest.Auth(id.Id)),
            .. Array.Exists(ops, op => op.Op == ZkOp.SetAcl) ? ops.Take(MaxTxnOps) : [ZkRequest.Multi(ops)],
        ];
        ZkReply? reply = null;
        foreach (var request in requests)
        {
            await client.SendAsync(request);
            reply = await client.ReplyAsync() ?? throw new IOException("The member has closed the connection.");
        }

        return reply!.Error == ZkError.Ok && (reply.Results ?? []).All(result => result.Error == ZkError.Ok);
    }
}
