using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// Charges what the web server keeps for the streams of an HTTP/2 connection. A request can't pay for that, because
/// the client decides how much longer than its request a stream lives:
/// <list type="number">
/// <item>Before the request, the stream collects headers, which need not end.</item>
/// <item>During the request, trailers can arrive that no handler looks at.</item>
/// <item>After the request, the stream keeps its headers and its unread body until the client takes the reply.</item>
/// <item>Then the web server drains the stream, or keeps it for reuse, with its headers.</item>
/// </list>
/// So the ledger follows the frames, which the <see cref="StreamPacer"/> reports. The charge rises at once, but falls
/// only once a second. A steady flow of calls therefore seldom touches the member's account.
/// </summary>
internal sealed class StreamLedger(ConnectionAccount connection)
{
    // The fixed charge of a stream covers ordinary headers.
    private const int FreeHeaderBytes = 2 << 10;

    // Kestrel decodes up to twice its limit before it refuses, and that for both headers and trailers.
    private const int MaxHeaderBytes = 4 * sizeof(char) * ConnectionAccount.MaxHeaderBytes;

    // The flow-control window of a stream.
    private const int MaxUnreadBytes = 1 << 20;

    // Kestrel pools or drains a stream for five seconds.
    private const int MaxPooledStreams = 100;
    private const int KeptSeconds = 7;

    private readonly Lock _gate = new();
    private readonly Dictionary<int, OpenStream> _open = [];
    private readonly HashSet<int> _resetWhileBlocked = [];
    private readonly Queue<int> _drainingSince = new();
    private int _newestId;
    private int _seconds;
    private bool _isBlocked;

    // The numbers of streams whose request has not begun, and of those whose request is running. If Kestrel rejects a
    // stream, its request never begins, so it stays in _waiting.
    private int _waiting;
    private int _serving;

    // The highest number of concurrent streams in this period of KeptSeconds, and in the one before. Kestrel's pool of
    // reusable streams cannot hold more than that.
    private int _peak;
    private int _previousPeak;

    private long _openBytes;
    private long _chargedBytes;

    // Kestrel does not tell which closed streams it keeps, so their headers are charged by the lower of two bounds: the
    // sum over all closed streams, and the largest size times the number that it may keep.
    private long _closedHeaderBytes;
    private long _largestClosedHeaderBytes;

    /// <summary>Reports a HEADERS frame of the client, which opens a stream unless it has trailers.</summary>
    public void OnHeadersFrame(int id)
    {
        lock (_gate)
        {
            if (id > _newestId)
            {
                _newestId = id;
                _waiting++;
                _open.Add(id, default);
            }
        }
    }

    /// <summary>Reports the memory of more header fields, or more bytes of the body.</summary>
    public void OnInput(int id, long headerBytes, int bodyBytes)
    {
        lock (_gate)
        {
            ref var stream = ref CollectionsMarshal.GetValueRefOrNullRef(_open, id);
            if (Unsafe.IsNullRef(ref stream))
            {
                // The stream is closed, but the client still sends. Kestrel discards a body then, but keeps trailers.
                _closedHeaderBytes += headerBytes;
                _largestClosedHeaderBytes = Math.Min(_largestClosedHeaderBytes + headerBytes, MaxHeaderBytes);
                return;
            }

            _openBytes -= stream.Bytes;
            stream.HeaderBytes = (int)Math.Min(stream.HeaderBytes + headerBytes, MaxHeaderBytes);
            stream.BodyBytes = Math.Min(stream.BodyBytes + bodyBytes, MaxUnreadBytes);
            _openBytes += stream.Bytes;
        }
    }

    /// <summary>Reports that the member has written the last frame of a stream, or the client has reset it.</summary>
    public void OnClosed(int id)
    {
        lock (_gate)
        {
            if (!_isBlocked)
            {
                Close(id);
            }
            else if (_open.ContainsKey(id))
            {
                _resetWhileBlocked.Add(id);
            }
        }
    }

