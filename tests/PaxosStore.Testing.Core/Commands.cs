using System.Text;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Testing;

/// <summary>Creates state machine commands for tests.</summary>
public static class Commands
{
    public static ReadOnlyMemory<byte> Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public static WriteCommand Put(string key, string value, long lease = 0) =>
        new(new PutOp(Bytes(key), Bytes(value)) { Lease = lease });

    public static RangeOp Range(string key) => new(KeyRange.SingleKey(Bytes(key)));

    public static KeyRange Prefix(string prefix) => new(Bytes(prefix), Bytes(prefix[..^1] + (char)(prefix[^1] + 1)));

    public static string? Text(RangeResult range) => range.Kvs.IsEmpty ? null : Text(range.Kvs[0].Value);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
