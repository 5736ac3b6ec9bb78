using System.Buffers.Binary;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>Sends a PING frame on a new HTTP/2 connection (RFC 9113), which HttpClient cannot do on demand.</summary>
internal static class Http2Ping
{
    private const int HeaderLength = 9;
    private const int MaxPayloadLength = 16_384;
    private const byte SettingsType = 4;
    private const byte PingType = 6;
    private const byte AckFlag = 1;

    private static readonly byte[] Request =
    [
        .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8,
        .. Frame(SettingsType, []),
        .. Frame(PingType, new byte[8]),
    ];

    /// <summary>Completes when the server acknowledges the ping.</summary>
    /// <exception cref="IOException">The server closes the connection or does not speak HTTP/2.</exception>
    internal static async Task SendAsync(Stream stream, CancellationToken cancellation)
    {
        await stream.WriteAsync(Request, cancellation);
        var header = new byte[HeaderLength];
        do
        {
            await stream.ReadExactlyAsync(header, cancellation);
            var length = BinaryPrimitives.ReadUInt32BigEndian(header) >> 8;
            if (length > MaxPayloadLength)
            {
                throw new IOException("HTTP2 ping failed: the server does not speak HTTP/2");
            }

            await stream.ReadExactlyAsync(new byte[length], cancellation);
        } while (header is not [_, _, _, PingType, AckFlag, ..]);
    }

    // A frame header has a 24-bit length, a type, flags and a 32-bit stream ID.
    private static byte[] Frame(byte type, byte[] payload) =>
        [0, 0, (byte)payload.Length, type, 0, 0, 0, 0, 0, .. payload];
}
