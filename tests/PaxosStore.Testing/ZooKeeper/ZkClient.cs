using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace PaxosStore.Testing;

/// <summary>
/// A low-level ZooKeeper client that never pings, reconnects or reads ahead. One task may send while another receives.
/// A reply that is out of order, has a decreasing zxid or has trailing bytes causes an
/// <see cref="InvalidDataException"/>.
/// </summary>
public sealed class ZkClient(Stream stream) : IDisposable
{
    private readonly BufferedStream _input = new(stream);
    private readonly ConcurrentQueue<(int Xid, ZkOp Op)> _pending = new();
    private readonly List<ZkEvent> _events = [];
    private int _xid;

    /// <summary>Gets or sets how long a read waits before it throws <see cref="TimeoutException"/>.</summary>
    public TimeSpan MaxWait { get; set; } = TimeSpan.FromSeconds(30);

    public ZkSession Session { get; private set; } = new(0, new byte[16], 0);

    /// <summary>Gets the highest zxid of a reply.</summary>
    public long LastZxid { get; private set; }

    /// <summary>Opens a socket on loopback, without a handshake.</summary>
    public static async Task<ZkClient> DialAsync(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port);
            return new ZkClient(new NetworkStream(socket, ownsSocket: true));
        }
        catch (SocketException e)
        {
            socket.Dispose();
            throw new IOException($"Port {port} does not accept connections.", e);
        }
    }

    /// <summary>
    /// Opens or resumes a session. The session ID is 0 if the server refuses to resume. Throws
    /// <see cref="IOException"/> if the server closes the connection without a reply.
    /// </summary>
    public static async Task<ZkClient> ConnectAsync(
        int port,
        int timeoutMs = 40_000,
        ZkSession? resume = null,
        long lastZxid = 0
    )
    {
        var client = await DialAsync(port);
        try
        {
            await client.HandshakeAsync(timeoutMs, resume, lastZxid);
            return client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>Sends a four-letter command and returns the complete response.</summary>
    public static async Task<string> WordAsync(int port, string word)
    {
        using var client = await DialAsync(port);
        await client.SendBytesAsync(Encoding.ASCII.GetBytes(word));
        using var reader = new StreamReader(client._input);
        return await reader.ReadToEndAsync().WaitAsync(client.MaxWait);
    }

    public async Task HandshakeAsync(int timeoutMs = 40_000, ZkSession? resume = null, long lastZxid = 0)
    {
        await SendBytesAsync(
            ZkWire.Frame(0, lastZxid, timeoutMs, resume?.Id ?? 0, resume?.Password ?? new byte[16], false)
        );
        var reply = new ZkReader(
            await ReceiveFrameAsync()
                ?? throw new EndOfStreamException("The server closed without a reply to the connect.")
        );
        var protocol = reply.Int();
        var timeout = reply.Int();
        var id = reply.Long();
        var password = reply.Buffer();
        var readOnly = reply.Bool();
        if (protocol != 0 || password?.Length != 16 || readOnly || reply.Left > 0)
        {
            throw new InvalidDataException("The reply to the connect is malformed.");
        }

        Session = new ZkSession(id, password, timeout);
        LastZxid = lastZxid;
    }

    /// <summary>Sends requests in one write, without waiting for replies.</summary>
    public Task SendAsync(params IEnumerable<ZkRequest> requests)
    {
        var bytes = new List<byte>();
        foreach (var request in requests)
        {
            var xid = request.Op switch
            {
                ZkOp.Ping => -2,
                ZkOp.Auth => -4,
                ZkOp.SetWatches or ZkOp.SetWatches2 => -8,
                _ => ++_xid,
            };
            _pending.Enqueue((xid, request.Op));
            bytes.AddRange(ZkWire.Frame(xid, request.Op, request));
        }

        return SendBytesAsync([.. bytes]);
    }

    public Task SendBytesAsync(byte[] bytes) => stream.WriteAsync(bytes).AsTask();

    /// <summary>Returns the next reply or event, or null if the server has closed the connection.</summary>
    public async Task<ZkMessage?> ReceiveAsync()
    {
        if (await ReceiveFrameAsync() is not { } frame)
        {
            return null;
        }

        var reader = new ZkReader(frame);
        var xid = reader.Int();
        var zxid = reader.Long();
        var error = (ZkError)reader.Int();
        ZkMessage message = xid == -1 ? ReadEvent(reader) : Match(xid, zxid, error).WithBody(reader);

        // ZooKeeper 3.8.0 may append an end marker to the error reply for a multi.
        var mayHaveMore = message is ZkReply { Op: ZkOp.Multi or ZkOp.MultiRead, Error: ZkError.Marshalling };
        return reader.Left == 0 || mayHaveMore
            ? message
            : throw new InvalidDataException($"{reader.Left} bytes follow {message}.");
    }

    /// <summary>
    /// Returns the next frame without its length, or null if the server has closed or reset the connection.
    /// </summary>
    public async Task<byte[]?> ReceiveFrameAsync()
    {
        try
        {
            return await ReadAsync(new ZkReader(await ReadAsync(4)).Int());
        }
        catch (IOException e) when (e is EndOfStreamException || e.InnerException is SocketException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the next reply, or null if the server has closed the connection. Events that precede the reply are kept
    /// for
    /// <see cref="TakeEvents"/>.
    /// </summary>
    public async Task<ZkReply?> ReplyAsync()
    {
        while (true)
        {
            var message = await ReceiveAsync();
            if (message is not ZkEvent happened)
            {
                return (ZkReply?)message;
            }

            _events.Add(happened);
        }
    }

    /// <summary>
    /// Sends a request and returns its reply. Throws <see cref="IOException"/> if the connection is closed.
    /// </summary>
    public async Task<ZkReply> AskAsync(ZkRequest request)
    {
        await SendAsync(request);
        return await ReplyAsync() ?? throw new EndOfStreamException($"The server closed without a reply to {request}.");
    }

    /// <summary>Sends requests sequentially and returns the last reply. Throws if a request fails.</summary>
    public async Task<ZkReply> DoAsync(params ZkRequest[] requests)
    {
        ZkReply? reply = null;
        foreach (var request in requests)
        {
            reply = await AskAsync(request);
            var error = reply.Results?.FirstOrDefault(result => result.Error != ZkError.Ok)?.Error ?? reply.Error;
            if (error != ZkError.Ok)
            {
                throw new InvalidOperationException($"{request} failed with {error}.");
            }
        }

        return reply!;
    }

    /// <summary>Returns and clears the events that arrived before replies.</summary>
    public ZkEvent[] TakeEvents()
    {
        ZkEvent[] events = [.. _events];
        _events.Clear();
        return events;
    }

    /// <summary>Returns the events of all changes so far: the server sends them before its reply to a sync.</summary>
    public async Task<ZkEvent[]> EventsAsync()
    {
        await DoAsync(ZkRequest.Sync());
        return TakeEvents();
    }

    /// <summary>Closes the connection without closing the session.</summary>
    public void Dispose() => stream.Dispose();

    private static ZkEvent ReadEvent(ZkReader reader)
    {
        var type = (ZkEventType)reader.Int();
        var state = reader.Int();
        var path = reader.Text()!;
        return state == 3
            ? new ZkEvent(type, path)
            : throw new InvalidDataException($"The event of {path} has the state {state}.");
    }

    private ZkReply Match(int xid, long zxid, ZkError error)
    {
        if (!_pending.TryDequeue(out var due) || due.Xid != xid)
        {
            throw new InvalidDataException($"A reply has the xid {xid}, but {due} was expected.");
        }

        if (zxid > 0 && zxid < LastZxid)
        {
            throw new InvalidDataException($"The zxid fell from {LastZxid} to {zxid} in the reply to {due}.");
        }

        LastZxid = Math.Max(LastZxid, zxid);
        return new ZkReply(due.Op, zxid, error);
    }

    private async Task<byte[]> ReadAsync(int count)
    {
        var bytes = new byte[count];
        await _input.ReadExactlyAsync(bytes).AsTask().WaitAsync(MaxWait);
        return bytes;
    }
}
