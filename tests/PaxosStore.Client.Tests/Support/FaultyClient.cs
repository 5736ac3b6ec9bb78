using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Client.Tests.Support;

/// <summary>A client whose connections can lose replies and be cut.</summary>
internal sealed class FaultyClient : IDisposable
{
    private readonly ConcurrentQueue<LossyStream> _streams = new();
    private volatile bool _isDown;
    private volatile Uri? _redirect;

    internal FaultyClient(params string[] endpoints)
        : this(new PaxosStoreClientOptions { Endpoints = endpoints, RequestTimeout = Limit }) { }

    internal FaultyClient(PaxosStoreClientOptions options)
    {
        options.ConfigureHandler = handler => handler.ConnectCallback = ConnectAsync;
        Client = new PaxosStoreClient(options);
    }

    internal PaxosStoreClient Client { get; }

    public void Dispose() => Client.Dispose();

    /// <summary>Makes the open connections discard all they receive.</summary>
    internal void LoseReplies()
    {
        foreach (var stream in _streams)
        {
            stream.LosesReplies = true;
        }
    }

    /// <summary>Closes the open connections and refuses new ones.</summary>
    internal void Cut()
    {
        _isDown = true;
        while (_streams.TryDequeue(out var stream))
        {
            stream.Dispose();
        }
    }

    internal void Heal() => _isDown = false;

    /// <summary>Closes the open connections and leads new ones to another server.</summary>
    internal void Redirect(string endpoint)
    {
        _redirect = new Uri(endpoint);
        Cut();
        Heal();
    }

    private async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellationToken
    )
    {
        if (_isDown)
        {
            throw new SocketException((int)SocketError.ConnectionRefused);
        }

        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, _redirect?.Port ?? context.DnsEndPoint.Port, cancellationToken);
        var stream = new LossyStream(socket);
        _streams.Enqueue(stream);
        return stream;
    }

    private sealed class LossyStream(Socket socket) : NetworkStream(socket, ownsSocket: true)
    {
        internal bool LosesReplies { get; set; }

        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            while (true)
            {
                var count = await base.ReadAsync(buffer, cancellationToken);
                if (count == 0 || !LosesReplies)
                {
                    return count;
                }
            }
        }
    }
}
