using System.Buffers.Binary;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.Etcd.Routing;
using Paxosstorepb;
using static PaxosStore.Cluster.Tests.Pressure.PressureData;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>
/// Attacks each gRPC method of the API's assembly, and each route of the JSON gateway. A method without a form of its
/// own gets a request in which every text is large.
/// </summary>
internal static class EtcdAttacks
{
    private const int TextBytes = 400_000;

    private static readonly JsonFormatter Json = new(JsonFormatter.Settings.Default);
    private static readonly string[] EndsTheTest = ["Auth/AuthDisable", "Apis/Switch", "History/Erase"];
    private static readonly string[] Streams = ["KV/RangeStream", "Watch/Watch", "Maintenance/Snapshot"];

    public static IEnumerable<Attack> All =>
        from method in typeof(EtcdApi).Assembly.GetTypes().SelectMany(GetMethods)
        let name = $"{method.Service.Name}/{method.Name}"
        from form in GetForms(name, method)
        from attack in Over(method, $"{name}{form.Name}", form.Build)
        select attack with
        {
            OnlyWithoutRights = EndsTheTest.Contains(name),
            NeedsChurn = Streams.Contains(name),
            Writes = method.Service.Name is "KV" or "Lease" or "Lock" or "Election" || name == "History/Revert",
        };

    public static RangeRequest Everything => new() { Key = Text(Root), RangeEnd = EndOf(Root) };

    private static RangeRequest TinyKeys => new() { Key = Text(Tiny), RangeEnd = EndOf(Tiny) };

    /// <summary>Frames messages for gRPC.</summary>
    public static byte[] Frame(params IEnumerable<IMessage> messages)
    {
        using var frames = new MemoryStream();
        var header = new byte[5];
        foreach (var message in messages)
        {
            BinaryPrimitives.WriteInt32BigEndian(header.AsSpan(1), message.CalculateSize());
            frames.Write(header);
            frames.Write(message.ToByteArray());
        }

        return frames.ToArray();
    }

    private static IEnumerable<MethodDescriptor> GetMethods(Type type) =>
        type.GetProperty("Descriptor") is { } property && property.PropertyType == typeof(ServiceDescriptor)
            ? ((ServiceDescriptor)property.GetValue(null)!).Methods
            : [];

    private static IEnumerable<Attack> Over(MethodDescriptor method, string name, Func<IEnumerable<IMessage>> build)
    {
        var fullName = $"{method.Service.FullName}/{method.Name}";
        yield return new Attack($"grpc {name}", () =>
        {
            var frames = Frame(build());
            return attacker => attacker.CallAsync(fullName, frames);
        });
        if (GatewayRoutes.All.FirstOrDefault(route => route.Value == fullName).Key is { } path)
        {
            yield return new Attack($"json {name}", () =>
            {
                var body = Encoding.UTF8.GetBytes(
                    string.Concat(build().Take(5_000).Select(message => Json.Format(message)))
                );
                return attacker => attacker.SendAsync("POST", attacker.Member.Etcd, $"/v3/{path}", body);
            });
        }
    }

