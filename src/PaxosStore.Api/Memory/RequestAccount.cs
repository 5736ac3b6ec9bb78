using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Admits the work of one request, or of one stream of requests, and is the budget of its reads. Its
/// <see cref="Clock"/> pays for the time, and its <see cref="Memory"/> for the bytes.
/// </summary>
internal sealed class RequestAccount : IReadBudget, IDisposable
{
    private const long MaxPooledDecodingBytes = 2 << 20;

    private RequestMemory _memory;
    private bool _isReading;
    private CancellationToken _disconnected;

    public RequestAccount(ConnectionAccount connection)
    {
        Connection = connection;
        _memory = new RequestMemory(this);
        Clock = new RequestClock(connection, connection.Member.Ledger, connection.Member.SlowTurns);
    }

    public ConnectionAccount Connection { get; }

    public RequestClock Clock { get; }

    public ref RequestMemory Memory => ref _memory;

    public WriteOutcome Outcome { get; set; }

    public Presence Presence { get; } = new();

    /// <summary>
    /// Gets whether the request is charged for everything that it reads. A stream lives too long for that, so it is
    /// charged only for the read in progress.
    /// </summary>
    public bool IsHandler { get; private set; }

    /// <summary>
    /// Gets or sets what keeps a session alive until a wait for a place has ended. Only a protocol whose heartbeats
    /// queue behind its requests needs it.
    /// </summary>
    public Func<Task, Task>? KeepAliveUntil { get; set; }

    /// <summary>Returns the account of an HTTP request.</summary>
    public static RequestAccount Of(HttpContext http) => http.Features.GetRequiredFeature<RequestAccount>();

    /// <summary>
    /// Charges the decoding of a body, and makes a large one wait for its turn. The decoder leaves pooled arrays with
    /// its thread, which nobody is charged for; the threads of the <see cref="FairQueue"/> are few, and end.
    /// </summary>
    /// <exception cref="KvException">The member has no memory for it.</exception>
    public async ValueTask BeginDecodingAsync(long bytes)
    {
        Charge(0, bytes);
        await (
            bytes > MaxPooledDecodingBytes ? Clock.TakeSlowTurnAsync(_disconnected) : Clock.TakeTurnAsync(_disconnected)
        );
        _memory.ChargeInput(bytes);
    }

    /// <summary>Completes when the request's handler may run. All that it then reads from a view is charged.</summary>
    /// <param name="operation">The <see cref="RequestClock.Operation"/>.</param>
    /// <param name="disconnected">Signals that the client has left.</param>
    public ValueTask AdmitAsync(string operation, CancellationToken disconnected)
    {
        IsHandler = true;
        _isReading = true;
        _disconnected = disconnected;
        Clock.Operation = operation;
        return Clock.TakeTurnAsync(disconnected);
    }

    /// <summary>
    /// Completes when a stream may run its next read, which is charged until the scope ends. Its result stays charged
    /// until <see cref="RequestMemory.EndRead"/> or the next read.
    /// </summary>
    public async ValueTask<ReadScope> AdmitReadAsync(CancellationToken disconnected)
    {
        _memory.EndRead();
        if (!IsHandler)
        {
            Outcome = WriteOutcome.NotSent;
            _disconnected = disconnected;
            Clock.BeginMessage();
        }

        await WaitToReadAsync(disconnected);
        _isReading = true;
        return new ReadScope(this);
    }

    /// <summary>Completes when it is the request's turn, and the member has a place for its reply.</summary>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public async ValueTask WaitToReadAsync(CancellationToken disconnected)
    {
        // The turn comes first. Otherwise a whole crowd would find free memory before any of its reads had run.
        await Clock.TakeTurnAsync(disconnected);

        // A request that holds places goes on, because two such requests could wait for each other.
        var places = Connection.Member.Reads;
        if (_memory.IsLarge || !places.AreScarce)
        {
            return;
        }

        var ticket = CreateTicket();
        var entering = places.EnterAsync(ticket);
        if (entering.IsCompleted)
        {
            places.Leave(ticket);
            return;
        }

        Connection.OnWaiting(true);
        try
        {
            var admitted = entering.WaitAsync(disconnected);
            await (KeepAliveUntil?.Invoke(admitted) ?? admitted);
            await Clock.TakeTurnAsync(disconnected);
        }
        finally
        {
            // The read runs now, and takes its own places as it grows.
            Connection.OnWaiting(false);
            places.Leave(ticket);
        }
    }

    /// <summary>
    /// Returns a ticket for the places of a read. A stream that only keeps its last read, such as an open page of the
    /// dashboard, waits for its client too. An overdue reply goes on without places.
    /// </summary>
    public Places.Ticket CreateTicket() =>
        new(Clock.Flow, () => _memory.WaitsForClient || !_isReading, Connection.Member.Reads.Leave);

    /// <summary>Returns the view with this budget, unless the request is a stream that meters its own reads.</summary>
    public KvView Meter(KvView view) => _isReading ? view.WithBudget(this) : view;

    /// <inheritdoc/>
    public void Charge(long allocatedBytes, long scannedBytes)
    {
        if (_isReading)
        {
            Clock.PauseIfOverdue(_disconnected);
            _memory.ChargeRead(allocatedBytes, scannedBytes);
        }
    }

    public void Dispose()
    {
        Presence.End();
        Clock.End();
        _memory.End();
    }

    /// <summary>The extent of one read of a stream.</summary>
    internal readonly struct ReadScope(RequestAccount account) : IDisposable
    {
        public void Dispose() => account._isReading = account.IsHandler;
    }
}
