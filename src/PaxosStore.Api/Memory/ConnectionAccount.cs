using System.Net;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// The memory of one connection: a fixed cost, its headers and streams, the received bytes that no request has read
/// yet, and all that its <see cref="RequestAccount"/>s charge. The member closes the connection when it cancels this
/// holder.
/// </summary>
internal sealed class ConnectionAccount : MemoryHolder, IConnectionMemory, ITimedConnection
{
    /// <summary>The bytes that the transport may receive before anybody reads them.</summary>
    public const int ReadAheadBytes = 32 << 10;

    /// <summary>The limit of a request's headers. Some clients send all their endpoints, or long tokens.</summary>
    public const int MaxHeaderBytes = 256 << 10;

    // Input up to this size is not charged while no request is reading. Only a request releases such a charge, so pings
    // and flow-control frames would otherwise add up until an idle connection is closed for its memory.
    private const int MaxControlBytes = 256;

    // Limits the HTTP/2 rapid reset attack (CVE-2023-44487), in which a client opens streams and resets them at once,
    // so that only the server does any work. A later reset may be an ordinary deadline, and does not count.
    private const int MaxRapidResets = 500;
    private static readonly TimeSpan RapidResetTime = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan ResetWindow = TimeSpan.FromSeconds(1);

    // If a client does not end its stream, Kestrel keeps the stream for five seconds after the reply, and visits all
    // such streams after each frame. Without a limit, one client could make every frame expensive.
    private const int MaxHalfClosedStreams = 1_000;

    private static readonly TimeSpan StallTime = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly Action _abort;
    private long _unreadBytes;
    private long _maxHeaderLength = 2 << 10;
    private int _busyReaders;
    private int _waitingRequests;
    private int _waitsForClient;
    private long _waitingSince;
    private long _usedAt;
    private long _resetWindowStart;
    private int _rapidResets;

    /// <param name="abort">Closes the connection. It must not block.</param>
    public ConnectionAccount(ClientAccounts accounts, EndPoint? remote, Action abort)
        : base(accounts.Memory)
    {
        Member = accounts;
        _abort = abort;
        _usedAt = accounts.Time.GetTimestamp();
        Remote = remote;
        Open();
    }

    /// <summary>Occurs when the member has closed the connection, and has given its memory to others.</summary>
    public event Action? Cancelled;

    /// <summary>Gets what all connections of the member share.</summary>
    public ClientAccounts Member { get; }

    public EndPoint? Remote { get; }

    public TimeProvider Time => Member.Time;

    /// <summary>Gets the connection's place among the open files, or null if it has no socket.</summary>
    public ConnectionTable.Place? Place { get; init; }

    /// <inheritdoc/>
    public string Caller => Owner.Length > 0 ? Owner : Address;

    /// <summary>Gets whether the connection still has its part of the member's memory.</summary>
    public bool IsOpen => !IsClosed;

    /// <summary>Gets the streams of an HTTP/2 connection.</summary>
    public StreamLedger Streams => field ??= new StreamLedger(this);

    /// <summary>Gets the client's IP address, or an empty string.</summary>
    public string RemoteAddress => field ??= (Remote as IPEndPoint)?.Address.ToString() ?? "";

    public RefusalLog Refusals => Member.Log;

    protected override string Address => RemoteAddress;

    protected override bool IsStalled => _waitsForClient > 0 && Member.Time.GetElapsedTime(_waitingSince) > StallTime;

    protected override TimeSpan IdleTime => Member.Time.GetElapsedTime(_usedAt);

    /// <summary>Charges the fixed cost. Returns false if the member has no memory for the connection.</summary>
    public bool TryAdmit(bool isHttp2) =>
        TryCharge(MemoryFactors.ConnectionBytes + (isHttp2 ? MemoryFactors.Http2Bytes : 0));

    /// <summary>Charges a TLS session before its handshake. Returns false if the connection has been closed.</summary>
    public bool ChargeTls()
    {
        // The wait for the handshake was no idle time.
        _usedAt = Member.Time.GetTimestamp();
        return ChargeOrClose(MemoryFactors.TlsBytes);
    }

    /// <summary>Charges HTTP/2 after a handshake. Returns false if the connection has been closed.</summary>
    public bool ChargeHttp2() => ChargeOrClose(MemoryFactors.Http2Bytes);

    /// <inheritdoc/>
    public bool ChargeHeaders(long length)
    {
        var growth = Math.Max(0, length - _maxHeaderLength);
        _maxHeaderLength += growth;
        return growth == 0 || ChargeOrClose(MemoryFactors.PerHeaderByte * growth);
    }

