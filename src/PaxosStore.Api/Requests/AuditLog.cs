using System.Buffers;
using System.Diagnostics.Metrics;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Threading.Channels;
using PaxosStore.Kv;
using PaxosStore.Kv.Audit;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>The destination of the audit log. The log is off unless the services contain one.</summary>
public interface IAuditSink
{
    /// <summary>Appends one line, and returns false if it is lost. It may block.</summary>
    bool TryWrite(string line);
}

/// <summary>
/// Formats the lines of the audit log, and queues those of requests for the <see cref="AuditWriter"/>. A line is built
/// from names only, never from a whole request, so it cannot hold a value, a password or a token.
/// </summary>
internal sealed class AuditLog(IMeterFactory meters, TimeProvider time, IAuditSink? sink = null)
{
    /// <summary>The lines that may wait for a slow disk.</summary>
    public const int MaxQueuedLines = 2_048;

    private const int MaxRememberedWrites = 8_192;

    private static readonly JsonWriterOptions Json = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Channel<string> _queue = Channel.CreateBounded<string>(MaxQueuedLines);
    private readonly Channel<(Author Client, long Revision)> _writes = Channel.CreateBounded<(Author, long)>(
        MaxRememberedWrites
    );
    private readonly Counter<long>? _lost = sink is null
        ? null
        : meters
            .CreateApiMeter()
            .Counter("paxosstore_audit_lost_lines_total", "Lines that are missing from the audit log.");

    public ChannelReader<string> Queue => _queue.Reader;

    public static string Format(RevisionChange change) =>
        Format("change", Units.Time(change.Stamp.UnixMs), change.Stamp.Author, json =>
        {
            json.WriteNumber("revision", change.Revision);
            json.WriteString("entries", change.Noun + "s");
            json.WriteNumber("created", change.Created);
            json.WriteNumber("changed", change.Changed);
            json.WriteNumber("deleted", change.Deleted);
            json.WriteString("prefix", RequestMonitor.Show(change.Prefix.Span));
            json.WriteStartArray("names");
            foreach (var name in change.Names)
            {
                json.WriteStringValue(RequestMonitor.Show(name.Span));
            }

            json.WriteEndArray();
        });

    public static string Format(MemberChange change) =>
        Format("member", Units.Time(change.UnixMs), change.Author, json =>
        {
            json.WriteString("operation", change.Operation);
            json.WriteString("member", $"{change.Member:x}");
            json.WriteString("peer_url", change.PeerUrl);
            json.WriteNumber("version", change.Version);
        });

    /// <summary>Formats the notice that the history no longer holds some revisions.</summary>
    public string FormatGap(long after, long through) => Format("gap", time.GetUtcNow(), author: null, json =>
        {
            json.WriteNumber("after_revision", after);
            json.WriteNumber("through_revision", through);
        });

    public void CountLost(long lines) => _lost?.Add(lines);

    /// <summary>Records an administrator's command, or remembers who sent a change of data.</summary>
    /// <param name="origin">The API and the address of the sender.</param>
    /// <param name="caller">The identity under which it was authenticated, or null.</param>
    /// <param name="command">The command.</param>
    /// <param name="before">The member's revision before the command was sent.</param>
    /// <param name="result">The result, or null if the command may or may not have been applied.</param>
    public void RecordCommand(Author origin, Caller? caller, KvCommand command, long before, KvResult? result)
    {
        if (sink is null)
        {
            return;
        }

        // A sequence of administrative commands counts as its first one. It succeeds even if that one is refused.
        if (command is SequenceCommand { Commands: [var first, ..] } && AuditedCommands.Describe(first) is not null)
        {
            if ((result as SequenceResult)?.Results[0] is var outcome and not RefusedResult)
            {
                RecordCommand(origin, caller, first, before, outcome);
            }
        }
        else if (AuditedCommands.Describe(command) is var (operation, subject))
        {
            // Part of the queue is reserved for the actions of administrators. Logins and logouts may not use it, or
            // any holder of a JWT could flood the queue until those actions go unrecorded.
            var usesReserve = operation != AuditedCommands.LoginOperation && caller?.Kind is null or CallerKind.User;
            RecordAdministration(GetClient(), operation, subject, isCertain: result is not null, usesReserve);
        }
        else if (result?.Revision != before && !AuditedCommands.IsRenewal(command))
        {
            RecordWrite(GetClient(), result?.Revision);
        }

        Author GetClient() => caller?.Sign(origin) ?? origin;
    }

