using System.Text;
using System.Text.Json;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Formats replies of the store and the model as text, for comparison and output.</summary>
internal static class ReplyText
{
    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string KeyValue(string key, string value, long create, long mod, long version, long lease) =>
        lease == 0 ? $"{key}={value}@{mod}/{create}v{version}" : $"{key}={value}@{mod}/{create}v{version}L{lease}";

    public static string Range(IEnumerable<string> kvs, bool more, long count) =>
        $"range {count}{(more ? "+" : "")} [{string.Join(' ', kvs)}]";

    public static string Put(string? previous) => previous is null ? "put" : $"put before {previous}";

    public static string Delete(long count, IEnumerable<string> previous) =>
        $"deleted {count} [{string.Join(' ', previous)}]";

    public static string Txn(bool holds, IEnumerable<string> replies) =>
        $"{(holds ? "then" : "else")} ({string.Join("; ", replies)})";

    public static string Reply(string what, long revision, ulong term) => $"{what} at {revision} in {term}";

    public static string Refused(KvErrorCode code) => $"refused {code}";

    public static string Granted(long id, long ttl) => $"granted {id} for {ttl}";

    public static string Revoked(long keys) => $"revoked {keys}";

    public static string Kept(IEnumerable<long> ttls) => $"kept {string.Join(' ', ttls)}";

    public static string InTurn(IEnumerable<string> replies) => $"in turn ({string.Join("; ", replies)})";

    public const string Done = "done";

    // Consul's API.

    /// <summary>A record of the catalog with all its fields.</summary>
    public static string Record(object record) => JsonSerializer.Serialize(record, record.GetType());

    public static string Recorded(string record, long create, long mod) => $"{record}@{mod}/{create}";

    public static string Entry(
        string key,
        string? value,
        ulong flags,
        long lockIndex,
        long session,
        long create,
        long mod
    ) => $"{key}{(value is null ? "" : $"={value}")} flags {flags} lock {lockIndex} of {session}@{mod}/{create}";

    public static string Failure(long op, ConsulError error, long found) => $"{op}: {error} {found}";

    public static string Consul(IEnumerable<string> entries, IEnumerable<string> failures) =>
        $"consul [{string.Join("; ", entries)}] [{string.Join("; ", failures)}]";

    public static string Session(CatalogSession session) => $"session {Record(session)}";

    // ZooKeeper's protocol.

    public static string Znodes(IEnumerable<ZnodeOutcome> outcomes) =>
        "znodes ["
        + string.Join(
            "; ",
            outcomes.Select(o => o.Stat == default ? $"{o.Error} {o.Path}" : $"{o.Error} {o.Path} {o.Stat}")
        )
        + "]";

    public static string Connected(long id, long epoch) => $"connected {id} since {epoch}";

    // Answers of the store.

    public static string Of(KeyValue kv) =>
        KeyValue(Text(kv.Key), Text(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease);

    public static string Of(ConsulEntry e) =>
        Entry(
            Text(e.Key),
            e.Value is { } value ? Text(value) : null,
            e.Flags,
            e.LockIndex,
            e.Session,
            e.CreateRevision,
            e.ModRevision
        );

    public static string Of(TxnEntry entry) =>
        entry is CatalogEntry e ? Recorded(Record(e.Item), e.CreateRevision, e.ModRevision) : Of((ConsulEntry)entry);

    public static string Of(KvOpResult result) =>
        result switch
        {
            RangeResult r => Range(r.Kvs.Select(Of), r.More, r.Count),
            PutResult r => Put(r.Previous is { } previous ? Of(previous) : null),
            DeleteRangeResult r => Delete(r.Deleted, r.Previous.Select(Of)),
            TxnResult r => Txn(r.Succeeded, r.Responses.Select(Of)),
            _ => throw new InvalidOperationException($"no text for {result.GetType().Name}"),
        };

    public static string Of(KvResult result) =>
        Reply(
            result switch
            {
                WriteResult r => Of(r.Op),
                DoneResult => Done,
                LeaseGrantResult r => Granted(r.Id, r.TtlSeconds),
                LeaseRevokeResult r => Revoked(r.DeletedKeys),
                LeaseKeepAliveResult r => Kept(r.TtlSeconds),
                RefusedResult r => Refused(r.Code),
                CatalogTxnResult r => Consul(
                    r.Entries.Select(Of),
                    r.Failures.Select(f => Failure(f.Op, f.Error, f.Found))
                ),
                ConsulTxnResult r => Consul(
                    r.Entries.Select(Of),
                    r.Failures.Select(f => Failure(f.Op, f.Error, f.Found))
                ),
                SessionResult r => Session(r.Session),
                SequenceResult r => InTurn(r.Results.Select(Of)),
                ZnodeWriteResult r => Znodes(r.Outcomes),
                ZnodeConnectResult r => Connected(r.Session.Id, r.Session.Epoch),
                _ => throw new InvalidOperationException($"no text for {result.GetType().Name}"),
            },
            result.Revision,
            result.Term
        );
}
