using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/txn</c>: several operations on keys, nodes, services and checks, all or none.</summary>
internal sealed class TxnEndpoint(ConsulReads reads) : IConsulEndpoint
{
    private const int MaxBodyBytes = 512 * 1024;
    private const int MaxOps = 128;

    private static readonly string[] Kinds = ["KV", "Node", "Service", "Check"];

    // As clients name them, by verb.
    private static readonly string[] Verbs =
    [
        "set",
        "cas",
        "lock",
        "unlock",
        "get",
        "get-or-empty",
        "get-tree",
        "check-index",
        "check-session",
        "check-not-exists",
        "delete",
        "delete-cas",
        "delete-tree",
    ];

    public IEnumerable<ConsulRoute> Routes => [new("PUT", "/v1/txn", RunAsync)];

    private async Task RunAsync(ConsulCall call)
    {
        if (await call.JsonAsync(MaxBodyBytes, "Failed to parse body: ") is not { ValueKind: JsonValueKind.Array } body)
        {
            throw ConsulException.BadRequest("Failed to parse body: a list of operations is expected");
        }

        var count = body.GetArrayLength();
        if (count > MaxOps)
        {
            throw new ConsulException(
                StatusCodes.Status413PayloadTooLarge,
                $"Transaction contains too many operations ({count} > {MaxOps})"
            );
        }

        var ops = new List<ConsulOp>();
        var errors = new List<(long Op, string What)>();
        foreach (var (index, item) in body.EnumerateArray().Index())
        {
            try
            {
                ops.Add(Op(item));
            }
            catch (ConsulException e) when (e.Status == StatusCodes.Status500InternalServerError)
            {
                // Consul finds these behind its parser, and lists them as failed operations.
                errors.Add((index, e.Message));
            }
        }

        var client = reads.For(call);
        var isReadOnly = !body.EnumerateArray().Any(Writes);
        var command = new CatalogTxnCommand([.. ops]);
        var result = new CatalogTxnResult([], []);
        if (errors.Count == 0 && isReadOnly)
        {
            var seen = await client.ReadAsync(ReadConsistency.Linearizable, call.Gone);
            result = command.Evaluate(seen.View, seen.Caller);
        }
        else if (errors.Count == 0)
        {
            result = (CatalogTxnResult)await client.ExecuteAsync(command, call.Gone);
        }

        errors.AddRange(result.Failures.Select(failure => (failure.Op, Text(ops[(int)failure.Op], failure))));
        await call.JsonAsync(
            json => Write(json, result.Entries, errors, isReadOnly, new CatalogView(client.View)),
            errors.Count == 0 ? StatusCodes.Status200OK : StatusCodes.Status409Conflict
        );
    }

    private static (string Kind, JsonElement Fields, ConsulVerb? Verb) Parts(JsonElement item)
    {
        var kind = Array.Find(Kinds, kind => item.Field(kind) is not null)
            ?? throw ConsulException.BadRequest(
                "Failed to parse body: an operation on KV, Node, Service or Check is expected"
            );
        var fields = item.Field(kind)!.Value;
        var verb = Array.IndexOf(Verbs, fields.Text("Verb"));
        var isKnown = verb >= 0 && (kind == "KV" || Verbs[verb] is "set" or "cas" or "get" or "delete" or "delete-cas");
        return (kind, fields, isKnown ? (ConsulVerb)verb : null);
    }

    private static bool Writes(JsonElement item) =>
        Parts(item) is (not "KV", _, null) or (_, _, < ConsulVerb.Get or > ConsulVerb.CheckNotExists);

    private static ConsulOp Op(JsonElement item)
    {
        var (kind, fields, known) = Parts(item);
        var verb = known ?? throw ConsulException.Fault($"unknown {kind} verb \"{fields.Text("Verb")}\"");
        if (kind == "KV")
        {
            return KeyOp(verb, fields);
        }

        var record = fields.Field(kind) ?? default;
        var puts = verb is ConsulVerb.Set or ConsulVerb.Cas;
        return new CatalogOp(
            verb,
            (long)record.Unsigned("ModifyIndex"),
            kind switch
            {
                "Node" => CatalogBodies.Node(record, "Meta", needsAddress: false),
                "Service" => CatalogBodies.Service(record, fields.Text("Node"), needsName: puts),
                _ => CatalogBodies.Check(record, record.Text("Node")),
            }
        );
    }

    private static ConsulKvOp KeyOp(ConsulVerb verb, JsonElement kv)
    {
        if (kv.Text("Key") is not { Length: > 0 } key)
        {
            throw ConsulException.Fault("Must provide key");
        }

        var session = kv.Text("Session") is { Length: > 0 } id ? ConsulJson.Session(id) : 0;
        return new ConsulKvOp(
            verb,
            Encoding.UTF8.GetBytes(key),
            Value(kv),
            kv.Unsigned("Flags"),
            (long)kv.Unsigned("Index"),
            session
        );
    }

