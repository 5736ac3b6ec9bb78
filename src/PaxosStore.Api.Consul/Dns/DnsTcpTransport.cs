using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>
/// Serves DNS over TCP. Replaces the DNS library's transport, which leaves finished connections open and does not limit
/// their number. A member charges each connection to its memory account; an agent has none.
/// </summary>
internal sealed class DnsTcpTransport(IPEndPoint address, int timeoutMs, ClientAccounts? accounts) : IServerTransport
{
    private const int AcceptRetryMs = 10;
    private readonly TcpListener _listener = new(address);
    private readonly ConnectionTable _connections = new(ConnectionLimit.MaxAuxiliarySockets);

    public ushort DefaultAllowedResponseSize => ushort.MaxValue;

    public bool SupportsMultipleResponses => false;

    public bool AllowTruncatedResponses => true;

    public TransportProtocol TransportProtocol => TransportProtocol.Tcp;

    public void Bind()
    {
        if (address.Address.Equals(IPAddress.IPv6Any))
        {
            _listener.Server.DualMode = true;
        }

        _listener.Start();
    }

    public void Close() => _listener.Stop();

    public void Dispose() => _listener.Dispose();

    public async Task<IServerConnection?> AcceptConnectionAsync(CancellationToken token = default)
    {
        try
        {
            var socket = await _listener.AcceptSocketAsync(token);
            var connection = new Connection(this, socket, timeoutMs);
            if (connection.TryOpen(_connections, accounts))
            {
                return connection;
            }

            connection.Dispose();
        }
        catch (Exception e)
            when (e is SocketException or IOException or InvalidOperationException || token.IsCancellationRequested)
        {
            // The server retries the accept unless it is stopping. The delay prevents a busy loop if the error
            // persists.
            await Task.Delay(AcceptRetryMs, CancellationToken.None);
        }

        return null;
    }

    private sealed class Connection(DnsTcpTransport transport, Socket socket, int timeoutMs) : IServerConnection
    {
        private readonly NetworkStream _stream = new(socket, ownsSocket: true);
        private TaskCompletionSource? _answered;
        private ConnectionTable.Place? _place;
        private ConnectionAccount? _account;
        private long _chargedBytes;
        private int _isClosed;

        public IServerTransport Transport => transport;

        public IPEndPoint RemoteEndPoint { get; } = (IPEndPoint)DualStack.Unmap(socket.RemoteEndPoint)!;

        public IPEndPoint LocalEndPoint { get; } = (IPEndPoint)socket.LocalEndPoint!;

        public bool CanRead => Volatile.Read(ref _isClosed) == 0;

        public bool TryOpen(ConnectionTable connections, ClientAccounts? accounts)
        {
            _place = connections.TryAdd(RemoteEndPoint, socket.Dispose);
            _account = accounts is null ? null : new ConnectionAccount(accounts, RemoteEndPoint, socket.Dispose);
            return _place is not null;
        }

        public Task<bool> InitializeAsync(CancellationToken token = default) => Task.FromResult(true);

        public async Task<DnsReceivedRawPackage?> ReceiveAsync(CancellationToken token = default)
        {
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(token);
            timeout.CancelAfter(timeoutMs);
            DnsReceivedRawPackage? query = null;
            try
            {
                // One query at a time, so that a client that does not read cannot pile up answers.
                if (_answered is not null)
                {
                    await _answered.Task.WaitAsync(timeout.Token);
                }

                var bytes = new byte[sizeof(ushort)];
                await _stream.ReadExactlyAsync(bytes, timeout.Token);
                var length = sizeof(ushort) + BinaryPrimitives.ReadUInt16BigEndian(bytes);
                Charge(MemoryFactors.PerDnsByte * length);
                Array.Resize(ref bytes, length);
                var message = new ArraySegment<byte>(bytes).Slice(sizeof(ushort));
                await _stream.ReadExactlyAsync(message, timeout.Token);
                Charge(DecodingCost.OfDns(message));

                // Close the connection on an unsupported message, because the server would never answer it.
                if (DnsMessage.Parse(message).OperationCode != OperationCode.Query)
                {
                    return null;
                }

                _answered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                query = new DnsReceivedRawPackage(bytes, RemoteEndPoint, LocalEndPoint);
                return query;
            }
            catch (Exception e) when (IsDisconnect(e))
            {
                return null;
            }
            finally
            {
                if (query is null)
                {
                    Dispose();
                }
            }
        }

        public async Task<bool> SendAsync(DnsRawPackage package, CancellationToken token = default)
        {
            try
            {
                var bytes = package.ToArraySegment(true);
                Charge(MemoryFactors.PerDnsAnswerByte * bytes.Count);
                await _stream.WriteAsync(bytes, token);
                return true;
            }
            catch (Exception e) when (IsDisconnect(e))
            {
                return false;
            }
            finally
            {
                _answered?.TrySetResult();
            }
        }

        public void Dispose()
        {
            Volatile.Write(ref _isClosed, 1);
            _place?.Dispose();
            _stream.Dispose();
            _account?.Dispose();
        }

        /// <summary>Charges the memory of the largest message, because the connection keeps one at a time.</summary>
        private void Charge(long bytes)
        {
            if (bytes <= _chargedBytes || _account is null)
            {
                return;
            }

            if (!_account.TryCharge(bytes - _chargedBytes))
            {
                _account.OnRefused();
                socket.Dispose();
                throw new IOException("The member has no memory for the message.");
            }

            _chargedBytes = bytes;
        }

        private static bool IsDisconnect(Exception e) =>
            e is IOException or OperationCanceledException or ObjectDisposedException;
    }
}
