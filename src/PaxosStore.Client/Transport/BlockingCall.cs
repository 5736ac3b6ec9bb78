using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;

namespace PaxosStore.Client.Transport;

/// <summary>
/// One gRPC call on a connection of its own, which needs no thread but the caller's. HttpClient can't do that: it has
/// no synchronous HTTP/2, and opens every connection on the thread pool.
/// </summary>
/// <remarks>
/// It speaks only as much HTTP/2 (RFC 9113) as a small call needs. It reads no headers, so a refusal shows only as a
/// missing reply. It has no flow control, so the requests must fit into 16 KiB and the replies into 64 KiB.
/// </remarks>
internal static class BlockingCall
{
    private const int FrameHeaderBytes = 9;
    private const int MessageHeaderBytes = 5;
    private const int MaxFrameBytes = 16 << 10;
    private const byte EndStreamOrAck = 1;
    private const byte EndHeaders = 4;

    private enum Frame : byte
    {
        Data = 0,
        Headers = 1,
        ResetStream = 3,
        Settings = 4,
        GoAway = 7,
    }

    /// <summary>Sends all requests, and yields each reply as it arrives.</summary>
    /// <param name="address">The member.</param>
    /// <param name="tls">The TLS options of the client's ordinary connections.</param>
    /// <param name="method">The path of the method.</param>
    /// <param name="token">The authentication token; null or empty for none.</param>
    /// <param name="requests">The requests.</param>
    /// <param name="timeout">The time limit for the whole call.</param>
    /// <exception cref="IOException">The connection failed, or the time is up.</exception>
    /// <exception cref="SocketException">The name does not resolve.</exception>
    internal static IEnumerable<byte[]> Run(
        Uri address,
        SslClientAuthenticationOptions tls,
        string method,
        string? token,
        IEnumerable<IMessage> requests,
        TimeSpan timeout
    )
    {
        using var stream = Open(address, tls, new Deadline(Stopwatch.GetTimestamp(), timeout));
        stream.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        WriteFrame(stream, Frame.Settings, flags: 0, []);
        WriteFrame(stream, Frame.Headers, EndHeaders, EncodeHeaders(address, method, token));
        WriteFrame(stream, Frame.Data, EndStreamOrAck, [.. requests.SelectMany(EncodeMessage)]);
        byte[] unread = [];
        foreach (var data in ReadData(stream))
        {
            unread = [.. unread, .. data];
            while (LengthOfMessage(unread) is { } end)
            {
                yield return unread[MessageHeaderBytes..end];
                unread = unread[end..];
            }
        }
    }

    private static Stream Open(Uri address, SslClientAuthenticationOptions tls, Deadline deadline)
    {
        var plain = new DeadlineStream(Connect(address, deadline), deadline);
        if (address.Scheme != Uri.UriSchemeHttps)
        {
            return plain;
        }

        var secure = new SslStream(plain);
        try
        {
            secure.AuthenticateAsClient(
                new SslClientAuthenticationOptions
                {
                    TargetHost = address.IdnHost,
                    ApplicationProtocols = [SslApplicationProtocol.Http2],
                    CertificateChainPolicy = tls.CertificateChainPolicy?.Clone(),
                    CertificateRevocationCheckMode = tls.CertificateRevocationCheckMode,
                    RemoteCertificateValidationCallback = tls.RemoteCertificateValidationCallback,
                    ClientCertificateContext = tls.ClientCertificateContext,
                    ClientCertificates = tls.ClientCertificates,
                    LocalCertificateSelectionCallback = tls.LocalCertificateSelectionCallback,
                    EnabledSslProtocols = tls.EnabledSslProtocols,
                    CipherSuitesPolicy = tls.CipherSuitesPolicy,
                }
            );
            return secure;
        }
        catch
        {
            secure.Dispose();
            throw;
        }
    }

    /// <summary>Tries the addresses in turn. Each gets a share of the time, so a dead one can't use all.</summary>
    private static Socket Connect(Uri address, Deadline deadline)
    {
        var candidates = Dns.GetHostAddresses(address.IdnHost);
        var share = deadline.Left / (candidates.Length + 1);
        return candidates.Select(ip => TryConnect(ip, address.Port, share)).FirstOrDefault(open => open is not null)
            ?? throw new IOException($"can't connect to {address.Authority}");
    }

