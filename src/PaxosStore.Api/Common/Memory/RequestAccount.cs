using System.IO.Pipelines;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>Tells what a read does with the bytes of the large values that it loads.</summary>
internal enum ValueUse
{
    /// <summary>
    /// It may look at them, for example to sort them. If some were cold, it has seen buffers that were not filled yet,
    /// so it runs again when they are. It must therefore change nothing.
    /// </summary>
    Inspects,

    /// <summary>It only puts the buffers into its result, so it does not run again for them.</summary>
    PassesOn,
}

/// <summary>
/// Charges one request, or one stream of requests, to its connection: its input, what it reads from the store, and its
/// reply. Each is charged before it is allocated, so a request that does not fit fails instead of the member.
/// </summary>
/// <remarks>One task may charge input while another one reads and replies.</remarks>
internal sealed class RequestAccount(ConnectionAccount connection, ClientAccounts member) : IValueLoader, IDisposable
{
    private const long MaxChargeAheadBytes = 2 << 20;

    // A request's input, read and reply may each use this much without a charge. Most requests stay below it, and so do
    // not contend for the member's shared account.
    private const long UnchargedBytes = 4 << 10;

    // The allocation that tests allow for any message or read of a stream, besides its bytes. The fixed charge of the
    // stream already covers that memory.
    private const long MessageBytes = 256;

    private const long MaxPooledDecodingBytes = 2 << 20;

    private readonly IMeasurement? _measurement = Metering.Meter?.Invoke(MeteredWork.Request);
    private long _chargedBytes;
    private Part _input;
    private Part _read;
    private Part _reply;
    private long _reservedBytes;

    // A request handler (_isHandler) is charged for everything that it reads. A stream lives too long for that, so it
    // is charged only for the read in progress (_isReading).
    private bool _isHandler;
    private bool _isReading;
    private CancellationToken _disconnected;

    // How the running read uses its values, or null outside a read; and the cold values that its caller will fetch.
    private ValueUse? _use;
    private ColdValues? _cold;

    // The values that the running read only passes on. They are copied at its end, so that neighbors share a read.
    private List<ValueCopy>? _unfilled;

    public ConnectionAccount Connection => connection;

    /// <summary>Gets or sets what names the request for <see cref="Metering"/>.</summary>
    public object Subject { get; set; } = typeof(RequestAccount);

    public RequestClock Clock { get; } = new(connection, member.Ledger, member.SlowTurns);

    /// <summary>Gets or sets whether the request has written, so that a refusal leaves its outcome open.</summary>
    public bool HasWritten { get; set; }

    /// <summary>Gets whether a charged reply waits for the client.</summary>
    public bool IsSending { get; private set; }

    /// <summary>Returns the account that <see cref="ClientAccounts"/> has opened for an HTTP request.</summary>
    public static RequestAccount Of(HttpContext http) => http.Features.GetRequiredFeature<RequestAccount>();

    /// <summary>Charges memory that lasts until <see cref="Release"/> or the end of the request.</summary>
    public bool TryCharge(long bytes)
    {
        if (!connection.TryCharge(bytes))
        {
            connection.OnRefused();
            return false;
        }

        _measurement?.Charge(bytes);
        Interlocked.Add(ref _chargedBytes, bytes);
        return true;
    }

    public void Release(long bytes)
    {
        // Tests compare a request's allocations with its charges. A release counts for them too, because removing an
        // entry from a table is as much work as adding it.
        _measurement?.Charge(bytes);
        Interlocked.Add(ref _chargedBytes, -bytes);
        connection.Release(bytes);
    }

    /// <summary>Charges a message. A stream is charged for its largest message, because it keeps few at once.</summary>
    public bool TryChargeInput(long bytes)
    {
        _measurement?.Charge(MessageBytes + bytes);
        return TryResize(ref _input, Math.Max(_input.Bytes, bytes));
    }

