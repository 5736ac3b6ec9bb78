using System.Buffers;
using System.Buffers.Text;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// Reads the body of <c>POST /txn</c>. It refuses every property that would have no effect, because a mistyped
/// condition would otherwise let the write through. It builds no document, so a body takes little more than its size.
/// </summary>
internal ref struct TxnReader
{
    private const string Example =
        """{"if":[{"key":"a","etag":"42"}],"then":[{"type":"put","key":"b","value":"text"}]}""";

    private static readonly string[] BodyNames = ["if", "then"];
    private static readonly string[] ConditionNames = ["key", "keyBase64", "etag", "exists", "value", "valueBase64"];
    private static readonly string[] ChangeNames = ["type", "key", "keyBase64", "value", "valueBase64", "ttl"];

    private readonly EtcdApiOptions _limits;
    private Utf8JsonReader _json;

    private TxnReader(ReadOnlySpan<byte> body, EtcdApiOptions limits)
    {
        _limits = limits;
        _json = new Utf8JsonReader(body.StartsWith(Encoding.UTF8.Preamble) ? body[3..] : body);
    }

    /// <summary>Returns the conditions, and at least one change.</summary>
    /// <exception cref="HttpProblem">The body is no valid transaction.</exception>
    internal static (ImmutableArray<Comparison> Conditions, ImmutableArray<KvOp> Changes) Read(
        ReadOnlySpan<byte> body,
        EtcdApiOptions limits
    )
    {
        try
        {
            return new TxnReader(body, limits).ReadBody();
        }
        catch (JsonException e)
        {
            throw HttpProblem.BadRequest(
                $"The body is not valid JSON at line {e.LineNumber + 1}, byte {e.BytePositionInLine + 1}. "
                    + $"A transaction looks like this: {Example}"
            );
        }
    }

    private static HttpProblem Invalid(string place, string advice) => HttpProblem.BadRequest($"{place} {advice}");

    private static Comparison ToCondition(Item item)
    {
        var key = KeyRange.SingleKey(item.Key);
        return item switch
        {
            { Revision: { } revision, Exists: null, Value: null } => CompareRevision(CompareResult.Equal, revision),
            { Revision: null, Exists: true, Value: null } => CompareRevision(CompareResult.NotEqual, 0),
            { Revision: null, Exists: false, Value: null } => CompareRevision(CompareResult.Equal, 0),
            { Revision: null, Exists: null, Value: { } value } => new(
                key,
                CompareTarget.Value,
                CompareResult.Equal,
                0,
                value
            ),
            _ => throw Invalid(item.Place, "needs exactly one of etag, exists and value."),
        };

        Comparison CompareRevision(CompareResult relation, long revision) =>
            new(key, CompareTarget.Mod, relation, revision, Value: default);
    }

    private static KvOp ToChange(Item item) =>
        item switch
        {
            { Type: "put", Value: { } value } => new PutOp(item.Key, value) { TtlSeconds = item.TtlSeconds },
            { Type: "put" } => throw Invalid(item.Place, "needs a value. Send \"\" for an empty one."),
            { Type: "delete", Value: null, TtlSeconds: 0 } => new DeleteRangeOp(KeyRange.SingleKey(item.Key)),
            { Type: "delete" } => throw Invalid(item.Place, "is a delete, which takes no value and no ttl."),
            _ => throw Invalid(item.Place, "needs the type \"put\" or \"delete\"."),
        };

    private (ImmutableArray<Comparison>, ImmutableArray<KvOp>) ReadBody()
    {
        List<Item> conditions = [];
        List<Item> changes = [];
        if (Next() != JsonTokenType.StartObject)
        {
            throw Invalid("The body", $"must be an object like this: {Example}");
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (NextProperty("The body", BodyNames, seen) is { } name)
        {
            ReadItems(name, name == "if" ? ConditionNames : ChangeNames, name == "if" ? conditions : changes);
        }

        // This read throws if anything follows the object.
        _json.Read();
        if (changes.Count == 0)
        {
            throw Invalid("The body", $"needs at least one change in \"then\", like this: {Example}");
        }

        var keys = new SortedSet<byte[]>(Comparer<byte[]>.Create(static (a, b) => a.AsSpan().SequenceCompareTo(b)));
        return changes.Find(change => !keys.Add(change.Key)) is { } repeat
            ? throw Invalid(repeat.Place, "changes a key for the second time. Keep one change for each key.")
            : ([.. conditions.Select(ToCondition)], [.. changes.Select(ToChange)]);
    }

    private void ReadItems(string list, string[] names, List<Item> items)
    {
        if (_json.TokenType != JsonTokenType.StartArray)
        {
            throw Invalid($"\"{list}\"", $"must be an array, like this: {Example}");
        }

        while (Next() != JsonTokenType.EndArray)
        {
            if (items.Count == _limits.MaxTxnOps)
            {
                throw Invalid(
                    $"\"{list}\"",
                    $"may have {_limits.MaxTxnOps} items. Send fewer, or raise --max-txn-ops."
                );
            }

            items.Add(ReadItem($"{list}[{items.Count}]", names));
        }
    }

    private Item ReadItem(string place, string[] names)
    {
        if (_json.TokenType != JsonTokenType.StartObject)
        {
            throw Invalid(place, $"must be an object, like this: {Example}");
        }

        var item = new Item(place);
        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (NextProperty(place, names, seen) is { } name)
        {
            // Generated clients send null for the properties that they leave out.
            if (_json.TokenType != JsonTokenType.Null)
            {
                ReadProperty(item, name, $"{place}.{name}");
            }
        }

        return item.Key.Length > 0 ? item : throw Invalid(place, "needs a key that is not empty.");
    }

    private void ReadProperty(Item item, string name, string place)
    {
        switch (name)
        {
            case "key" or "keyBase64" when item.Key.Length == 0:
                item.Key = name == "key" ? ReadText(place) : ReadBase64(place);
                break;
            case "value" or "valueBase64" when item.Value is null:
                item.Value = name == "value" ? ReadText(place) : ReadBase64(place);
                break;
            case "type":
                item.Type = Encoding.UTF8.GetString(ReadText(place));
                break;
            case "ttl":
                item.TtlSeconds = KeyOperations.ParseTtl(place, ReadNumberOrText(place), _limits);
                break;
            case "etag":
                // No key has the revision 0, but a missing key would compare as equal to it.
                var revision = Preconditions.ParseETag(Encoding.UTF8.GetString(ReadNumberOrText(place)));
                item.Revision =
                    revision > 0
                        ? revision
                        : throw Invalid(
                            place,
                            "must be an ETag from an earlier reply, such as \"42\". "
                                + "For a missing key, use \"exists\":false."
                        );
                break;
            case "exists":
                var isFlag = _json.TokenType is JsonTokenType.True or JsonTokenType.False;
                item.Exists = isFlag ? _json.GetBoolean() : throw Invalid(place, "must be true or false.");
                break;
            default:
                throw Invalid(item.Place, "has a key or a value both as text and in base64. Keep one.");
        }
    }

    /// <summary>Moves to the value of the next property and returns its name, or null at the object's end.</summary>
    private string? NextProperty(string place, string[] names, HashSet<string> seen)
    {
        if (Next() == JsonTokenType.EndObject)
        {
            return null;
        }

        var name = ReadText(place);
        var known = Array.Find(names, candidate => Ascii.Equals(name, candidate));
        if (known is null || !seen.Add(known))
        {
            throw Invalid(
                place,
                $"has the unknown or repeated property \"{RequestMonitor.Show(name)}\". "
                    + $"It takes: {string.Join(", ", names)}."
            );
        }

        Next();
        return known;
    }

    /// <summary>Moves to the next token. The JSON reader throws if the body ends before its last bracket.</summary>
    private JsonTokenType Next()
    {
        _json.Read();
        return _json.TokenType;
    }

    private readonly byte[] ReadNumberOrText(string place) =>
        _json.TokenType == JsonTokenType.Number ? _json.ValueSpan.ToArray() : ReadText(place);

    private readonly byte[] ReadText(string place)
    {
        if (_json.TokenType is not (JsonTokenType.String or JsonTokenType.PropertyName))
        {
            throw Invalid(place, "must be a string. Put it in quotes.");
        }

        try
        {
            var bytes = new byte[_json.ValueSpan.Length];
            Array.Resize(ref bytes, _json.CopyString(bytes));
            return bytes;
        }
        catch (InvalidOperationException)
        {
            throw Invalid(place, "has text that is not Unicode. Send such bytes as keyBase64 or valueBase64.");
        }
    }

    private readonly byte[] ReadBase64(string place)
    {
        var bytes = ReadText(place);
        return Base64.DecodeFromUtf8InPlace(bytes, out var length) == OperationStatus.Done
            ? bytes[..length]
            : throw Invalid(place, "must be base64 with padding.");
    }

    /// <summary>A condition or a change, as it was sent.</summary>
    /// <param name="Place">Its place in the body, such as <c>if[0]</c>.</param>
    private sealed record Item(string Place)
    {
        public byte[] Key { get; set; } = [];

        public byte[]? Value { get; set; }

        public string? Type { get; set; }

        public long TtlSeconds { get; set; }

        public long? Revision { get; set; }

        public bool? Exists { get; set; }
    }
}