    private static Socket? TryConnect(IPAddress address, int port, TimeSpan timeout)
    {
        if (address.AddressFamily == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6)
        {
            return null;
        }

        // A blocking connect has no time limit.
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp)
        {
            NoDelay = true,
            Blocking = false,
        };
        try
        {
            socket.Connect(address, port);
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.WouldBlock or SocketError.InProgress)
        {
            socket.Poll(timeout, SelectMode.SelectWrite);
        }
        catch (SocketException)
        {
            // This address refuses, and the caller tries the next.
        }

        if (!socket.Connected)
        {
            socket.Dispose();
            return null;
        }

        socket.Blocking = true;
        return socket;
    }

    private static IEnumerable<byte[]> ReadData(Stream stream)
    {
        var header = new byte[FrameHeaderBytes];
        while (true)
        {
            stream.ReadExactly(header);
            var length = BinaryPrimitives.ReadUInt32BigEndian(header) >> 8;
            var (kind, isLastOrAck) = ((Frame)header[3], (header[4] & EndStreamOrAck) != 0);
            var payload = length <= MaxFrameBytes ? new byte[length] : throw new IOException("this is not HTTP/2");
            stream.ReadExactly(payload);
            if (kind == Frame.Data)
            {
                yield return payload;
            }
            else if (kind == Frame.Settings && !isLastOrAck)
            {
                WriteFrame(stream, Frame.Settings, EndStreamOrAck, []);
            }

            if (kind is Frame.ResetStream or Frame.GoAway || (kind is Frame.Data or Frame.Headers && isLastOrAck))
            {
                yield break;
            }
        }
    }

    private static void WriteFrame(Stream stream, Frame kind, byte flags, byte[] payload)
    {
        var streamId = (byte)(kind == Frame.Settings ? 0 : 1);
        var length = payload.Length;
        stream.Write([0, (byte)(length >> 8), (byte)length, (byte)kind, flags, 0, 0, 0, streamId, .. payload]);
    }

    /// <summary>Encodes each header as a literal without indexing (RFC 7541, section 6.2.2).</summary>
    private static byte[] EncodeHeaders(Uri address, string method, string? token)
    {
        (string Name, string? Value)[] headers =
        [
            (":method", "POST"),
            (":scheme", address.Scheme),
            (":path", method),
            (":authority", address.Authority),
            ("content-type", "application/grpc"),
            ("te", "trailers"),
            ("hasleader", "true"),
            ("token", token),
        ];
        using var buffer = new MemoryStream();
        using var writer = new BinaryWriter(buffer);
        foreach (var (name, value) in headers.Where(header => !string.IsNullOrEmpty(header.Value)))
        {
            writer.Write((byte)0);
            WriteLiteral(writer, name);
            WriteLiteral(writer, value!);
        }

        return buffer.ToArray();
    }

    private static void WriteLiteral(BinaryWriter writer, string text)
    {
        const int maxShortLength = 127;
        var bytes = Encoding.UTF8.GetBytes(text);
        writer.Write((byte)Math.Min(bytes.Length, maxShortLength));
        if (bytes.Length >= maxShortLength)
        {
            writer.Write7BitEncodedInt(bytes.Length - maxShortLength);
        }

        writer.Write(bytes);
    }

    private static byte[] EncodeMessage(IMessage message)
    {
        var bytes = new byte[MessageHeaderBytes + message.CalculateSize()];
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(1), bytes.Length - MessageHeaderBytes);
        message.WriteTo(bytes.AsSpan(MessageHeaderBytes));
        return bytes;
    }

    /// <summary>Returns the length of the first message with its header; null if it is incomplete.</summary>
    private static int? LengthOfMessage(byte[] bytes) =>
        bytes.Length >= MessageHeaderBytes
        && MessageHeaderBytes + (long)BinaryPrimitives.ReadUInt32BigEndian(bytes.AsSpan(1)) is var end
        && end <= bytes.Length
            ? (int)end
            : null;

    private readonly record struct Deadline(long Start, TimeSpan Timeout)
    {
        public TimeSpan Left =>
            Timeout - Stopwatch.GetElapsedTime(Start) is var left && left > TimeSpan.Zero
                ? left
                : throw new IOException("no reply in time");
    }

    /// <summary>Waits for data itself. The runtime may need the thread pool to wake a read that has to wait.</summary>
    private sealed class DeadlineStream(Socket socket, Deadline deadline) : NetworkStream(socket, ownsSocket: true)
    {
        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override int Read(Span<byte> buffer)
        {
            try
            {
                return Socket.Poll(deadline.Left, SelectMode.SelectRead)
                    ? Socket.Receive(buffer)
                    : throw new IOException("no reply in time");
            }
            catch (SocketException e)
            {
                throw new IOException(e.Message, e);
            }
        }
    }
}
