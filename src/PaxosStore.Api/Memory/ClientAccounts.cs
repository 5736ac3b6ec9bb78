using Microsoft.AspNetCore.Connections;
using PaxosStore.Kv;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// Gives each connection on every port its part of the member's memory account.
/// </summary>
internal sealed class ClientAccounts(IKvStore store, TimeProvider time, RefusalLog log) : IDisposable
{
    public MemoryAccount Memory => store.Memory;

    public TimeProvider Time => time;

    public RefusalLog Log => log;

    public TimeLedger Ledger { get; } = new();

    public FairQueue SlowTurns { get; } = new(Environment.ProcessorCount);

    /// <summary>Gets the places of large reads, until their replies have left.</summary>
    public Places Reads { get; init; } = new(store.Memory, Places.WaitForTickAsync);

    /// <summary>Gets the places of TLS handshakes, whose memory lies outside of the heap and the account.</summary>
    public Places Handshakes { get; } = new(store.Memory, Places.WaitForTickAsync);

    public DiskThreads DiskThreads { get; } = new();

    /// <inheritdoc cref="IKvStore.RequestTimeout"/>
    public TimeSpan RequestTimeout => store.RequestTimeout;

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
