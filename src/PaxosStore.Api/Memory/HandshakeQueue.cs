using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Common;

/// <summary>
/// Bounds the TLS handshakes in progress. OpenSSL allocates a message as soon as its length is announced, so a peer can
/// make one handshake take 256 KB outside of the heap. Further handshakes wait, and their addresses take turns. While
/// any wait, a peer that does not send loses its place.
/// </summary>
/// <remarks>It is thread-safe. Waiting connections are charged to the memory account, which bounds the queue.</remarks>
/// <param name="memory">The account, whose size decides the number of places.</param>
/// <param name="nextTick">Completes when the peers have had another <see cref="Tick"/> to send.</param>
internal sealed class HandshakeQueue(MemoryAccount memory, Func<Task> nextTick)
{
    public static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(25);

    // The patience is the total time for which a peer may be silent in its place. No fixed value works. A host that
    // starts 700 clients needs seconds to answer. But if 2,000 silent peers each kept one of 120 places for seconds, a
    // valid client behind them would wait for minutes. So each eviction shortens the patience, and it grows back while
    // nobody waits.
    public static readonly TimeSpan MaxPatience = TimeSpan.FromSeconds(8);
    private const double PatienceAfterEviction = 0.98;

    private readonly Lock _gate = new();
    private readonly HashSet<Entry> _running = [];
    private readonly WaitingLines<string, Entry> _waiting = new();
    private TimeSpan _patience = MaxPatience;
    private bool _isTicking;

    /// <summary>Gets the number of places. At worst, they take a quarter of the memory outside of the heap.</summary>
    public int Places => (int)Math.Clamp(memory.CapacityBytes >> 20, 16, 1_024);

    /// <summary>Gets the number of handshakes that have a place.</summary>
    public int RunningCount => _running.Count;

    // Just short enough to get through a queue of silent peers in three seconds, but longer than most round trips.
    private TimeSpan MinPatience => TimeSpan.FromSeconds(Math.Clamp(3.0 * Places / _waiting.Count, 0.25, 1));

    /// <summary>
    /// Waits for a tick, and then behind the work in the thread pool. A peer's answer may be among that work, so a busy
    /// or paused member counts fewer ticks instead of blaming the peer.
    /// </summary>
    public static async Task WaitForTickAsync()
    {
        await Task.Delay(Tick);
        await Task.Yield();
    }

    /// <summary>Completes when the handshake may begin. Call <see cref="Leave"/> in any case.</summary>
    public Task EnterAsync(Entry entry)
    {
        lock (_gate)
        {
            entry.Place = _waiting.Add(entry.Address, entry);
            AdmitWaiting();
            if (_waiting.Count > 0 && !_isTicking)
            {
                _isTicking = true;
                _ = TickAsync();
            }
        }

        return entry.Admitted.Task;
    }

    /// <summary>Ends a wait, or a handshake that has freed its memory. A second call does nothing.</summary>
    public void Leave(Entry entry)
    {
        lock (_gate)
        {
            _waiting.Remove(entry.Address, entry.Place);
            _running.Remove(entry);
            AdmitWaiting();
        }
    }

    /// <summary>Counts one tick against the silent peers. Returns whether another tick is needed.</summary>
    public bool OnTick()
    {
        List<Entry> evicted;
        lock (_gate)
        {
            if (_waiting.Count == 0)
            {
                _isTicking = _patience + Tick < MaxPatience;
                _patience = _isTicking ? _patience + Tick : MaxPatience;
                return _isTicking;
            }

            foreach (var entry in _running.Where(entry => entry.WaitsForPeer()))
            {
                entry.Silence += Tick;
            }

            evicted = FindEvicted();
            evicted.ForEach(entry => entry.IsEvicted = true);
            var shorter = _patience * Math.Pow(PatienceAfterEviction, evicted.Count);
            _patience = shorter > MinPatience ? shorter : MinPatience;
        }

        evicted.ForEach(entry => entry.Evict());
        return true;
    }

    /// <summary>
    /// Returns a silent peer for each waiting one, if there are so many. An address with fewer places than the average
    /// keeps the full patience, so that a flood from elsewhere does not lock out a client on a slow link.
    /// </summary>
    private List<Entry> FindEvicted()
    {
        var places = _running.CountBy(entry => entry.Address).ToDictionary();
        var average = _running.Count / Math.Max(1, places.Count);
        var leaving = _running.Count(entry => entry.IsEvicted);
        var silent = _running
            .Where(entry => !entry.IsEvicted && entry.WaitsForPeer())
            .OrderByDescending(entry => entry.Silence)
            .ToList();
        var overdue = silent
            .Where(entry => entry.Silence > (places[entry.Address] < average ? MaxPatience : _patience))
            .Take(_waiting.Count - leaving);

        // A peer that replaces its connections within the patience is never overdue, and could keep all places. So an
        // address with many places must soon give one to each waiting address that has none.
        var yielding = silent
            .Where(entry => places[entry.Address] > Math.Max(1, Places / 32) && entry.Silence > MinPatience)
            .Take(_waiting.Keys.Count(address => !places.ContainsKey(address)) - leaving);
        return [.. overdue.Union(yielding)];
    }

    private void AdmitWaiting()
    {
        while (_running.Count < Places && _waiting.Take(static _ => true) is { } next)
        {
            _running.Add(next);
            next.Admitted.SetResult();
        }
    }

    private async Task TickAsync()
    {
        do
        {
            await nextTick();
        } while (OnTick());
    }

    /// <summary>One handshake. Only the queue changes it.</summary>
    /// <param name="address">The peer's IP address.</param>
    /// <param name="waitsForPeer">Returns whether the handshake has used all input, and needs more.</param>
    /// <param name="evict">Closes the connection. It must not block.</param>
    internal sealed class Entry(string address, Func<bool> waitsForPeer, Action evict)
    {
        public string Address => address;

        public TaskCompletionSource Admitted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public LinkedListNode<Entry>? Place { get; set; }

        public TimeSpan Silence { get; set; }

        public bool IsEvicted { get; set; }

        public bool WaitsForPeer() => waitsForPeer();

        public void Evict() => evict();
    }
}
