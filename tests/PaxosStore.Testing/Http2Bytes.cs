using System.Buffers.Binary;
using System.Text;

namespace PaxosStore.Testing;

/// <summary>Builds HTTP/2 input that no client library would send.</summary>
internal static class Http2Bytes
{
    public const byte EndStream = 1;
    public const byte EndHeaders = 4;

    /// <summary>The memory of the strings that <see cref="LargeFields"/> decodes to.</summary>
    public const int LargeFieldsBytes = 81 * 3_000 * sizeof(char);

    public static byte[] Preface => [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(type: 4, flags: 0, id: 0, [])];

    /// <summary>Gets the setting that keeps the server from sending any body.</summary>
    public static byte[] ZeroWindow => Frame(type: 4, flags: 0, id: 0, [0, 4, 0, 0, 0, 0]);

    /// <summary>Gets a field that HPACK stores, and 80 repetitions of one byte each.</summary>
    public static byte[] LargeFields =>
        [0x40, .. Text("x"), .. Text(new string('a', 3_000)), .. Enumerable.Repeat((byte)0xBE, 80)];

    public static byte[] Watch =>
        [.. Request("POST", "/etcdserverpb.Watch/Watch"), .. Field("content-type", "application/grpc")];

    public static byte[] Request(string method, string path) =>
        [
            .. Field(":method", method),
            .. Field(":scheme", "http"),
            .. Field(":path", path),
            .. Field(":authority", "127.0.0.1"),
        ];

    public static byte[] Field(string name, string value) => [0, .. Text(name), .. Text(value)];

    /// <summary>Encodes the length of a text.</summary>
    public static byte[] Length(int length) => length < 127 ? [(byte)length] : [127, .. VarInt(length - 127)];

    public static byte[] Streams(int count, Func<int, byte[]> build) =>
        [.. Enumerable.Range(0, count).SelectMany(number => build((2 * number) + 1))];

    public static byte[] Headers(int id, byte flags, byte[] fields) => Frame(type: 1, flags, id, fields);

    public static byte[] Data(int id, byte[] body) =>
        [.. body.Chunk(16 << 10).SelectMany(piece => Frame(type: 0, flags: 0, id, piece))];

    public static byte[] Frame(byte type, byte flags, int id, byte[] payload)
    {
        var header = new byte[9];
        BinaryPrimitives.WriteInt32BigEndian(header, (payload.Length << 8) | type);
        header[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(header.AsSpan(5), id);
        return [.. header, .. payload];
    }

    private static byte[] Text(string text) => [.. Length(text.Length), .. Encoding.ASCII.GetBytes(text)];

    private static byte[] VarInt(int value) =>
        value < 128 ? [(byte)value] : [(byte)(value | 128), .. VarInt(value >> 7)];
}