    /// <inheritdoc cref="TryChargeInput"/>
    /// <exception cref="KvException">The member has no memory for it.</exception>
    public void ChargeInput(long bytes)
    {
        if (!TryChargeInput(bytes))
        {
            throw new KvException(KvErrorCode.Overloaded);
        }
    }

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
        ChargeInput(bytes);
    }

    /// <summary>Returns a reader that charges the request's input.</summary>
    public MeteredBody Meter(PipeReader input, HttpContext http) => new(input, http, connection, this);

    /// <summary>Releases the input, for a stream that knows that it keeps none.</summary>
    public void EndInput()
    {
        _measurement?.Check(Subject);
        TryResize(ref _input, 0);
    }

    /// <summary>Completes when the request's handler may run. All that it then reads from a view is charged.</summary>
    /// <param name="operation">The <see cref="RequestClock.Operation"/>.</param>
    /// <param name="disconnected">Signals that the client has left.</param>
    public ValueTask AdmitAsync(string operation, CancellationToken disconnected)
    {
        _isHandler = true;
        _isReading = true;
        _disconnected = disconnected;
        Clock.Operation = operation;
        return Clock.TakeTurnAsync(disconnected);
    }

    /// <summary>
    /// Runs one read of a stream, as <see cref="FetchAsync"/> does. Its result stays charged until
    /// <see cref="EndRead"/> or the next read.
    /// </summary>
    public async ValueTask<T> ReadAsync<TState, T>(
        TState state,
        Func<TState, IReadBudget, T> read,
        CancellationToken disconnected,
        ValueUse use = ValueUse.Inspects
    )
    {
        EndRead();
        if (!_isHandler)
        {
            HasWritten = false;
            _disconnected = disconnected;
            Clock.BeginMessage();
        }

        await Clock.TakeTurnAsync(disconnected);
        _isReading = true;
        try
        {
            return await FetchAsync(state, read, disconnected, use);
        }
        finally
        {
            _isReading = _isHandler;
        }
    }

    /// <summary>
    /// Runs a read that is part of a handler, and completes when its large values are in memory. A value in the page
    /// cache needs no wait. The others are fetched side by side when the read has returned.
    /// </summary>
    /// <exception cref="KvException">The read has failed, or a value can't be read.</exception>
    public ValueTask<T> FetchAsync<TState, T>(
        TState state,
        Func<TState, IReadBudget, T> read,
        CancellationToken disconnected,
        ValueUse use = ValueUse.Inspects
    )
    {
        var bytesBefore = _read.Bytes;
        var (result, cold) = RunWithoutDisk(state, read, use, fetched: null);
        return cold is null ? new(result) : FetchColdAsync(state, read, use, result, cold, bytesBefore, disconnected);
    }

    /// <summary>Waits for the disk, and then for the request's next turn.</summary>
    /// <exception cref="KvException">A value can't be read.</exception>
    public async ValueTask FetchAsync(ColdValues cold, CancellationToken disconnected)
    {
        try
        {
            await cold.FetchAsync(member, connection, disconnected);
        }
        catch (KvException e) when (e.IsValueFreed && _isHandler)
        {
            // Garbage collection deleted a value while this read waited for the disk. The client may have asked for the
            // latest revision, for which "compacted" makes no sense, so return an error that it can retry.
            member.Log.ValueFreed(connection.Remote);
            throw Refuse(KvErrorCode.Overloaded);
        }
        catch (KvException e) when (HasWritten)
        {
            throw Refuse(e.Code);
        }

        await Clock.TakeTurnAsync(disconnected);
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Load(LargeValue value)
    {
        if (_cold?.Find(value) is { } known)
        {
            return known;
        }

        if (_use is null)
        {
            throw new InvalidOperationException($"A request loads large values only within {nameof(FetchAsync)}.");
        }

        var buffer = GC.AllocateUninitializedArray<byte>(value.Length);
        if (_use == ValueUse.PassesOn)
        {
            (_unfilled ??= []).Add(new ValueCopy(value, buffer));
        }
        else
        {
            ColdValues.CopyOrAdd(ref _cold, new ValueCopy(value, buffer));
        }

        return buffer;
    }

    /// <summary>Reads the large values of a write's result, and charges them.</summary>
    /// <exception cref="KvException">They can't be read. The error says that the write was applied.</exception>
    public ValueTask<KvResult> LoadAsync(KvResult result, CancellationToken disconnected) =>
        result.NeedsLoading()
            ? FetchAsync(result, static (result, budget) => result.Load(budget), disconnected, ValueUse.PassesOn)
            : new(result);

    /// <summary>Returns the view with this budget, unless the request is a stream that meters its own reads.</summary>
    public KvView Meter(KvView view) => _isReading ? view.WithBudget(this) : view;

    /// <inheritdoc/>
    public void Charge(long allocatedBytes, long scannedBytes)
    {
        if (!_isReading)
        {
            return;
        }

        _measurement?.Charge(allocatedBytes + scannedBytes);
        Clock.PauseIfOverdue(_disconnected);
        if (allocatedBytes > 0)
        {
            Grow(ref _read, allocatedBytes);
        }
    }

    /// <summary>Like <see cref="TryCharge"/>, for memory without which the request fails.</summary>
    /// <exception cref="KvException">The member has no memory for it.</exception>
    public void ChargeOrThrow(long bytes)
    {
        if (!TryCharge(bytes))
        {
            throw Refuse(KvErrorCode.Overloaded);
        }
    }

    /// <summary>Leaves what was read so far charged until the request ends, whatever it reads next.</summary>
    public void KeepRead() => _read = default;

    /// <summary>Releases the result of a read, after the reply has copied it.</summary>
    public void EndRead()
    {
        _measurement?.Charge(MessageBytes);
        _reservedBytes = 0;
        TryResize(ref _read, 0);
    }

    /// <summary>Charges more bytes of a reply.</summary>
    /// <exception cref="KvException">The member has no memory for them.</exception>
    public void ChargeReply(long bytes)
    {
        // A reply needs a charge of its own, because it can repeat records and so be far larger than its read. Use up
        // the bytes that ReserveReply has set aside first.
        _measurement?.Charge(bytes);
        var reserved = Math.Min(Math.Min(bytes, _reservedBytes), _read.ChargedBytes);
        _reservedBytes -= reserved;
        _read = new Part(_read.Bytes - reserved, _read.ChargedBytes - reserved);
        _reply.ChargedBytes += reserved;
        Grow(ref _reply, bytes);
    }

    /// <summary>
    /// Charges a later reply as part of the running read. A stream's client could not repeat a refused reply, and a
    /// stream that kept its read while it waited for free memory could wait forever.
    /// </summary>
    /// <exception cref="KvException">The member has no memory for it.</exception>
    public void ReserveReply(long bytes)
    {
        Grow(ref _read, bytes);
        _reservedBytes += bytes;
    }

    /// <summary>Waits a random time, so that the streams that one write has woken do not retry together.</summary>
    public static Task BackOffAsync(CancellationToken disconnected) =>
        Task.Delay(RandomNumberGenerator.GetInt32(50, 250), disconnected);

    /// <summary>Reports that the reply now waits for the client.</summary>
    public void BeginSending()
    {
        if (!IsSending && _reply.ChargedBytes > 0)
        {
            IsSending = true;
            connection.OnWaiting(true);
        }
    }

    /// <summary>Releases the reply, after the client has taken it.</summary>
    public void EndReply()
    {
        TryResize(ref _reply, 0);
        if (IsSending)
        {
            IsSending = false;
            connection.OnWaiting(false);
        }
    }

    public void Dispose()
    {
        Clock.End();
        EndReply();
        connection.Release(Interlocked.Exchange(ref _chargedBytes, 0));
        _measurement?.Check(Subject);
        _measurement?.Dispose();
    }

    private (T Result, ColdValues? Cold) RunWithoutDisk<TState, T>(
        TState state,
        Func<TState, IReadBudget, T> read,
        ValueUse use,
        ColdValues? fetched
    )
    {
        _use = use;
        _cold = fetched;
        try
        {
            var result = read(state, this);
            ColdValues.CopyOrAdd(ref _cold, CollectionsMarshal.AsSpan(_unfilled));
            return (result, _cold);
        }
        finally
        {
            _use = null;
            _unfilled = null;
            _cold = null;
        }
    }

    private async ValueTask<T> FetchColdAsync<TState, T>(
        TState state,
        Func<TState, IReadBudget, T> read,
        ValueUse use,
        T result,
        ColdValues cold,
        long bytesBefore,
        CancellationToken disconnected
    )
    {
        while (cold.HasMissing)
        {
            await FetchAsync(cold, disconnected);
            if (use == ValueUse.Inspects)
            {
                // The read looks at its values, so run it again now that they are loaded. Reset its size first, or the
                // same buffers would be charged twice.
                _read.Bytes = bytesBefore;
                (result, _) = RunWithoutDisk(state, read, use, cold);
            }
        }

        return result;
    }

    private KvException Refuse(KvErrorCode code) => new(code, HasWritten ? KvOutcome.Unknown : KvOutcome.DidNotHappen);

    // One request never gets the whole capacity, because its connection and the other clients always hold some. Above
    // seven eighths it fails as too large, since "overloaded" would make the client retry in vain.
    private bool CanEverFit(long bytes) =>
        _read.Bytes + _reply.Bytes + bytes <= connection.Account.CapacityBytes / 8 * 7;

    private void Grow(ref Part part, long bytes)
    {
        if (!CanEverFit(bytes))
        {
            connection.OnRefused();
            throw Refuse(KvErrorCode.ReplyTooLarge);
        }

        if (!TryResize(ref part, part.Bytes + bytes))
        {
            throw Refuse(KvErrorCode.Overloaded);
        }
    }

    /// <summary>Charges a sixteenth ahead, so that a part that grows in small steps seldom takes a lock.</summary>
    private bool TryResize(ref Part part, long bytes)
    {
        if (bytes > part.ChargedBytes + UnchargedBytes)
        {
            var charged = bytes + Math.Min(bytes / 16, MaxChargeAheadBytes);
            if (!TryCharge(charged - part.ChargedBytes))
            {
                return false;
            }

            part.ChargedBytes = charged;
        }
        else if (bytes == 0 && part.ChargedBytes > 0)
        {
            Release(part.ChargedBytes);
            part.ChargedBytes = 0;
        }

        part.Bytes = bytes;
        return true;
    }

    private record struct Part(long Bytes, long ChargedBytes);
}