    /// <summary>
    /// Remembers the sender of a write until the history has shown it. A large write can cause its own compaction.
    /// </summary>
    /// <param name="client">The sender.</param>
    /// <param name="revision">The revision after the write, or null if its outcome is unknown.</param>
    public void RecordWrite(Author client, long? revision)
    {
        if (revision is { } known)
        {
            _writes.Writer.TryWrite((client, known));
        }
        else
        {
            Enqueue("write", client, usesReserve: false, json => json.WriteString("outcome", "unknown"));
        }
    }

    /// <summary>Forgets the writes that the history has shown, and returns lines for those that it has lost.</summary>
    /// <param name="writtenThrough">The last revision that the writer has passed.</param>
    /// <param name="lostThrough">The last revision of the latest gap.</param>
    public IEnumerable<string> TakeLostWrites(long writtenThrough, long lostThrough)
    {
        for (var i = 0; i < MaxRememberedWrites; i++)
        {
            if (!_writes.Reader.TryPeek(out var write) || write.Revision > writtenThrough)
            {
                yield break;
            }

            _writes.Reader.TryRead(out _);
            if (write.Revision <= lostThrough)
            {
                yield return Format("write", time.GetUtcNow(), write.Client, json =>
                    json.WriteNumber("revision", write.Revision)
                );
            }
        }
    }

    /// <summary>Records a change of users, the leader or the store as a whole.</summary>
    public void RecordAdministration(
        Author client,
        string operation,
        string subject,
        bool isCertain,
        bool usesReserve = true
    ) => Enqueue("admin", client, usesReserve, json =>
        {
            json.WriteString("operation", operation);
            json.WriteString("subject", RequestMonitor.Show(Encoding.UTF8.GetBytes(subject)));
            json.WriteString("outcome", isCertain ? "done" : "unknown");
        });

    public void RecordRefusal(Author client, string operation, ReadOnlySpan<byte> key, string reason)
    {
        var shown = sink is null || key.IsEmpty ? null : RequestMonitor.Show(key);
        Enqueue("refused", client, usesReserve: false, json =>
        {
            json.WriteString("operation", operation);
            json.WriteString("key", shown);
            json.WriteString("reason", reason);
        });
    }

    private static string Format(string kind, DateTimeOffset at, Author? author, Action<Utf8JsonWriter> writeFields)
    {
        var line = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(line, Json))
        {
            json.WriteStartObject();
            json.WriteString("time", at.UtcDateTime);
            json.WriteString("event", kind);
            if (author is not null)
            {
                json.WriteString("user", author.User);
                json.WriteString("address", author.Address);
                json.WriteString("via", author.SourceName);
            }

            writeFields(json);
            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(line.WrittenSpan);
    }

    private void Enqueue(string kind, Author client, bool usesReserve, Action<Utf8JsonWriter> writeFields)
    {
        if (sink is null)
        {
            return;
        }

        // Reserve the last quarter of the queue for the actions of administrators. Any client can cause the other
        // lines, and a flood of them would otherwise keep those actions out of the log.
        var hasCapacity = usesReserve || Queue.Count < MaxQueuedLines / 4 * 3;
        if (!hasCapacity || !_queue.Writer.TryWrite(Format(kind, time.GetUtcNow(), client, writeFields)))
        {
            CountLost(1);
        }
    }
}
