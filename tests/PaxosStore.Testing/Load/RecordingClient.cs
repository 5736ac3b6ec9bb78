using System.Net.Sockets;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>A logical client that performs operations and records their results.</summary>
internal sealed class RecordingClient(HistoryRecorder recorder)
{
    private const int LargeValueLength = 300;

    private static int _ids;
    private static long _values;
    private int _id = NextClientId();

    /// <summary>Returns an unused value for <see cref="Operation.Client"/>.</summary>
    public static int NextClientId() => Interlocked.Increment(ref _ids);

    /// <summary>
    /// Returns a value that no other operation of this process writes. Every second one is so long that a member keeps
    /// it in a value file.
    /// </summary>
    public static string UniqueValue()
    {
        var number = Interlocked.Increment(ref _values);
        return $"v{number}".PadRight(number % 2 == 0 ? LargeValueLength : 0, '.');
    }

    public Task<Operation> GetAsync(MemberClient member, string key, TimeSpan limit, bool serializable = false) =>
        PerformAsync(
            CreateOperation(member, OperationKind.Get, key) with
            {
                Serializable = serializable,
            },
            async draft =>
            {
                var request = new RangeRequest { Key = Bytes(key), Serializable = serializable };
                var reply = await member.Kv.RangeAsync(request, deadline: MemberClient.Within(limit));
                return draft with
                {
                    Revision = reply.Header.Revision,
                    Seen = reply.Kvs.FirstOrDefault()?.Value.ToStringUtf8(),
                };
            }
        );

    /// <summary>Reads all keys that begin with <paramref name="prefix"/>.</summary>
    public Task<Operation> RangeAsync(MemberClient member, string prefix, TimeSpan limit, bool serializable = false) =>
        PerformAsync(
            CreateOperation(member, OperationKind.Range, prefix) with
            {
                Serializable = serializable,
            },
            async draft =>
            {
                var request = new RangeRequest
                {
                    Key = Bytes(prefix),
                    RangeEnd = PrefixEnd(prefix),
                    Serializable = serializable,
                };
                var reply = await member.Kv.RangeAsync(request, deadline: MemberClient.Within(limit));
                var seen = reply
                    .Kvs.Select(kv => KeyValuePair.Create(kv.Key.ToStringUtf8(), kv.Value.ToStringUtf8()))
                    .ToArray();
                return draft with { Revision = reply.Header.Revision, SeenAll = seen };
            }
        );

    /// <summary>
    /// Writes a unique value of at least <paramref name="padding"/> characters, and attaches the key to
    /// <paramref name="lease"/> unless that is 0.
    /// </summary>
    public Task<Operation> PutAsync(MemberClient member, string key, TimeSpan limit, int padding = 0, long lease = 0) =>
        PerformAsync(
            CreateOperation(member, OperationKind.Put, key) with
            {
                Value = UniqueValue().PadRight(padding, '.'),
                Lease = lease,
            },
            async draft =>
            {
                var request = new PutRequest
                {
                    Key = Bytes(key),
                    Value = Bytes(draft.Value!),
                    Lease = lease,
                };
                var reply = await member.Kv.PutAsync(request, deadline: MemberClient.Within(limit));
                return draft with { Revision = reply.Header.Revision };
            }
        );