    private static (string Name, Func<IEnumerable<IMessage>> Build)[] GetForms(string name, MethodDescriptor method) =>
        name switch
        {
            "KV/Range" => [("", () => [Everything]), (" sorted", () => [Sorted()])],
            "KV/RangeStream" => [("", () => [Everything])],
            "KV/Put" => [("", () => [
                        new PutRequest
                        {
                            Key = Text(Junk),
                            Value = Bytes(1_500_000),
                            PrevKv = true,
                        },
                    ])],
            "KV/DeleteRange" => [("", () => [
                        new DeleteRangeRequest
                        {
                            Key = Text(Tiny),
                            RangeEnd = EndOf(Tiny),
                            PrevKv = true,
                        },
                    ])],
            "KV/Txn" =>
            [
                (" reads", () => [Txn(Enumerable.Repeat(new RequestOp { RequestRange = TinyKeys }, 128))]),
                (" logged reads", () => [Txn([PutJunk(), new RequestOp { RequestRange = Limited(99_000) }])]),
                (" logged sorts", () =>
                    [Txn([PutJunk(), .. Enumerable.Repeat(new RequestOp { RequestRange = Sorted() }, 4)])]
                ),
                (" empty fields", () => [new TxnRequest { Compare = { Enumerable.Repeat(new Compare(), 700_000) } }]),
            ],
            "Watch/Watch" =>
            [
                (" history", () => [WatchAll(startRevision: 1), WatchAll(startRevision: 0)]),
                (" many", () => Enumerable.Repeat(WatchAll(startRevision: 0), 20_000)),
            ],
            "Lease/LeaseGrant" => [("", () => [new LeaseGrantRequest { TTL = 2 }])],
            "Lease/LeaseRevoke" => [("", () => [new LeaseRevokeRequest { ID = LargeLease }])],
            "Lease/LeaseKeepAlive" =>
            [
                ("", () => Enumerable.Repeat(new LeaseKeepAliveRequest { ID = LargeLease }, 20_000)),
            ],
            "Lease/LeaseTimeToLive" => [("", () => [new LeaseTimeToLiveRequest { ID = LargeLease, Keys = true }])],
            "Lock/Lock" => [("", () => [new V3Lockpb.LockRequest { Name = TinyQueue, Lease = LargeLease }])],
            "Election/Campaign" =>
            [
                ("", () => [new V3Electionpb.CampaignRequest { Name = TinyQueue, Lease = LargeLease }]),
            ],
            "Election/Leader" or "Election/Observe" =>
            [
                ("", () => [new V3Electionpb.LeaderRequest { Name = TinyQueue }]),
            ],
            "History/Changes" =>
            [
                ("", () => [new ChangesRequest { Limit = int.MaxValue }]),
                (" no match", () => [new ChangesRequest { Prefix = Text("no match"), Limit = int.MaxValue }]),
            ],
            "History/Versions" =>
            [
                ("", () => [new VersionsRequest { Selection = Under(Root), Limit = int.MaxValue }]),
                (" znodes", () => [new VersionsRequest { Selection = Under("/"), Limit = int.MaxValue }]),
            ],
            "History/List" =>
            [
                ("", () => [new ListRequest { Selection = Under(Root) }]),
                (" at a time", () => [new ListRequest { Selection = Under(Root), UnixMs = 1 }]),
                (" znodes", () => [new ListRequest { Selection = Under("/") }]),
            ],
            "History/Revert" =>
            [
                ("", () => [new RevertRequest { Entries = { Enumerable.Range(0, 500).Select(RevertJunk) } }]),
                (" empty fields", () =>
                    [new RevertRequest { Entries = { Enumerable.Repeat(new WireEntry(), 700_000) } }]
                ),
            ],
            "Auth/Authenticate" => [("", () => [new AuthenticateRequest { Name = "root", Password = "wrong" }])],
            "Auth/UserAdd" => [("", () => [new AuthUserAddRequest { Name = new('u', 30_000), Password = "p" }])],
            _ => [("", () => [Inflate(method.InputType)])],
        };

    private static ByteString TinyQueue => Text(Tiny.TrimEnd('/'));

    private static Selection Under(string prefix) =>
        new()
        {
            Name = Text(prefix),
            IsPrefix = true,
            Znodes = prefix == "/",
        };

    private static WireEntry RevertJunk(int number) =>
        new()
        {
            Name = Text($"{Junk}{number}"),
            Content = new WireContent { Value = Bytes(3_000) },
        };

    private static RangeRequest Limited(int limit) => new(TinyKeys) { Limit = limit };

    private static RangeRequest Sorted() =>
        new(Limited(1))
        {
            SortTarget = RangeRequest.Types.SortTarget.Mod,
            SortOrder = RangeRequest.Types.SortOrder.Descend,
        };

    private static RequestOp PutJunk() => new() { RequestPut = new PutRequest { Key = Text(Junk) } };

    private static TxnRequest Txn(IEnumerable<RequestOp> ops) => new() { Success = { ops } };

    private static WatchRequest WatchAll(long startRevision) =>
        new()
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = Text(Root),
                RangeEnd = EndOf(Root),
                StartRevision = startRevision,
                PrevKv = true,
            },
        };

    private static IMessage Inflate(MessageDescriptor type)
    {
        var message = type.Parser.ParseFrom([]);
        foreach (var field in type.Fields.InDeclarationOrder())
        {
            object? value = field.FieldType switch
            {
                FieldType.String => new string('j', field.IsRepeated ? 1 : TextBytes),
                FieldType.Bytes => Text(Junk + new string('j', TextBytes)),
                FieldType.Message => Inflate(field.MessageType),
                _ => null,
            };
            if (value is not null && field.IsRepeated)
            {
                var list = (System.Collections.IList)field.Accessor.GetValue(message);
                for (var i = 0; i < TextBytes / 4; i++)
                {
                    list.Add(value);
                }
            }
            else if (value is not null)
            {
                field.Accessor.SetValue(message, value);
            }
        }

        return message;
    }
}
