using System.Diagnostics;
using System.Runtime.CompilerServices;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Charges the memory of a request to its connection: its input, what it reads from the store, and its reply. Each is
/// charged before it is allocated, so a request that does not fit fails instead of the member.
/// </summary>
/// <remarks>
/// One task may charge input while another one reads and replies. It lies inside its account, which saves each request
/// an allocation. Never copy it, because nobody would release what the copy charges.
/// </remarks>
internal struct RequestMemory(RequestAccount account)
{
    private const long MaxChargeAheadBytes = 2 << 20;

    // A request's input, read and reply may each use this much without a charge. Most requests stay below it, and so do
    // not contend for the member's shared account.
    private const long UnchargedBytes = 4 << 10;

    // A smaller read takes no place. It holds less than its connection does.
    private const long LargeBytes = 32 << 10;

    // The allocation that tests allow for any message or read of a stream, besides its bytes. The fixed charge of the
    // stream already covers that memory.
    private const long MessageBytes = 256;

    private readonly IMeasurement? _measurement = Metering.Meter?.Invoke(MeteredWork.Request);
    private long _chargedBytes;
    private Part _input;
    private Part _read;
    private Part _reply;
    private long _keptBytes;
    private long _reservedBytes;
    private Places.Ticket? _ticket;

    /// <summary>Gets or sets what names the request for <see cref="Metering"/>.</summary>
    public object Subject { get; set; } = typeof(RequestAccount);

    /// <summary>Gets whether a charged reply waits for the client.</summary>
    public bool IsSending { get; private set; }

    /// <summary>Gets whether it is the client's turn to take a part of the reply.</summary>
    public bool WaitsForClient { get; private set; }

    /// <summary>Gets whether the read and its reply have taken places, for which others may be waiting.</summary>
    public readonly bool IsLarge => _ticket is not null;

    private readonly ConnectionAccount Connection => account.Connection;

    /// <summary>Charges memory that lasts until <see cref="Release"/> or the end of the request.</summary>
    public bool TryCharge(long bytes)
    {
        Debug.Assert(Unsafe.AreSame(ref this, ref account.Memory), "The memory of a request was copied.");
        if (!Connection.TryCharge(bytes))
        {
            Connection.OnRefused();
            return false;
        }

        _measurement?.Charge(bytes);
        Interlocked.Add(ref _chargedBytes, bytes);
        return true;
    }

    /// <summary>Like <see cref="TryCharge"/>, for memory without which the request fails.</summary>
    /// <exception cref="KvException">The member has no memory for it.</exception>
    public void ChargeOrThrow(long bytes)
    {
        if (!TryCharge(bytes))
        {
            throw account.Outcome.Refuse(KvErrorCode.Overloaded);
        }
    }

    public void Release(long bytes)
    {
        // Tests compare a request's allocations with its charges. A release counts for them too, because removing an
        // entry from a table is as much work as adding it.
        _measurement?.Charge(bytes);
        Interlocked.Add(ref _chargedBytes, -bytes);
        Connection.Release(bytes);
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

    /// <summary>Charges the fixed cost of a request, which bounds the number of those that wait.</summary>
    /// <param name="subject">The <see cref="Subject"/>.</param>
    /// <param name="target">The path and query that the request keeps.</param>
    public bool TryChargeRequest(string subject, string target)
    {
        Subject = subject;
        return TryCharge(MemoryFactors.RequestBytes + (sizeof(char) * target.Length));
    }

    /// <summary>Releases the input, for a stream that knows that it keeps none.</summary>
    public void EndInput()
    {
        _measurement?.Check(Subject);
        TryResize(ref _input, 0);
    }

    /// <summary>Charges a step of a read; see <see cref="IReadBudget.Charge"/>.</summary>
    /// <exception cref="KvException">The member has no memory for it.</exception>
    public void ChargeRead(long allocatedBytes, long scannedBytes)
    {
        _measurement?.Charge(allocatedBytes + scannedBytes);
        if (allocatedBytes > 0)
        {
            Grow(ref _read, allocatedBytes);
        }
    }

    /// <summary>Leaves what was read so far charged until the request ends, whatever it reads next.</summary>
    public void KeepRead()
    {
        _keptBytes += _read.ChargedBytes;
        _read = default;
    }

    /// <summary>Releases the result of a read, after the reply has copied it.</summary>
    public void EndRead()
    {
        _measurement?.Charge(MessageBytes);
        _reservedBytes = 0;
        TryResize(ref _read, 0);
        Report();
    }

    /// <summary>
    /// Gives up the places of a read that stays charged. Call it, or <see cref="EndRead"/>, before a wait for a change
    /// of the store. Only a wait for the client has a timeout, so the caller's other reads could wait without end.
    /// </summary>
    public readonly void LeavePlaces()
    {
        if (_ticket is { } ticket)
        {
            Connection.Member.Reads.Leave(ticket);
        }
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

    /// <summary>Reports that the reply now waits for the client.</summary>
    public void BeginSending()
    {
        if (!IsSending && _reply.ChargedBytes > 0)
        {
            IsSending = true;
            Connection.OnWaiting(true);
        }

        SetWaitsForClient(IsSending);
    }

    /// <summary>Reports that the rest of the reply waits for the member, until <see cref="BeginSending"/>.</summary>
    public void PauseSending()
    {
        SetWaitsForClient(false);
        Report();
    }

    /// <summary>Releases the reply, after the client has taken it.</summary>
    public void EndReply()
    {
        TryResize(ref _reply, 0);
        PauseSending();
        if (IsSending)
        {
            IsSending = false;
            Connection.OnWaiting(false);
        }
    }

    /// <summary>Releases everything, at the end of the request.</summary>
    public void End()
    {
        EndReply();
        Connection.Release(Interlocked.Exchange(ref _chargedBytes, 0));
        _measurement?.Check(Subject);
        _measurement?.Dispose();
    }

    // One request never gets the whole capacity, because its connection and the other clients always hold some. Above
    // seven eighths it fails as too large, since "overloaded" would make the client retry in vain.
    private readonly bool CanEverFit(long bytes) =>
        _read.Bytes + _reply.Bytes + bytes <= Connection.Account.CapacityBytes / 8 * 7;

    private void Grow(ref Part part, long bytes)
    {
        if (!CanEverFit(bytes))
        {
            Connection.OnRefused();
            throw account.Outcome.Refuse(KvErrorCode.ReplyTooLarge);
        }

        var before = part.ChargedBytes;
        if (!TryResize(ref part, part.Bytes + bytes))
        {
            throw account.Outcome.Refuse(KvErrorCode.Overloaded);
        }

        if (part.ChargedBytes != before)
        {
            Report();
        }
    }

    private void SetWaitsForClient(bool waits)
    {
        if (WaitsForClient != waits)
        {
            WaitsForClient = waits;
            Connection.OnWaitingForClient(waits);
        }
    }

    /// <summary>Takes or gives up the <see cref="Places"/> for what the read and the reply hold.</summary>
    private void Report()
    {
        var bytes = _keptBytes + _read.ChargedBytes + _reply.ChargedBytes;
        if (bytes > LargeBytes && !account.Clock.HasEnded)
        {
            Connection.Member.Reads.Hold(_ticket ??= account.CreateTicket(), bytes);
        }
        else if (_ticket is { } ended)
        {
            _ticket = null;
            Connection.Member.Reads.Leave(ended);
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
