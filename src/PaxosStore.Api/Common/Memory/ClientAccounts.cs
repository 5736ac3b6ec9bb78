using Microsoft.AspNetCore.Connections;
using PaxosStore.Kv;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Common;

/// <summary>
/// Gives each connection on every port its part of the member's memory account.
/// </summary>
internal sealed class ClientAccounts : IDisposable
{
    private readonly IKvStore _store;

    public ClientAccounts(IKvStore store, TimeProvider time, RefusalLog log)
    {
        _store = store;
        Time = time;
        Log = log;
        Handshakes = new HandshakeQueue(store.Memory, HandshakeQueue.WaitForTickAsync);
        Replies = new ReplyQueue(store.Memory, Handshakes, time);
    }

    public MemoryAccount Memory => _store.Memory;

    public TimeProvider Time { get; }

    public RefusalLog Log { get; }

    public TimeLedger Ledger { get; } = new();

    public FairQueue SlowTurns { get; } = new(Environment.ProcessorCount);

    public ReplyQueue Replies { get; }

    public HandshakeQueue Handshakes { get; }

    public DiskThreads DiskThreads { get; } = new();

    /// <inheritdoc cref="IKvStore.RequestTimeout"/>
    public TimeSpan RequestTimeout => _store.RequestTimeout;

    /// <summary>Gets the turn of connections without a user that open many streams at once.</summary>
    public SemaphoreSlim AnonymousTurn { get; } = new(1);

    /// <summary>Gets the turns of TLS handshakes that have input to process.</summary>
    public SemaphoreSlim HandshakeTurns { get; } = new(Environment.ProcessorCount);

    /// <summary>Serves a connection with a <see cref="ConnectionAccount"/> among its features.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, bool isHttp2)
    {
        using var account = new ConnectionAccount(this, connection.RemoteEndPoint, () =>
            connection.Abort(new ConnectionAbortedException("The member needs the resources of this connection."))
        )
        {
            Place = connection.Features.Get<ConnectionTable.Place>(),
        };
        if (!account.TryAdmit(isHttp2))
        {
            account.OnRefused();
            return;
        }

        var transport = connection.Transport;
        connection.Features.Set(account);
        connection.Transport = new MeteredTransport(transport, account);
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    public void Dispose()
    {
        AnonymousTurn.Dispose();
        HandshakeTurns.Dispose();
    }
}