    /// <summary>
    /// Reports whether the output waits for the client to read. Kestrel frees no stream meanwhile, not even one that
    /// the client resets, so the charge must not fall.
    /// </summary>
    public void OnBlocked(bool isBlocked)
    {
        lock (_gate)
        {
            _isBlocked = isBlocked;
            foreach (var id in _resetWhileBlocked)
            {
                Close(id);
            }

            _resetWhileBlocked.Clear();
        }
    }

    /// <summary>Reports that a request pays the fixed cost of its stream, until the result is disposed.</summary>
    public Service Serve(HttpContext http)
    {
        lock (_gate)
        {
            _waiting--;
            _serving++;
        }

        return new Service(this, http.Features.GetRequiredFeature<IHttp2StreamIdFeature>().StreamId);
    }

    /// <summary>Reports a stream that only the member has ended. Returns how many there are.</summary>
    public int OnHalfClosed()
    {
        lock (_gate)
        {
            _drainingSince.Enqueue(_seconds);
            return _drainingSince.Count;
        }
    }

    /// <summary>Charges all that was reported. Returns false if the connection has been closed.</summary>
    public bool Charge()
    {
        long growth;
        lock (_gate)
        {
            growth = Math.Max(0, Measure() - _chargedBytes);
            _chargedBytes += growth;
        }

        // A charge can close other connections, which takes their locks. So it is made outside of this one.
        return growth == 0 || connection.ChargeOrClose(growth);
    }

    /// <summary>Releases what the web server has freed. Call it once a second.</summary>
    public void OnHeartbeat()
    {
        lock (_gate)
        {
            if (_isBlocked || !connection.IsOpen)
            {
                return;
            }

            _seconds++;
            if (_seconds % KeptSeconds == 0)
            {
                _previousPeak = _peak;
                _peak = 0;
            }

            while (_drainingSince.TryPeek(out var since) && _seconds - since >= KeptSeconds)
            {
                _drainingSince.Dequeue();
            }

            if (_chargedBytes - Measure() is > 0 and var surplus)
            {
                _chargedBytes -= surplus;
                connection.Release(surplus);
            }
        }
    }

    private void OnServed(int id)
    {
        lock (_gate)
        {
            _serving--;
            ref var stream = ref CollectionsMarshal.GetValueRefOrNullRef(_open, id);
            if (!Unsafe.IsNullRef(ref stream))
            {
                stream.IsServed = true;
                _openBytes += stream.BodyBytes;
            }
        }

        Charge();
    }

    private void Close(int id)
    {
        if (_open.Remove(id, out var stream))
        {
            _openBytes -= stream.Bytes;
            _closedHeaderBytes += stream.ExcessHeaderBytes;
            _largestClosedHeaderBytes = Math.Max(_largestClosedHeaderBytes, stream.ExcessHeaderBytes);
        }
    }

    /// <summary>Updates the peak, and returns the bytes that the web server may keep now.</summary>
    private long Measure()
    {
        var used = Math.Max(_open.Count, _waiting + _serving) + _drainingSince.Count;
        _peak = Math.Max(_peak, used);
        var streams = Math.Min(Math.Max(_peak, _previousPeak), used + MaxPooledStreams);
        _closedHeaderBytes = Math.Min(_closedHeaderBytes, (streams - _open.Count) * _largestClosedHeaderBytes);

        // The fixed charge of the connection covers one stream.
        var unpaid = Math.Max(0L, streams - _serving - 1);
        return (unpaid * MemoryFactors.RequestBytes)
            + _openBytes
            + _closedHeaderBytes
            + (_open.Capacity * MemoryFactors.StreamEntryBytes);
    }

    /// <summary>The time in which a request serves its stream.</summary>
    internal readonly struct Service(StreamLedger ledger, int id) : IDisposable
    {
        public void Dispose() => ledger.OnServed(id);
    }

    private record struct OpenStream(int HeaderBytes, int BodyBytes, bool IsServed)
    {
        public readonly int ExcessHeaderBytes => Math.Max(0, HeaderBytes - FreeHeaderBytes);

        /// <summary>Gets the charge. Until the request ends, <see cref="MeteredBody"/> accounts for the body.</summary>
        public readonly int Bytes => ExcessHeaderBytes + (IsServed ? BodyBytes : 0);
    }
}