    /// <summary>
    /// Goes to the end of the thread pool's queue. Of all connections without a user, only one is in it at a time.
    /// </summary>
    public async Task WaitForTurnAsync(CancellationToken closed)
    {
        if (Owner.Length > 0)
        {
            await Task.Yield();
            return;
        }

        await Member.AnonymousTurn.WaitAsync(closed);
        await Task.Yield();
        Member.AnonymousTurn.Release();
    }

    /// <summary>Reports a stream that only the member has ended. Too many close the connection.</summary>
    public void OnStreamHalfClosed()
    {
        if (Streams.OnHalfClosed() == MaxHalfClosedStreams)
        {
            CloseForResets();
        }
    }

    /// <summary>Opens the account of a request, or of a stream of requests, and begins to time it.</summary>
    public RequestAccount OpenRequest()
    {
        _usedAt = Member.Time.GetTimestamp();
        var request = new RequestAccount(this);
        ThreadTurn.Enter(request.Clock);
        return request;
    }

    /// <summary>Makes the connection's memory count for a user.</summary>
    public void SignIn(string user)
    {
        if (Owner != user)
        {
            Place?.SignIn(user);
            Owner = user;
        }
    }

    /// <summary>Reports an HTTP/2 stream that was reset without a reply. Too many close the connection.</summary>
    /// <param name="startedAt">The timestamp at which the member began to serve the stream.</param>
    public void OnStreamReset(long startedAt)
    {
        if (Time.GetElapsedTime(startedAt) > RapidResetTime)
        {
            return;
        }

        lock (_gate)
        {
            if (Time.GetElapsedTime(_resetWindowStart) > ResetWindow)
            {
                _resetWindowStart = Time.GetTimestamp();
                _rapidResets = 0;
            }

            if (++_rapidResets != MaxRapidResets)
            {
                return;
            }
        }

        CloseForResets();
    }

    /// <summary>Charges bytes that have arrived.</summary>
    public void OnReceived(long bytes)
    {
        if ((bytes > MaxControlBytes || _busyReaders > 0) && ChargeOrClose(bytes))
        {
            Interlocked.Add(ref _unreadBytes, bytes);
        }
    }

    /// <summary>Reports that a request may have input that it has not read yet.</summary>
    public void OnReaderBusy() => Interlocked.Increment(ref _busyReaders);

    /// <summary>Ends <see cref="OnReaderBusy"/>. Without a busy reader, requests have taken over all input.</summary>
    public void OnReaderIdle()
    {
        _usedAt = Member.Time.GetTimestamp();
        if (
            Interlocked.Decrement(ref _busyReaders) == 0
            && Interlocked.Exchange(ref _unreadBytes, 0) is > 0 and var read
        )
        {
            Release(read);
        }
    }

    /// <inheritdoc/>
    public void OnWaiting(bool isWaiting)
    {
        lock (_gate)
        {
            var isProgress = !isWaiting || _waitingRequests == 0;
            _waitingRequests += isWaiting ? 1 : -1;
            if (isProgress)
            {
                RetainState(_waitingRequests > 0);
            }
        }
    }

    /// <summary>
    /// Reports that the member starts or stops waiting for the client to send or to read. Only this time can make the
    /// connection count as stalled. A wait for a turn, the disk or the log is not the client's fault.
    /// </summary>
    public void OnWaitingForClient(bool isWaiting)
    {
        lock (_gate)
        {
            if (!isWaiting || _waitsForClient == 0)
            {
                _waitingSince = Member.Time.GetTimestamp();
            }

            _waitsForClient += isWaiting ? 1 : -1;
        }
    }

    /// <summary>Reports that the client has taken part of its replies.</summary>
    public void OnSent() => _waitingSince = Member.Time.GetTimestamp();

    /// <summary>Logs that the member had no memory for a request of this connection.</summary>
    public void OnRefused()
    {
        if (!IsClosed)
        {
            Member.Log.RequestRefusedForMemory(Remote, Owner, Bytes, Account.CapacityBytes);
        }
    }

    public void Abort() => _abort();

    protected override void OnCancelled()
    {
        Member.Log.ConnectionClosedForMemory(Remote, Owner, Bytes + RetainedBytes, Account.CapacityBytes);
        Abort();
        Cancelled?.Invoke();
    }

    private void CloseForResets()
    {
        if (!IsClosed)
        {
            Member.Log.StreamsResetTooFast(Remote);
            Close();
            Abort();
        }
    }
}