    private static byte[] Value(JsonElement kv)
    {
        try
        {
            return Convert.FromBase64String(kv.Text("Value"));
        }
        catch (FormatException e)
        {
            throw ConsulException.BadRequest("Failed to parse body: " + e.Message);
        }
    }

    private static void Write(
        Utf8JsonWriter json,
        ImmutableArray<TxnEntry> entries,
        List<(long Op, string What)> errors,
        bool isReadOnly,
        CatalogView catalog
    )
    {
        json.WriteStartObject();
        json.WritePropertyName("Results");
        if (errors.Count > 0)
        {
            json.WriteNullValue();
        }
        else
        {
            json.List(entries, entry => Write(json, entry, catalog));
        }

        json.WritePropertyName("Errors");
        if (errors.Count == 0)
        {
            json.WriteNullValue();
        }
        else
        {
            json.List(errors, failure =>
            {
                json.WriteStartObject();
                json.WriteNumber("OpIndex", failure.Op);
                json.WriteString("What", failure.What);
                json.WriteEndObject();
            });
        }

        if (isReadOnly)
        {
            json.WriteNumber("Index", 0);
            json.WriteNumber("LastContact", 0);
            json.WriteBoolean("KnownLeader", true);
            json.WriteString("ConsistencyLevel", "");
        }

        json.WriteEndObject();
    }

    private static void Write(Utf8JsonWriter json, TxnEntry entry, CatalogView catalog)
    {
        json.WriteStartObject();
        switch (entry)
        {
            case ConsulEntry key:
                json.WritePropertyName("KV");
                json.Write(key);
                break;
            case CatalogEntry(var create, var mod, CatalogNode node):
                json.WritePropertyName("Node");
                json.Node(new(node, create, mod));
                break;
            case CatalogEntry(var create, var mod, CatalogService service):
                json.WritePropertyName("Service");
                json.TxnService(new(service, create, mod));
                break;
            case CatalogEntry(var create, var mod, CatalogCheck check):
                json.WritePropertyName("Check");
                json.Check(
                    new(check, create, mod),
                    catalog.Service(check.Node, check.ServiceId)?.Record.Tags is { IsEmpty: false } tags ? tags : null
                );
                break;
        }

        json.WriteEndObject();
    }

    /// <summary>In the words by which clients know the error.</summary>
    private static string Text(ConsulOp op, ConsulFailure failure)
    {
        if (op is ConsulKvOp key)
        {
            return Text(key, failure);
        }

        var what = ((CatalogOp)op).Item switch
        {
            CatalogService service => $"service \"{service.Id}\" on node \"{service.Node}\"",
            CatalogCheck check => $"check \"{check.Id}\" on node \"{check.Node}\"",
            var node => $"node \"{((CatalogNode)node).Name}\"",
        };
        return failure.Error switch
        {
            ConsulError.PermissionDenied => "Permission denied",
            ConsulError.NodeMissing => "Missing node registration",
            ConsulError.ServiceMissing => "Missing service registration",
            ConsulError.StaleIndex =>
                $"failed to {(op.Verb == ConsulVerb.Cas ? "set" : "delete")} {what}, index is stale",
            _ => $"{what} doesn't exist",
        };
    }

    private static string Text(ConsulKvOp op, ConsulFailure failure)
    {
        var key = Encoding.UTF8.GetString(op.Key.Span);
        var verb = op.Verb switch
        {
            ConsulVerb.Lock => "lock",
            ConsulVerb.Unlock => "unlock",
            ConsulVerb.DeleteCas => "delete",
            _ => "set",
        };
        return failure.Error switch
        {
            ConsulError.PermissionDenied => "Permission denied",
            ConsulError.KeyMissing => op.Verb switch
            {
                ConsulVerb.CheckIndex => $"failed to check index, key \"{key}\" doesn't exist",
                ConsulVerb.CheckSession => $"failed to check session, key \"{key}\" doesn't exist",
                _ => $"key \"{key}\" doesn't exist",
            },
            ConsulError.KeyExists => $"key \"{key}\" exists",
            ConsulError.StaleIndex when op.Verb == ConsulVerb.CheckIndex =>
                $"failed index check for key \"{key}\", current modify index {failure.Found} != {op.Index}",
            ConsulError.StaleIndex => $"failed to {verb} key \"{key}\", index is stale",
            ConsulError.OtherSession =>
                $"failed session check for key \"{key}\", current session \"{Session(failure.Found)}\" != "
                    + $"\"{Session(op.Session)}\"",
            ConsulError.LockHeld => $"failed to lock key \"{key}\", lock is already held",
            ConsulError.NotHolder => $"failed to unlock key \"{key}\", lock isn't held, or is held by another session",
            _ => $"invalid session \"{Session(op.Session)}\"",
        };
    }

    private static string Session(long id) => id == 0 ? "" : ConsulJson.SessionId(id);
}