    public Task<Operation> CompareAndSetAsync(MemberClient member, string key, string? expected, TimeSpan limit) =>
        PerformAsync(
            CreateOperation(member, OperationKind.CompareAndSet, key) with
            {
                Value = UniqueValue(),
                Expected = expected,
            },
            async draft =>
            {
                var compare = new Compare { Key = Bytes(key), Result = Compare.Types.CompareResult.Equal };
                if (expected is null)
                {
                    compare.Target = Compare.Types.CompareTarget.Version;
                    compare.Version = 0;
                }
                else
                {
                    compare.Target = Compare.Types.CompareTarget.Value;
                    compare.Value = Bytes(expected);
                }

                var request = new TxnRequest
                {
                    Compare = { compare },
                    Success =
                    {
                        new RequestOp
                        {
                            RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(draft.Value!) },
                        },
                    },
                    Failure = { new RequestOp { RequestRange = new RangeRequest { Key = Bytes(key) } } },
                };
                var reply = await member.Kv.TxnAsync(request, deadline: MemberClient.Within(limit));
                var seen = reply.Succeeded
                    ? null
                    : reply.Responses[0].ResponseRange.Kvs.FirstOrDefault()?.Value.ToStringUtf8();
                return draft with { Revision = reply.Header.Revision, Succeeded = reply.Succeeded, Seen = seen };
            }
        );

    public Task<Operation> DeleteAsync(MemberClient member, string key, TimeSpan limit) =>
        PerformAsync(CreateOperation(member, OperationKind.Delete, key) with { Value = UniqueValue() }, async draft =>
        {
            var request = new TxnRequest
            {
                Success =
                {
                    new RequestOp
                    {
                        RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key), PrevKv = true },
                    },
                    new RequestOp
                    {
                        RequestPut = new PutRequest { Key = Bytes(draft.MarkerKey), Value = Bytes(draft.Value!) },
                    },
                },
            };
            var reply = await member.Kv.TxnAsync(request, deadline: MemberClient.Within(limit));
            var deleted = reply.Responses[0].ResponseDeleteRange;
            return draft with
            {
                Revision = reply.Header.Revision,
                Succeeded = deleted.Deleted > 0,
                Seen = deleted.PrevKvs.FirstOrDefault()?.Value.ToStringUtf8(),
            };
        });

    /// <summary>Grants a lease with an ID that the client chose.</summary>
    public Task<Operation> GrantAsync(MemberClient member, long lease, long seconds, TimeSpan limit) =>
        PerformAsync(CreateOperation(member, OperationKind.LeaseGrant, "") with { Lease = lease }, async draft =>
        {
            var reply = await member.Lease.LeaseGrantAsync(
                new LeaseGrantRequest { ID = lease, TTL = seconds },
                deadline: MemberClient.Within(limit)
            );
            return draft with { Revision = reply.Header.Revision, Ttl = reply.TTL, Succeeded = true };
        });

    public Task<Operation> KeepAliveAsync(MemberClient member, long lease, TimeSpan limit) =>
        PerformAsync(CreateOperation(member, OperationKind.LeaseKeepAlive, "") with { Lease = lease }, async draft =>
        {
            var reply = await member.KeepAliveAsync(lease, limit);
            return draft with { Revision = reply.Header.Revision, Ttl = reply.TTL, Succeeded = reply.TTL > 0 };
        });

    public Task<Operation> RevokeAsync(MemberClient member, long lease, TimeSpan limit) =>
        PerformAsync(CreateOperation(member, OperationKind.LeaseRevoke, "") with { Lease = lease }, async draft =>
        {
            var reply = await member.Lease.LeaseRevokeAsync(
                new LeaseRevokeRequest { ID = lease },
                deadline: MemberClient.Within(limit)
            );
            return draft with { Revision = reply.Header.Revision, Succeeded = true };
        });

    /// <summary>Returns the end of the range of all keys that begin with <paramref name="prefix"/>.</summary>
    public static ByteString PrefixEnd(string prefix)
    {
        var end = Bytes(prefix).ToByteArray();
        end[^1]++;
        return ByteString.CopyFrom(end);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>
    /// Returns the outcome after an error. A request that never left this process, or that the store refused, certainly
    /// did not happen. After any other error the outcome is unknown.
    /// </summary>
    private static Outcome OutcomeOf(RpcException e)
    {
        var wasRejected =
            e.StatusCode
            is StatusCode.NotFound
                or StatusCode.InvalidArgument
                or StatusCode.Unauthenticated
                or StatusCode.PermissionDenied;
        var wasNeverSent =
            e.Status.DebugException is HttpRequestException
            {
                InnerException: SocketException { SocketErrorCode: SocketError.ConnectionRefused }
            };
        return wasRejected || wasNeverSent ? Outcome.Fail : Outcome.Info;
    }

    private Operation CreateOperation(MemberClient member, OperationKind kind, string key) =>
        new()
        {
            Client = _id,
            Member = member.Name,
            Kind = kind,
            Key = key,
            Call = HistoryRecorder.Now,
            Return = Operation.Never,
            Outcome = Outcome.Info,
        };

    private async Task<Operation> PerformAsync(Operation draft, Func<Operation, Task<Operation>> call)
    {
        Operation done;
        try
        {
            done = await call(draft) with { Outcome = Outcome.Ok, Return = HistoryRecorder.Now };
        }
        catch (Exception e) when (e is InvalidOperationException or HttpRequestException or IOException)
        {
            done = draft with { Error = e.Message }; // the stream ended during a write
            _id = NextClientId();
        }
        catch (RpcException e)
        {
            done = draft with { Outcome = OutcomeOf(e), Error = $"{e.StatusCode}: {e.Status.Detail}" };
            if (done.Outcome == Outcome.Info)
            {
                _id = NextClientId();
            }
        }

        recorder.Add(done);
        return done;
    }
}
