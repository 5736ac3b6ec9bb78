using System.Buffers;
using System.Buffers.Text;
using PaxosStore.Kv.Primitives;
using static PaxosStore.Api.Etcd.Translation.ProtobufWriter;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Encodes a record as <c>mvccpb.KeyValue</c>, without a generated message.</summary>
internal static class RecordWire
{
    private const byte KvKey = (1 << 3) | 2;
    private const byte KvCreate = 2 << 3;
    private const byte KvMod = 3 << 3;
    private const byte KvVersion = 4 << 3;
    private const byte KvValue = (5 << 3) | 2;
    private const byte KvLease = 6 << 3;

    // The decimal digits of a number, with its sign.
    private const int MaxNumberBytes = 20;

    /// <summary>Returns the size of a record without its own tag and length. It reads no value.</summary>
    public static int GetSize(KeyValue kv) =>
        (kv.Key.IsEmpty ? 0 : GetBytesFieldSize(kv.Key.Length))
        + (kv.Stored.Length == 0 ? 0 : GetBytesFieldSize(kv.Stored.Length))
        + GetFieldSize((ulong)kv.CreateRevision)
        + GetFieldSize((ulong)kv.ModRevision)
        + GetFieldSize((ulong)kv.Version)
        + GetFieldSize((ulong)kv.Lease);

    public static void Write(ref ProtobufWriter to, byte tag, KeyValue kv)
    {
        to.Byte(tag);
        to.Varint((ulong)GetSize(kv));
        to.Bytes(KvKey, kv.Key.Span);
        to.Field(KvCreate, (ulong)kv.CreateRevision);
        to.Field(KvMod, (ulong)kv.ModRevision);
        to.Field(KvVersion, (ulong)kv.Version);
        to.Value(KvValue, kv.Stored);
        to.Field(KvLease, (ulong)kv.Lease);
    }

    /// <summary>Writes the JSON of the gateway, in which every field of a record is a string.</summary>
    public static void WriteJson(ReplyStream to, KeyValue kv)
    {
        to.Write("{\"key\":\""u8);
        to.WriteValue(kv.Key, asBase64: true);
        WriteJsonNumber(to, "create_revision"u8, kv.CreateRevision);
        WriteJsonNumber(to, "mod_revision"u8, kv.ModRevision);
        WriteJsonNumber(to, "version"u8, kv.Version);
        if (kv.Stored.Length > 0)
        {
            BeginNextString(to, "value"u8);
            to.WriteValue(kv.Stored, asBase64: true);
        }

        WriteJsonNumber(to, "lease"u8, kv.Lease);
        to.Write("\"}"u8);
    }

    private static void WriteJsonNumber(ReplyStream to, ReadOnlySpan<byte> name, long number)
    {
        if (number != 0)
        {
            BeginNextString(to, name);
            Utf8Formatter.TryFormat(number, to.GetSpan(MaxNumberBytes), out var length);
            to.Advance(length);
        }
    }

    private static void BeginNextString(ReplyStream to, ReadOnlySpan<byte> name)
    {
        to.Write("\",\""u8);
        to.Write(name);
        to.Write("\":\""u8);
    }
}
