using System.Text;

namespace PaxosStore.Testing.Differential;

/// <summary>Generates random requests on a few keys, in every spelling that JSON allows.</summary>
public sealed class JsonGenerator(Random random)
{
    /// <summary>Returns the next request.</summary>
    public (string Path, string Body) Next() =>
        random.Next(10) switch
        {
            < 4 => ("/v3/kv/put", Put()),
            < 6 => ("/v3/kv/range", GenerateRange()),
            6 => ("/v3/kv/deleterange", Delete()),
            _ => ("/v3/kv/txn", GenerateTxn(depth: 0)),
        };

    private string Put() =>
        FormatObject(
            ("key", GenerateKey()),
            ("value", Bytes(random.Next(20))),
            Maybe(FormatName("prev_kv", "prevKv"), GenerateFlag())
        );

    private string GenerateRange() =>
        FormatObject(
            ("key", GenerateKey()),
            Maybe(FormatName("range_end", "rangeEnd"), GenerateKey()),
            Maybe("limit", GenerateNumber(random.Next(4))),
            Maybe(FormatName("keys_only", "keysOnly"), GenerateFlag()),
            Maybe(FormatName("count_only", "countOnly"), GenerateFlag()),
            Maybe(FormatName("sort_order", "sortOrder"), GenerateChoice("NONE", "ASCEND", "DESCEND")),
            Maybe("revision", GenerateNumber(random.Next(30)))
        );

    private string Delete() =>
        FormatObject(
            ("key", GenerateKey()),
            Maybe(FormatName("range_end", "rangeEnd"), GenerateKey()),
            Maybe("prev_kv", GenerateFlag())
        );

    private string GenerateTxn(int depth) =>
        FormatObject(
            Maybe("compare", GenerateList(Compare)),
            Maybe("success", GenerateList(() => GenerateOperation(depth))),
            Maybe("failure", GenerateList(() => GenerateOperation(depth)))
        );

    private string Compare() =>
        FormatObject(
            ("result", GenerateChoice("EQUAL", "GREATER", "LESS", "NOT_EQUAL")),
            ("key", GenerateKey()),
            random.Next(3) switch
            {
                0 => ("version", GenerateNumber(random.Next(3))),
                1 => (FormatName("mod_revision", "modRevision"), GenerateNumber(random.Next(30))),
                _ => (FormatName("create_revision", "createRevision"), GenerateNumber(random.Next(30))),
            },
            ("target", GenerateChoice("VERSION", "CREATE", "MOD"))
        );

    private string GenerateOperation(int depth) =>
        random.Next(depth > 1 ? 3 : 4) switch
        {
            0 => FormatObject((FormatName("request_range", "requestRange"), GenerateRange())),
            1 => FormatObject((FormatName("request_put", "requestPut"), Put())),
            2 => FormatObject((FormatName("request_delete_range", "requestDeleteRange"), Delete())),
            _ => FormatObject((FormatName("request_txn", "requestTxn"), GenerateTxn(depth + 1))),
        };

    private string FormatObject(params (string Name, string Value)[] fields)
    {
        var text = new StringBuilder("{");
        foreach (var (name, value) in fields.Where(field => field.Name.Length > 0))
        {
            if (text.Length > 1)
            {
                text.Append(PickWhitespace()).Append(',');
            }

            text.Append(PickWhitespace()).Append('"').Append(name).Append("\":").Append(PickWhitespace()).Append(value);
        }

        return text.Append(PickWhitespace()).Append('}').ToString();
    }

    private string GenerateList(Func<string> item) =>
        "[" + string.Join(',', Enumerable.Range(0, random.Next(3)).Select(_ => item())) + "]";

    private (string Name, string Value) Maybe(string name, string value) =>
        random.Next(3) == 0 ? ("", "") : (name, random.Next(12) == 0 ? "null" : value);

    private string FormatName(string proto, string camel) => random.Next(2) == 0 ? proto : camel;

    private string GenerateChoice(params string[] names)
    {
        var choice = random.Next(names.Length);
        return random.Next(2) == 0 ? $"\"{names[choice]}\"" : $"{choice}";
    }

    private string GenerateNumber(int value) => random.Next(2) == 0 ? $"{value}" : $"\"{value}\"";

    private string GenerateFlag() => random.Next(2) == 0 ? "true" : "false";

    private string GenerateKey() => $"\"{Convert.ToBase64String([(byte)('a' + random.Next(5))])}\"";

    private string Bytes(int length)
    {
        var bytes = new byte[length];
        random.NextBytes(bytes);
        return $"\"{Convert.ToBase64String(bytes)}\"";
    }

    private string PickWhitespace() => random.Next(8) == 0 ? " \n" : "";
}
